# Copies the state of the swarm. The engine is stopped, because a copy of a log that grows cannot be read.
stop_engine
umask 077
mkdir -p /var/lib/skep
archive=@ARCHIVE@
# The tasks of this node are not part of the swarm's state, and may be large.
tar -C @ROOT@ --exclude=swarm/worker -c swarm | gzip -1 >"$archive.new"
mv "$archive.new" "$archive"
