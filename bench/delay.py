"""A slow way from this computer to the nodes. Many kernels for virtual machines lack netem, so this holds the packets itself."""

import fcntl
import os
import struct
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from multiprocessing import get_context
from select import select

from hosts import output

DEVICE = "bench-delay"
TABLE = "7946"
TUNSETIFF = 0x400454CA
BARE_PACKETS = 0x1001


@contextmanager
def delayed(addresses: list[str], seconds: float) -> Iterator[None]:
    """Adds this time to each round trip to these addresses. Packets between the nodes stay fast."""
    tunnel = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tunnel, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), BARE_PACKETS))
    output(["sysctl", *(f"net.ipv4.conf.{DEVICE}.{key}" for key in ("accept_local=1", "rp_filter=0", "forwarding=1"))])
    output(["ip", "link", "set", DEVICE, "up", "txqueuelen", "10000"])
    for address in addresses:
        source = output(["ip", "route", "get", address]).split(" src ")[1].split()[0]
        output(["ip", "route", "add", address, "dev", DEVICE, "src", source, "table", TABLE])
    holder = get_context("fork").Process(target=hold, args=(tunnel, seconds), daemon=True)
    holder.start()
    output(["ip", "rule", "add", "iif", "lo", "table", TABLE])
    try:
        yield
    finally:
        output(["ip", "rule", "del", "iif", "lo", "table", TABLE])
        holder.kill()
        holder.join()
        os.close(tunnel)


def hold(tunnel: int, seconds: float) -> None:
    """Gives each packet back to the kernel after this time, which then forwards it."""
    os.nice(-10)
    held: deque[tuple[float, bytes]] = deque()
    while True:
        pause = max(held[0][0] - time.monotonic(), 0) if held else None
        if select([tunnel], [], [], pause)[0]:
            held.append((time.monotonic() + seconds, os.read(tunnel, 65536)))
        while held and held[0][0] <= time.monotonic():
            os.write(tunnel, held.popleft()[1])
