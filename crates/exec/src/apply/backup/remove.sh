# Takes the backups from a node. Its state stays, so that they can go on later.
set -eu
[ ! -f @TIMER@ ] || systemctl disable --quiet --no-reload --now skep-backup.timer
systemctl stop 'skep-backup@*'
rm -f @TIMER@ @SERVICE@ @PROGRAM@
systemctl daemon-reload
rm -rf @CACHE@ @SETTINGS@
