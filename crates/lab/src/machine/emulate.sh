#!/bin/sh
# Runs a command while this computer's kernel hands aarch64 programs to the emulator, which it goes on doing where it did
# before. Registered with F, the emulator is found inside of other trees too.
set -eu
binfmt=/proc/sys/fs/binfmt_misc
[ -e "$binfmt/register" ] || mount -t binfmt_misc binfmt_misc "$binfmt"
own=
if ! grep -qs '^enabled' "$binfmt/qemu-aarch64" "$binfmt/skep-aarch64"; then
    own=skep-aarch64
    magic='\x7f\x45\x4c\x46\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
    mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'
    printf '%s' ":$own:M::$magic:$mask:/usr/bin/qemu-aarch64-static:F" >"$binfmt/register"
fi
status=0
# If `native.sh` put programs into the tree, they come first.
PATH=/skep-native:$PATH "$@" || status=$?
[ -z "$own" ] || echo -1 >"$binfmt/$own"
exit "$status"
