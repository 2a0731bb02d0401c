# Puts the files that skep has sent in their places, and starts `skep serve`. Without `complete`, the next run repeats it.
set -eu
new=@NEW@ unwanted=@UNWANTED@ host=@GIT_HOST@ port=@GIT_PORT@ pinned=@GIT_HOST_KEY@
settings=@SETTINGS@ programs=@PROGRAMS@ unit=@UNIT@
id skep-serve >/dev/null 2>&1 ||
    useradd --system --user-group --no-create-home --home-dir @STATE@ --shell /usr/sbin/nologin skep-serve
umask 022
mkdir -p "$settings" "$programs" "$new"
rm -f "$settings/complete"
chown root:skep-serve "$settings"
chmod 750 "$settings"
cd "$new"

if [ ! -f key ] && [ ! -f "$settings/key.pub" ]; then
    ssh-keygen -q -t ed25519 -N '' -C skep-deploy -f key
fi
if [ ! -f secret ] && [ ! -f "$settings/secret" ]; then
    (umask 077 && sh -c @NEW_SECRET@ >secret)
fi

fingerprints() { ssh-keygen -lf - 2>/dev/null | cut -d' ' -f2; }
if [ "$host" ]; then
    [ "$port" = 22 ] && name=$host || name="[$host]:$port"
    known=$(ssh-keygen -F "$name" -f "$settings/git_hosts" 2>/dev/null | grep -v '^#' || true)
    if [ -z "$known" ] || { [ "$pinned" ] && [ "$(echo "$known" | fingerprints)" != "$pinned" ]; }; then
        ssh-keyscan -T 20 -p "$port" "$host" 2>/dev/null | grep -v '^#' | while read -r line; do
            if [ -z "$pinned" ] || [ "$(echo "$line" | fingerprints)" = "$pinned" ]; then echo "$line"; fi
        done >git_hosts
        [ -s git_hosts ] || { echo "no SSH server ${pinned:+with the key $pinned }answers at $name" >&2; exit 1; }
    fi
fi

for file in *; do
    case $file in
    '*' | *.new) continue ;;
    skep | skep-agent-*) to=$programs mode=755 ;;
    *.service) to=${unit%/*} mode=644 ;;
    *) to=$settings mode=640 ;;
    esac
    [ "$mode" = 640 ] && group=skep-serve || group=root
    install -m "$mode" -g "$group" "$file" "$to/.new"
    sync -d "$to/.new"
    mv "$to/.new" "$to/$file"
done
for file in $unwanted; do rm -f "$settings/$file" "$programs/$file"; done
cd /
rm -r "$new"
sh -c @MAKE_LOGIN_KEY@

# This also makes systemd read the unit again.
systemctl enable --quiet skep-serve
systemctl restart skep-serve
for try in $(seq 300); do
    [ ! -f @RUNTIME@/listens ] || { touch "$settings/complete"; exit; }
    [ "$(systemctl show -P NRestarts skep-serve)" = 0 ] || break
    sleep 0.1
done
journalctl -o cat --no-pager -n 3 _SYSTEMD_UNIT=skep-serve.service >&2
exit 1
