# Takes the login for backups away. Repositories stay, and belong to root, because the next account may get the same number.
set -eu
user=@USER@ settings=@SSHD@
folder=$(sed -n 's/^ *ChrootDirectory "\(.*\)"$/\1/p' "$settings" 2>/dev/null || true)
rm -f @KEYS@
if [ "$folder" ] && [ -d "$folder/nodes" ]; then
    chown -hR root: "$folder/nodes"
    rmdir "$folder/nodes" "$folder" 2>/dev/null || true
fi
loginctl terminate-user "$user" 2>/dev/null || true
! id "$user" >/dev/null 2>&1 || userdel --force "$user" 2>/dev/null
rm -f "$settings"
reload_sshd
