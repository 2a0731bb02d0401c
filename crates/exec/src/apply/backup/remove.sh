# Takes the backups from a node. Its state stays, so that they can go on later.
set -eu
for file in @TIMER@ @AGAIN@ @FREQUENT@; do [ ! -f "$file" ] || systemctl stop "${file##*/}"; done
systemctl stop 'skep-backup@*'
# A stop after this would warn that units have changed on disk.
for file in @TIMER@ @AGAIN@ @FREQUENT@; do [ ! -f "$file" ] || systemctl disable --quiet --no-reload "${file##*/}"; done
rm -f @TIMER@ @AGAIN@ @FREQUENT@ @SERVICE@ @PROGRAM@
systemctl daemon-reload
rm -rf @CACHE@ @SETTINGS@
