# Prints what this node has of `skep serve`.
settings=@SETTINGS@
# A board needs most of a second for the programs. So their sums stay in memory, until they change or the service ends.
sum() {
    note=@RUNTIME@/sum-$(stat -Lc %i-%s-%.9Z "$1")
    readlink "$note" && return
    sum=$(sha256sum <"$1" | cut -c-64)
    ln -sT "$sum" "$note" 2>/dev/null
    echo "$sum"
}
sha256sum "$settings"/* @UNIT@ 2>/dev/null | while read -r sum file; do echo "file ${file##*/} $sum"; done
for file in @PROGRAMS@/*; do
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
