# shellcheck shell=bash disable=SC2154
# Mounts a volume at $point as the engine would. Only this script sees the mount, which ends with it.
set -eo pipefail
kind=$1 options=$2 device=$3 server=$4
shift 4
if [ -n "$server" ]; then
    ip=$(getent ahostsv4 -- "$server" || getent ahosts -- "$server") || {
        echo "unmounted no address is known for $server"
        exit 0
    }
    options="addr=${ip%%[!0-9a-fA-F.:]*},$options"
fi
mkdir -p "$point"
said=$(LIBMOUNT_FORCE_MOUNT2=always timeout -k 2 15 mount -i -t "$kind" -o "$options" -- "$device" "$point" 2>&1) || {
    echo "unmounted ${said:-its server does not answer}"
    exit 0
}
# A container may put links into the volume at any moment. Kernels before 5.10 lack this option.
mount -i -o remount,bind,nosymfollow "$point" 2>/dev/null || true
