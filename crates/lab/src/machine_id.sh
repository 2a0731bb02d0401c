# systemd-nspawn derives the node's MAC address from this computer's machine ID, and fails without one. A layer on /etc
# adds an ID that only this mount namespace sees. Unlike a bind mount, that also works if the file is missing.
if ! grep -sx '[0-9a-f]\{32\}' /etc/machine-id | grep -q '[^0]'; then
    mkdir -p @DIR@/etc
    echo 736b65702d6c6162736b65702d6c6162 >@DIR@/etc/machine-id
    mount -t overlay overlay -o ro,lowerdir=@DIR@/etc:/etc /etc
fi
