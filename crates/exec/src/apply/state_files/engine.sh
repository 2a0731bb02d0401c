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

# The engine runs again, whatever happens.
trap start_engine EXIT

