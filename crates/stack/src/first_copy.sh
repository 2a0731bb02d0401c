# shellcheck shell=bash disable=SC2154
# Copies a folder of an image into the volume at $point, if that is empty. Prints one line with the result.
# The files go to a folder first, which gets another name when it is complete. So the next run finishes an interrupted copy.
image=$1 folder=$2
partial=$point/.skep-copying complete=$point/.skep-copied

# The copy of a run that was killed may still go on.
exec 9>/run/skep-first-copy.lock
flock 9
container=skep-first-copy

# Another user may be unable to enter the home of root.
cd /
user=()
become() { user=(setpriv --reuid "${1%:*}" --regid "${1#*:}" --clear-groups); }
as_user() { "${user[@]}" "$@"; }
files_of_image() { docker cp "$container:$folder/." -; }
volumes_of_image() {
    # shellcheck disable=SC2016
    docker image inspect -f '{{range $path, $_ := .Config.Volumes}}{{println $path}}{{end}}' -- "$image" 2>/dev/null
}

copy() {
    docker rm --volumes "$container" >/dev/null 2>&1 || true
    # A `VOLUME` would show a folder of root even if the image has none there. The engine makes no volume at the path of a
    # tmpfs, and `docker cp` does not mount a tmpfs.
    local path no_volumes=()
    while IFS= read -r path; do
        [[ $path != /* || $path == *:* ]] || no_volumes+=(--tmpfs "$(realpath -ms -- "$path")")
    done < <(volumes_of_image)
    said=$(docker create --name "$container" "${no_volumes[@]}" --pull never --network none --entrypoint none -- "$image" 2>&1 | tail -n 1) || {
        echo "no-image $said"
        exit 0
    }
    trap 'docker rm --volumes "$container" >/dev/null' EXIT
    local listing
    if ! listing=$(files_of_image 2>&1 >/dev/null); then
        case $listing in
            *"Could not find the file"* | *"No such container:path"* | *"not a directory"*) echo unchanged && exit 0 ;;
            *) echo "$listing" >&2 && exit 1 ;;
        esac
    fi
    as_user rm -rf "$partial" 2>/dev/null || true
    # The listing has a line for the folder itself.
    local has_files=yes
    [ "$(files_of_image | tar -t | wc -l)" -gt 1 ] || has_files=
    if ! said=$(as_user mkdir "$partial" 2>&1); then
        if [ -n "$has_files" ]; then echo "refused ${said##*: }"; else echo unchanged; fi
        exit 0
    fi
    # The server has just shown whom it makes of this user. Only its root can give files away.
    local owner
    owner=$(as_user stat -c %u:%g "$partial")
    if [ "${owner%:*}" = 0 ]; then
        files_of_image | tar -x --numeric-owner -C "$partial"
        chown --reference "$partial" "$point"
        chmod --reference "$partial" "$point"
    else
        become "$owner"
        files_of_image | as_user tar -xp -C "$partial"
        # In a local volume, the container's root could change all of them.
        as_user chmod -R u+rwX "$partial"
    fi
    as_user mv -T "$partial" "$complete"
    [ -n "$has_files" ] || result=unchanged
}

# With `root_squash`, root is a stranger there.
[ -w "$point" ] || become "$(stat -c %u:%g "$point")"
result=copied
if ! as_user test -d "$complete"; then
    if ! content=$(as_user find "$point" -mindepth 1 -maxdepth 1 ! -path "$partial" -print -quit 2>&1); then
        echo "refused ${content##*: }"
        exit 0
    fi
    if [ -n "$content" ]; then
        echo unchanged
        exit 0
    fi
    copy
fi
as_user find "$complete" -mindepth 1 -maxdepth 1 -exec mv -n -t "$point" {} +
as_user rm -rf "$complete"
echo "$result"
