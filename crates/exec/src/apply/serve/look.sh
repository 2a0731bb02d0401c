# Prints what this node has of `skep serve`.
settings=@SETTINGS@
sum() { sha256sum <"$1" | cut -c-64; }
for file in "$settings"/* @PROGRAMS@/* @UNIT@; do
    [ ! -f "$file" ] || echo "file ${file##*/} $(sum "$file")"
done
if [ -f "$settings/complete" ]; then
    echo complete
    systemctl is-enabled --quiet skep-serve && systemctl is-active --quiet skep-serve && echo runs
fi
[ ! -f @AGENT@ ] || echo "agent $(sum @AGENT@)"
[ ! -d @NEW@ ] || echo interrupted
[ ! -f @LOGIN_NOTE@ ] || echo note
[ ! -f @RUNTIME@/@KEY_REFUSED@ ] || echo refused
exec 2>/dev/null
sed 's/^/public /' "$settings/key.pub"
sed 's/^/nodes /' "$settings"/@NODES@
[ ! -s "$settings/login-key" ] || sed 's/^/login /' "$settings/login-key.pub"
grep -a "$own" ~root/.ssh/authorized_keys | sed 's/^/authorized /'
cut -d' ' -f1,2 /etc/ssh/ssh_host_*_key.pub | sed 's/^/host /'
