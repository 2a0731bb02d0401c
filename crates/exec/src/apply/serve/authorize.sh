# Makes this the only line of `skep serve` in root's authorized keys. Without a line, the login and its agent are gone
# afterwards. The note comes first and goes last, because the next run finds the rest by it.
set -eu
line=@LINE@ note=@LOGIN_NOTE@ agent=@AGENT@
if [ "$line" ]; then
    (umask 022 && mkdir -p "${note%/*}" && echo 'skep serve has a login to this node. Written by skep.' >"$note")
    sync -d "$note"
fi
umask 077
mkdir -p ~root/.ssh
file=$(readlink -f ~root/.ssh/authorized_keys)
touch "$file"
cp -p "$file" "$file.skep"
{
    grep -av "$own" "$file" || [ $? = 1 ]
    [ -z "$line" ] || echo "$line"
} >"$file.skep"
sync -d "$file.skep"
mv "$file.skep" "$file"
# An earlier skep has copied such lines to the account of `first_login`. Its files are changed with its own rights.
copied='^restrict[ ,].* skep-serve-login$'
for home in /home/*; do
    keys=$home/.ssh/authorized_keys
    if [ -f "$keys" ] && [ ! "$keys" -ef "$file" ] && grep -aqs "$copied" "$keys"; then
        setpriv $(stat -Lc '--reuid=%u --regid=%g' "$home") --clear-groups sed -i "/$copied/d" "$keys"
    fi
done
if [ -z "$line" ]; then
    rm -f "$agent" "$agent".sent* "$note"
    rmdir "${note%/*}" "${agent%/*}" 2>/dev/null || true
fi
