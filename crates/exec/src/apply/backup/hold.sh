# Makes the account and the folder in which this node keeps the backups of others.
set -eu
user=@USER@ folder=@FOLDER@ settings=@SSHD@ keys=@KEYS@
fail() { echo "$1" >&2; exit 1; }
put() { # TEXT FILE
    printf %s "$1" >"$2.new"
    sync -d "$2.new"
    mv "$2.new" "$2"
}
umask 022
mkdir -p "$folder" "${settings%/*}" /run/sshd
above=$folder
while [ "$above" ]; do
    [ -z "$(find -H "$above" -maxdepth 0 \( ! -user root -o -perm /022 \))" ] ||
        fail "sshd confines a login only to a folder that root alone can change, but others can write to $above"
    above=${above%/*}
done
[ -d "$folder/nodes" ] || [ -z "$(ls -A -I lost+found "$folder")" ] ||
    fail "$folder has other files, which the login would see; give \`backup.folder\` a folder of its own"
# sshd without PAM refuses a locked account, so it gets a password that nothing matches.
id "$user" >/dev/null 2>&1 ||
    useradd --system --user-group --no-create-home --home-dir / --shell /usr/sbin/nologin --password '*' "$user"
mkdir -p -m 700 "$folder/nodes"
# The disk may be from another machine, or the account may be new.
[ "$(stat -c %U "$folder/nodes")" = "$user" ] || chown -hR "$user:" "$folder/nodes"

# The agent has started this script.
/proc/$PPID/exe backup holder copy "$folder"

put @SSHD_TEXT@ "$settings"
if ! sshd -T -C "user=$user,host=localhost,addr=127.0.0.1" | grep -qixF "chrootdirectory $folder"; then
    rm "$settings"
    fail "sshd does not read $settings; its sshd_config needs the line \`Include /etc/ssh/sshd_config.d/*.conf\`"
fi
reload_sshd
/proc/$PPID/exe backup holder leave "$folder"
put @KEYS_TEXT@ "$keys"
