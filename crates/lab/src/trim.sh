#!/bin/sh
# mmdebstrap runs this with the tree as its argument. It switches off what costs processor time in every node, and what
# no node needs.
set -eu
cd "$1/etc"
mkdir -p systemd/system-generators
# Generators run at each `systemctl daemon-reload`.
for name in cryptsetup gpt-auto hibernate-resume integritysetup rc-local run ssh system-update sysv veritysetup; do
    ln -sf /dev/null "systemd/system-generators/systemd-$name-generator"
done
for unit in e2scrub_all.timer e2scrub_reap.service modprobe@.service systemd-binfmt.service systemd-pstore.service; do
    ln -sf /dev/null "systemd/system/$unit"
done
# This key exchange needs much more processor time than the others.
echo 'KexAlgorithms -sntrup*' >ssh/sshd_config.d/90-lab.conf
# These would run for each interface of a container.
: >udev/rules.d/80-ifupdown.rules
grep -v systemd-sysctl ../lib/udev/rules.d/99-systemd.rules >udev/rules.d/99-systemd.rules
rm -f update-motd.d/10-uname
# Docker starts many short programs, which would spend a quarter of their time on collecting garbage.
mkdir -p systemd/system.conf.d
printf '[Manager]\nDefaultEnvironment=GOGC=400\n' >systemd/system.conf.d/lab.conf
