#!/bin/sh
# Copies the tree $1 to $2 and installs more packages there. This takes a third of the time of a new tree.
set -eu
from=$1 tree=$2 unpacked=$3 unpacked_in_tree=$4
shift 4
cp -a --reflink=auto "$from" "$tree"
mount --bind "$unpacked" "$tree$unpacked_in_tree"
mount -t proc proc "$tree/proc"
mount --rbind /dev "$tree/dev"
for file in /etc/resolv.conf /etc/hosts; do
    touch "$tree$file"
    mount --bind "$file" "$tree$file"
done
# No package may start its services on this computer.
printf '#!/bin/sh\nexit 101\n' >"$tree/usr/sbin/policy-rc.d"
chmod 755 "$tree/usr/sbin/policy-rc.d"
export DEBIAN_FRONTEND=noninteractive
apt() {
    chroot "$tree" apt-get --quiet --yes -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-unsafe-io \
        -o APT::Keep-Downloaded-Packages=false "$@"
}
# The lists of an old tree may name packages that the mirror has replaced.
apt install --no-install-recommends "$@" || { apt update && apt install --no-install-recommends "$@"; }
rm "$tree/usr/sbin/policy-rc.d"
