data=$1; shift
while [ $# -gt 0 ]; do
    point=$1 unit=$2 is_needed=$3; shift 3
    mountpoint -q -- "$point" && continue
    [ -n "$(ls -A -- "$point")" ] || chattr +i -- "$point"
    if $is_needed || grep -qsF -- "\"Source\":\"$point" "$data"/containers/*/config.v2.json "$data"/skep-binds; then
        systemctl start -- "$unit"
    fi
done
