#!/bin/bash
# Written by skep. Docker starts this script, which mounts each failed share as soon as its server answers.
trial=/run/skep-mount-trial

# Mounting creates the mount point, where containers could write beside the share. So the first try is at another path.
mount_again() {
    local unit=$1 point=$2 server=$3 port=$4 type=$5 source=$6 options=$7
    systemctl is-failed --quiet "$unit" || return
    timeout 5 bash -c ': <"/dev/tcp/$0/$1"' "$server" "$port" 2>/dev/null || return
    timeout 60 mount -t "$type" -o "$options" "$source" "$trial" 2>/dev/null || return
    umount "$trial" || return
    systemctl start "$unit" || rmdir "$point"
}

mkdir -p "$trial"
