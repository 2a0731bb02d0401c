#!/bin/sh
# Comes before the real dpkg-deb in a lab node. xz takes half of the time of an installation, so a large package is
# decompressed once for all nodes.
set -eu
real=/usr/bin/dpkg-deb
shared=@SHARED@

# For more than five packages, apt gives dpkg links.
is_slow() {
    [ "$(find -L "$1" -type f -size +300k 2>/dev/null)" ] && head -c 100 "$1" | grep -q control.tar.xz
}

if [ $# = 2 ] && [ "$1" = --fsys-tarfile ] && [ -w "$shared" ] && is_slow "$2"; then
    tar=$shared/$(md5sum <"$2" | cut -c-32).tar
    (
        flock --wait 60 9 && [ ! -e "$tar" ] || exit 0
        "$real" "$@" >"$tar.new" 2>/dev/null && sync "$tar.new" && mv "$tar.new" "$tar" || rm -f "$tar.new"
    ) 9>"$tar.lock"
    [ ! -e "$tar" ] || exec cat "$tar"
fi
exec "$real" "$@"
