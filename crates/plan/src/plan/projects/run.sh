# Written by skep from its inventory; `skep up` puts it back.
# Starts the containers that ran until the engine stopped. The engine tries that only once, and an overlay network
# exists only when the node is back in the swarm. The file `due` of a project has the IDs that have yet to start.

in_each_project() {
    for folder in @FOLDER@/*; do
        project=${folder##*/}
        [ -f "$folder/note.json" ] && cd "$folder" && "$@"
    done
}

note() {
    docker ps -q -f "label=com.docker.compose.project=$project" -f label=com.docker.compose.oneoff=False "$@" >>due
}

start() {
    for id in $(sort -u due 2>/dev/null); do
        # skep removes that file before it stops the project.
        grep -qs "$id" due || continue
        if docker start "$id" >/dev/null || { left=$(docker ps -aq -f "id=$id") && [ -z "$left" ]; }; then
            sed -i "/$id/d" due
        else
            again=yes
        fi
    done
}

again=
case $1 in
note) in_each_project note ;;
# The engine gives this exit code to containers that a power cut has ended.
start) in_each_project note -a -f exited=255 ;;
esac
[ "$1" = note ] || in_each_project start
[ -n "$again" ] || exit 0
sleep 3
exec sh "$0" again
