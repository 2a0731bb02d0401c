# Fetches a repository from its holder, which stays in use during the first pass. Then its file `config` gets another name
# there, so that no backup can begin, and a second pass fetches the rest. Each step may be killed and repeated.
set -eu
export LC_ALL=C
name=@NAME@ folder=@FOLDER@ options=@OPTIONS@ known_hosts=@KNOWN_HOSTS@
new=$folder/coming/$name whole=$folder/nodes/$name
if [ @IS_OWN@ = true ]; then
    # A killed move is given up.
    exec mv "$whole/config.leaving" "$whole/config"
fi
umask 077
mkdir -p "${known_hosts%/*}" "$new"
echo '*' @KEY@ >"$known_hosts"
cd "$new"

# Runs the commands of the input in the old repository.
there() {
    { echo "cd /nodes/$name"; cat; } | sftp -q -b - $options @LOGIN@ >../answer 2>../errors || { cat ../errors >&2; exit 1; }
    grep -v '^sftp> ' ../answer || true
}
# Writes the path and the size of each of its files to ../files. restic names them after their SHA-256.
list() {
    echo 'ls -1 data' | there >../folders
    printf '%s\n' keys snapshots index $(grep -x 'data/[0-9a-f][0-9a-f]' ../folders) | sed 's/^/ls -ln /' | there >../listed
    awk '{ print $NF, $5 }' ../listed | grep -E '^(keys|snapshots|index|data/[0-9a-f]{2})/[0-9a-f]{64} ' | sort >../files
    grep -q ^keys/ ../files
}
# With `-`, a file may be gone by now.
fetch() {
    list
    find . -mindepth 2 -type f -printf '%P %s\n' | sort >../here
    comm -13 ../files ../here | cut -d' ' -f1 | xargs -r rm
    comm -23 ../files ../here >../missing
    check_room . "$(awk '{ sum += $2 } END { printf "%.0f", sum / 1024 }' ../missing)"
    sed "s/^\([^ ]*\) .*/${1-}get \1 \1/" ../missing | there >/dev/null
}
check() {
    xargs -r sha256sum >../sums
    damaged=$(awk '$1 != substr($2, length($2) - 63) { print $2 }' ../sums)
    [ "$damaged" ] || return 0
    rm $damaged
    echo "the backups of $name have damaged files; \`skep volume repair --limit $name\` replaces them" >&2
    exit 1
}

echo 'ls -1' | there >../top
if grep -qx config ../top || [ ! -f "$whole/config" ]; then
    mkdir -p keys locks snapshots index $(seq 0 255 | xargs printf 'data/%02x\n')
    fetch -
    find . -mindepth 2 -type f | check
    # This node may have an older repository with that name, from before it was off.
    [ ! -e "$whole" ] || mv "$whole" "$folder/$name.skep-old-$(date +%s)"
    ! grep -qx config ../top || echo 'rename config config.leaving' | there
    for _ in $(seq 60); do
        [ "$(echo 'ls -1 locks' | there)" ] || break
        sleep 2
    done
    fetch
    cut -d' ' -f1 ../missing | check
    { echo 'get config.leaving config'; sed -n 's/^copies.json$/get &/p' ../top; } | there >/dev/null
    chown -hR @USER@: .
    sync -f .
    cd "$folder"
    mv -T "$new" "$whole"
    sync -f .
    mkdir "$new"
    cd "$new"
fi

# `config.leaving` goes last, because it shows the next run what is left.
{
    printf -- '-rm %s\n' 'data/*/*' 'keys/*' 'locks/*' 'snapshots/*' 'index/*' 'damaged/*' 'copies.json*'
    printf -- '-rmdir %s\n' $(seq 0 255 | xargs printf 'data/%02x\n') data keys locks snapshots index damaged
    printf '%s\n' 'rm config.leaving' 'cd /nodes' "-rmdir $name"
} | there >/dev/null
cd "$folder"
rm -r coming
