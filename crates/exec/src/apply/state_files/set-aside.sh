# Makes an old manager forget its swarm. Its state stays beside the old place.
stop_engine
folder=@ROOT@/swarm
[ ! -e "$folder" ] || keep_as_old "$folder" "$folder"
trap - EXIT
start_engine
# Without a swarm, nothing else removes the containers of its tasks.
docker ps -aq --filter label=com.docker.swarm.task.id | xargs -r docker rm -f >/dev/null || true
