#!/bin/sh
# mmdebstrap runs this with the tree as its argument. It switches off what a throwaway machine does not need: under
# emulation, each program that starts costs a quarter of a second.
set -eu
cd "$1/etc"
mkdir -p systemd/system-generators systemd/system/systemd-udev-trigger.service.d
# Generators run at each `systemctl daemon-reload`.
for name in cryptsetup debug gpt-auto hibernate-resume integritysetup rc-local run system-update sysv veritysetup; do
    ln -sf /dev/null "systemd/system-generators/systemd-$name-generator"
done
for unit in apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer \
    e2scrub_reap.service nfs-blkmap.service modprobe@.service systemd-binfmt.service systemd-pstore.service; do
    ln -sf /dev/null "systemd/system/$unit"
done
cat >systemd/system/systemd-udev-trigger.service.d/lab.conf <<'END'
[Service]
ExecStart=
ExecStart=udevadm trigger --action=add -s pci -s virtio -s block -s net
ExecStart=udevadm trigger --action=add --sysname-match=ttyS0 --sysname-match=ttyAMA0
END
rm -f update-motd.d/10-uname apparmor.d/lsb_release apparmor.d/nvidia_modprobe
