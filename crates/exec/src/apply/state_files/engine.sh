# Comes before each of the other scripts.
set -e

stop_engine() {
    # Some packages have no unit for the socket.
    systemctl stop docker.socket 2>/dev/null || true
    systemctl stop docker.service
}

start_engine() {
    # systemd refuses to start a unit that was started often in the last minute.
    systemctl reset-failed docker.socket docker.service 2>/dev/null || true
    systemctl start docker.socket 2>/dev/null || true
    systemctl start docker.service
}

# Moves a state to FOLDER.skep-old. An earlier one there gets the next free number: it may be the only good one.
keep_as_old() { # STATE FOLDER
    if [ -e "$2.skep-old" ]; then
        number=1
        while [ -e "$2.skep-old.$number" ]; do number=$((number + 1)); done
        mv "$2.skep-old" "$2.skep-old.$number"
    fi
    mv "$1" "$2.skep-old"
}

# The engine runs again, whatever happens.
trap start_engine EXIT

