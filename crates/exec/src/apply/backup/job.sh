# Lets systemd run a job, and prints its progress.
set -eu
umask 077
# The program of an older skep may not know the job. The agent has started this script.
if ! cmp -s /proc/$PPID/exe @PROGRAM@; then
    install -m 700 /proc/$PPID/exe @PROGRAM@.new
    sync -d @PROGRAM@.new
    mv @PROGRAM@.new @PROGRAM@
fi
mkdir -p @JOBS@
cd @JOBS@
id=@ID@
printf %s @JOB@ >"$id.json"
: >"$id.log"
trap 'rm -f "$id.json" "$id.log"' EXIT
systemctl start --quiet "skep-backup@$id" &
tail -n +1 -s 0.1 --pid=$! -f "$id.log"
wait $!
