# Lets systemd run a job, and prints its progress.
set -eu
umask 077
id=@ID@ program=@PROGRAM@
unit=/run/systemd/system/skep-backup@$id.service
# The program of an older skep may not know the job. The agent has started this script.
if ! cmp -s /proc/$PPID/exe "$program" &&
    ! { install -m 700 /proc/$PPID/exe "$program.new" && sync -d "$program.new" && mv "$program.new" "$program"; } 2>/dev/null; then
    # The disk is full or read-only, so the agent itself does this job.
    rm -f "$program.new" 2>/dev/null || true
    (umask 022 && sed "s|$program|$(readlink /proc/$PPID/exe)|" @SERVICE@ >"$unit")
fi
mkdir -p @JOBS@
cd @JOBS@
printf %s @JOB@ >"$id.json"
: >"$id.log"
trap 'rm -f "$id.json" "$id.log" "$unit"' EXIT
systemctl start --quiet "skep-backup@$id" &
tail -n +1 -s 0.1 --pid=$! -f "$id.log"
wait $!
