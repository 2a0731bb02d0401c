# What the scripts of a holder share.
check_room() { # FOLDER KIB
    set -- "$1" "$2" $(df -k --output=size,avail "$1" | tail -n1)
    most=@MOST_RESERVED@
    reserve=$(($3 / 10 < most ? $3 / 10 : most))
    [ "$2" -gt 0 ] && [ "$4" -lt $(($2 + reserve)) ] || return 0
    echo "$1 has $(($4 / 1024)) MiB free, of which $((reserve / 1024)) MiB must stay, but the backups need $(($2 / 1024)) MiB" >&2
    exit 1
}
# An sshd that has got its port from systemd may fail to take it again in a reload. A restart keeps all sessions too.
reload_sshd() {
    if systemctl is-active --quiet ssh.socket; then systemctl try-restart ssh; else systemctl try-reload-or-restart ssh; fi
}
