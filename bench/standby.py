"""The loss of a node with a database of 1 GB: skep beside a bare restore."""

import argparse
import json
import re
import shlex
import subprocess
import time
from pathlib import Path

from hosts import INSTALL, LAB, SKEP, Hosts, lab, output
from page import TakeOver

EVERY = 15 * 60
HELD = "/var/backups/skep/nodes"
IMAGE = f"""{INSTALL} sqlite3 >/dev/null; mkdir /srv/notes; cd /; programs='bin/sh bin/sleep bin/date bin/sqlite3'
tar -ch $programs $(ldd $programs | grep -o '/lib[^ ]*' | sort -u) 2>/dev/null | docker import - localhost/db"""
FILL = """docker volume create db_rows; sqlite3 /var/lib/docker/volumes/db_rows/_data/db 'create table log (n);
create table pad as select randomblob(4000) as bytes from generate_series(1, 244000)'"""
# Each row also changes an old page. The time of the first one is noted.
WRITE = """while sqlite3 /data/db 'insert into log values (1);
update pad set bytes = randomblob(4000) where rowid = (select abs(random()) % 244000)'; do
[ -f /notes/first ] || date +%s.%N >/notes/first; sleep 1; done"""
FIRST_ROW = "timeout 300 sh -c 'until [ -s /srv/notes/first ]; do sleep 0.2; done'; cat /srv/notes/first"
SECTIONS = f"""
stacks: {{db: {{files: [db.yml]}}}}
backup: {{to: nodes, password: {{file: password}}, volumes: {{db_rows: {{every: {EVERY}s}}, /srv/notes: cache}}}}
"""


def on(node: str, script: str) -> str:
    return str(output([SKEP, "lab", "ssh", "--name", LAB, node, script]))


def standby(options: argparse.Namespace) -> list[TakeOver]:
    """A node with a database of 1 GB loses its power, and another one takes it over."""
    hosts = set_up()
    results = []
    for number in range(options.rounds or 3):
        home = f"n{number % 3 + 1}"
        holder = f"n{(number + 1) % 3 + 1}"
        freeze, written = copy(home, holder)
        on(home, "rm /srv/notes/first; systemd-run -q --on-active=1 systemctl poweroff -ff")
        on(holder, f"until docker node ls 2>&1 | grep -q '{home} .*Down'; do sleep 1; done")
        bare = bare_restore(home, holder)
        results.append(TakeOver(take_over(hosts, home, holder), bare, freeze, written * (86_400 // EVERY)))
        output([SKEP, "--yes", "lab", "up", "--name", LAB, "-n", "3"])
        on(home, "docker container prune -f; docker volume rm db_rows")
    return results


def set_up() -> Hosts:
    hosts: Hosts = lab(3)
    output(hosts.skep("up", "--yes"))
    output(hosts.on_each(IMAGE))
    on("n1", FILL)
    inventory = Path(hosts.inventory)
    service = {"image": "localhost/db", "command": ["sh", "-c", WRITE], "volumes": ["rows:/data", "/srv/notes:/notes"]}
    inventory.with_name("db.yml").write_text(json.dumps({"services": {"app": service}, "volumes": {"rows": {}}}))
    inventory.with_name("password").write_text("barley")
    inventory.write_text(inventory.read_text() + SECTIONS)
    output(hosts.skep("up", "--yes"))
    output(hosts.skep("volume", "backup", "db_rows"))
    return hosts


def copy(home: str, holder: str) -> tuple[float, int]:
    """Makes one frequent copy. Returns the seconds of its freeze, and the bytes that the holder has got."""
    on(home, "systemctl stop skep-backup-frequent.timer; flock /run/skep-backup/lock sleep 10")
    on(holder, "touch /run/before")
    on(home, f"cd /run/skep-backup; rm -f *.pace; touch {home}.pruned; systemctl start skep-backup@frequent")
    freezes = re.findall(r"frozen for (\d+) ms", on(home, "journalctl --sync; journalctl -u skep-backup@frequent"))
    sizes = on(holder, f"find {HELD}/{home} -type f -newer /run/before -printf '%s '")
    return int(freezes[-1]) / 1000, sum(map(int, sizes.split()))


def bare_restore(lost: str, node: str) -> float:
    """restic from the node's own disk, then a service on these files."""
    restic = f"restic -q -r {HELD}/{lost} -p /etc/skep/backup/password --no-lock"
    mounts = "--mount type=bind,src=/srv/bare/_data,dst=/data --mount type=bind,src=/srv/notes,dst=/notes"
    service = f"docker service create -d --name bare --no-resolve-image --stop-signal KILL --constraint node.hostname=={node}"
    on(node, "rm -f /srv/notes/first; sync")
    begun = time.time()
    restore = f"{restic} restore --tag volume=db_rows -t /srv/bare latest"
    on(node, f"{restore} && {service} {mounts} localhost/db sh -c {shlex.quote(WRITE)}")
    first = float(on(node, FIRST_ROW))
    on(node, "docker service rm bare; while docker ps | grep -q bare; do sleep 1; done; rm -r /srv/bare /srv/notes/first; sync")
    return first - begun


def take_over(hosts: Hosts, lost: str, node: str) -> float:
    begun = time.time()
    subprocess.run(hosts.skep("volume", "restore", "--lost", lost, "--yes"), check=True)
    return float(on(node, FIRST_ROW)) - begun
