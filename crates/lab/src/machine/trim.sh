#!/bin/sh
# mmdebstrap runs this with the tree as its argument. It switches off more than in other nodes: under emulation, each
# program that starts costs a quarter of a second.
set -eu
cd "$1/etc"
mkdir -p systemd/system-generators systemd/system/systemd-udev-trigger.service.d
ln -sf /dev/null systemd/system-generators/systemd-debug-generator
for unit in apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer fstrim.timer nfs-blkmap.service; do
    ln -sf /dev/null "systemd/system/$unit"
done
cat >systemd/system/systemd-udev-trigger.service.d/lab.conf <<'END'
[Service]
ExecStart=
ExecStart=udevadm trigger --action=add -s pci -s virtio -s block -s net
ExecStart=udevadm trigger --action=add --sysname-match=ttyS0 --sysname-match=ttyAMA0
END
rm -f apparmor.d/lsb_release apparmor.d/nvidia_modprobe
