"""Asks an address ten times a second, and prints the time and the node of each answer."""

import socket
import sys
import time

while True:
    begun = time.monotonic()
    try:
        with socket.create_connection((sys.argv[1], 8080), timeout=0.1) as connection:
            connection.settimeout(0.5)
            connection.sendall(b"GET\n")
            if node := connection.recv(100).decode():
                print(f"{time.monotonic():.2f} {node}", flush=True)
    except OSError:
        pass
    time.sleep(max(0, begun + 0.1 - time.monotonic()))
