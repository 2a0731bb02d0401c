# Starts a swarm with this host as its only manager: from an archive if there is one, else from the host's own state.
folder=@ROOT@/swarm archive=@ARCHIVE@ key=@KEY@
node_key=$folder/certificates/swarm-node.key changed=

# Leaves no plain key behind, and no manager that seems to be in no swarm.
finish() {
    status=$?
    set +e
    rm -rf "$archive" "$key" "$folder.skep-new"
    if [ "$status" != 0 ] && [ "$changed" ]; then
        stop_engine
        [ -z "$key" ] || grep -q ENCRYPTED "$node_key" || mv "$node_key.locked" "$node_key"
        [ "$archive" ] || cp -an "$folder.skep-old/docker-state.json" "$folder/"
    fi
    rm -f "$node_key.locked"
    [ "$status" = 0 ] || start_engine
    exit "$status"
}
trap finish EXIT

stop_engine
rm -rf "$folder.skep-new"
if [ "$archive" ]; then
    tar -C @ROOT@ --transform 's/^swarm/swarm.skep-new/' -xzf "$archive"
    [ ! -e "$folder" ] || keep_as_old "$folder" "$folder"
    mv "$folder.skep-new" "$folder"
else
    cp -a "$folder" "$folder.skep-new"
    keep_as_old "$folder.skep-new" "$folder"
fi
changed=yes
if [ "$key" ]; then
    # The engine locks its key file again as soon as it leads the swarm.
    mv "$node_key" "$node_key.locked"
    cp -p "$key" "$node_key"
fi
# Without this file, the engine starts outside a swarm, and `init` still reads the rest. An engine that looks for the other
# managers may refuse `init`.
rm -f "$folder/docker-state.json"
start_engine
# The docker program would also reset options of the swarm. Every Debian has perl.
perl -MIO::Socket::UNIX - @REQUEST@ @KEPT@ <<'END'
my ($body, $options_kept) = @ARGV;
my $engine = IO::Socket::UNIX->new("/var/run/docker.sock") or die "docker.sock: $!\n";
print $engine "POST /swarm/init HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: ", length $body,
    "\r\n\r\n$body";
my $answer = join "", <$engine>;
$answer =~ m{^HTTP/1\.\d 200|\Q$options_kept\E} or die(($answer =~ /"message":"(.*)"/ ? $1 : "the engine refuses") . "\n");
END
