# What the commands for one project begin with.
set -eu
umask 077
project=@PROJECT@
folder=@FOLDER@/$project
home=/root
limit=0
lines=1
networks=/dev/null

# A variable of this login must not become one of the project.
docker_compose() {
    timeout "$limit" env -i PATH="$PATH" HOME="$home" PWD="$PWD" DOCKER_CONFIG=/root/.docker \
        docker --host unix:///var/run/docker.sock compose --ansi never --project-name "$project" "$@"
}

# A worker has an overlay network only while a container is in it, and Compose 2.26 refuses a network that it does not see.
# So an idle container is in each of them until this shell ends. If that fails, Compose names the network.
hold_overlays() {
    holder=localhost/skep-holder:$project
    while read -r network; do
        [ "$(docker network inspect -f '{{.Scope}}' -- "$network")" != local ] || continue
        trap 'release_overlays >/dev/null 2>&1 || true' EXIT
        docker image inspect "$holder" || ldd /bin/sleep | grep -o '/[^ ]*' | tar -ch /bin/sleep -T - | docker import - "$holder" || true
        docker run --detach --rm --label "skep.holds=$project" --network="$network" "$holder" /bin/sleep 3600 || true
    done <"$1"
}

release_overlays() {
    docker ps -aq -f "label=skep.holds=$project" | xargs -r docker rm -f
    docker image rm -f "$holder"
}

# The first argument is the file. Compose prints to a file, so it comes to its end if the connection is lost.
compose() (
    cd "$folder"
    exec 9>lock
    flock 9
    hold_overlays "$networks" >output 2>&1
    docker_compose --file "$@" >output 2>&1 && exit
    if [ $? = 124 ]; then echo "it has not started after $limit s"; else grep . output | tail -n "$lines" | paste -sd ' '; fi >&2
    exit 1
)

# Runs an `up`, whose services follow `--`. With `--no-deps`, Compose 2.26 leaves `depends_on` out of a container's hash, and
# the user's own `up` would make that container again. So that option is only used if it spares other containers.
make_containers() {
    if grep -q depends_on "$1" && [ "$(count_made without_needs "$@")" = "$(count_made compose "$@" || echo failed)" ]; then
        compose "$@"
    else
        without_needs "$@"
    fi
}

count_made() {
    run=$1 file=$2
    shift 2
    "$run" "$file" --dry-run "$@" 2>/dev/null && grep -cE 'Container .* (Recreate|Creating|Starting|Stopping) *$' "$folder/output"
}

without_needs() {
    for word; do
        shift
        if [ "$word" = -- ]; then set -- "$@" --no-deps --; else set -- "$@" "$word"; fi
    done
    compose "$@"
}

# Compose would notice the end of the connection only with its next line.
while_connected() {
    trap '' PIPE
    docker compose --ansi never --project-name "$project" "$@" &
    while kill -0 $! 2>/dev/null; do
        echo 2>/dev/null || kill $!
        sleep 2
    done
    wait $!
}

containers() {
    docker ps -aq -f "label=com.docker.compose.project=$project" -f label=com.docker.compose.oneoff=False "$@"
}

of_services() {
    shift
    for service; do
        containers -f "label=com.docker.compose.service=$service"
    done
}

stop_services() {
    of_services "$@" | xargs -r docker stop
}

set_restart_policy() {
    policy=$1
    shift
    of_services "$@" | xargs -r docker update --restart "$policy"
}

remove_services() {
    stop_services "$@" | xargs -r docker rm >/dev/null
}

# Prints the version that it had. Without a file, Compose would also remove a network that it has made once, and that the
# project now calls external.
remove_project() {
    for file in compose.json next.json; do
        [ -f "$folder/$file" ] || continue
        compose $file down --remove-orphans
        cat "$folder/$file"
        break
    done
}

has_compose() {
    docker_compose version >/dev/null 2>&1 || { echo 'it is not installed; `skep up` installs it' >&2; exit 1; }
}

