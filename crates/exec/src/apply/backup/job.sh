# Lets systemd run a job, and prints its progress.
set -eu
umask 077
mkdir -p @JOBS@
cd @JOBS@
id=@ID@
printf %s @JOB@ >"$id.json"
: >"$id.log"
trap 'rm -f "$id.json" "$id.log"' EXIT
systemctl start --quiet "skep-backup@$id" &
tail -n +1 -s 0.1 --pid=$! -f "$id.log"
wait $!
