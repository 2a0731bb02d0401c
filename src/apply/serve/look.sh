# Prints what this node has of `skep serve`.
settings=/etc/skep/serve
for file in "$settings"/* /usr/local/lib/skep/serve/* /etc/systemd/system/skep-serve.service; do
    [ ! -f "$file" ] || echo "file ${file##*/} $(sha256sum <"$file" | cut -c-64)"
done
if [ -f "$settings/complete" ] && systemctl is-enabled --quiet skep-serve && systemctl is-active --quiet skep-serve; then
    echo runs
fi
sed 's/^/public /' "$settings/key.pub" 2>/dev/null
sed -n 's/^restrict \(.* skep-serve\)$/authorized \1/p' ~root/.ssh/authorized_keys 2>/dev/null
true
