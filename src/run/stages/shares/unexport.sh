# Takes a folder from all its clients, until the next `exportfs -r`.
set -eu
real=$(readlink -f "$folder")
while read -r path client; do
    # The table writes a space as \040.
    [ "$(printf "$(printf %s "$path" | sed 's/%/%%/g')")" != "$real" ] || exportfs -u "${client%%(*}:$real"
done </var/lib/nfs/etab
exportfs -f
