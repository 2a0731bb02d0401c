#!/bin/sh
# mmdebstrap runs this with the tree as its argument, before anything in it is set up. The programs that unpack packages
# come along as this computer has them: emulated, they would take most of the build's time. `emulate.sh` and apt look for
# them first, and `kernel.sh` takes them out again.
set -eu
# The name of the loader below is that of amd64.
[ "$(uname -m)" = x86_64 ] || exit 0
own=$1/skep-native
mkdir "$own"
for program in basename cat chmod chown cp cut dirname dpkg-deb dpkg-split find grep ln md5sum mkdir mktemp mv \
    openssl readlink rm sed sort ssh-keygen stat tar touch tr; do
    cp "$(command -v "$program")" "$own/"
done
ldd "$own"/* | grep -o '/lib/[^ ]*' | sort -u >"$own/libraries"
# Debian takes away a /lib64 that is not the tree's own, so the loader has a place of its own, whose name is as long.
sed -i 's,/lib64/ld-linux-x86-64.so.2,/skep-native/ld-x86-64.so.2,' "$own"/*
cp /lib64/ld-linux-x86-64.so.2 "$own/ld-x86-64.so.2"
while read -r library; do
    mkdir -p "$1$(dirname "$library")"
    cp "$library" "$1$library"
done <"$own/libraries"
