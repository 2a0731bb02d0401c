"""What an owner does in a full home: skep beside a loop of Docker's own commands over SSH."""

import argparse
import json
import shlex
import time
from collections.abc import Iterable
from contextlib import nullcontext
from pathlib import Path

from delay import delayed
from hosts import INSTALL, Hosts, Tool, lab, output, run_once
from page import Sample

STACKS = 20
PROJECTS = 5
NEW = 12
DELAYS = (0, 20)
NOTHING = "Nothing to do"
REGISTRY = f"""{INSTALL} docker-registry >/dev/null
echo '{{version: 0.1, storage: {{filesystem: {{rootdirectory: /var/lib/docker-registry}}}}, http: {{addr: ":5000"}},
log: {{level: error, accesslog: {{disabled: true}}}}}}' >/etc/docker/registry/config.yml; systemctl restart docker-registry
cd /; tar -ch bin/sh bin/sleep $(ldd bin/sh | grep -o '/lib[^ ]*') 2>/dev/null | docker import - localhost/app
for n in $(seq 0 {STACKS}); do docker tag localhost/app localhost:5000/app$n; done
for n in $(seq 0 {STACKS}); do docker push -q localhost:5000/app$n; done"""
SECTIONS = """
backup: {to: nodes, password: {file: password}}
firewall: true
serve: {on: n1, page: true}
"""

# The runs of each row, by the delay in milliseconds.
Results = dict[str, dict[int, list[Sample]]]


def home(options: argparse.Namespace) -> Results:
    """20 stacks and 5 projects, with a registry, backups, the firewall and `serve`."""
    return Home(options.rounds or 3).measure()


class Home:
    def __init__(self, rounds: int) -> None:
        self.hosts: Hosts = lab(3, "--release", "13", "--engine")
        self.rounds = rounds
        self.results: Results = {}
        self.delay = 0
        self.inventory = Path(self.hosts.inventory)
        self.registry = f"{self.hosts.addresses[0]}:5000"
        engine = {"options": {"insecure-registries": [self.registry]}}
        self.head = f"{self.inventory.read_text()}\nengine: {json.dumps(engine)}\n"
        self.stacks: dict[str, object] = {}
        self.up = self.hosts.skep("up", "--yes")
        self.inventory.write_text(self.head)
        self.inventory.with_name("password").write_text("barley")
        output(self.up)
        self.hosts.ask(REGISTRY)

    def measure(self) -> Results:
        self.idle("an empty swarm", 3 * self.rounds)
        self.fill()
        self.idle("the home", 3 * self.rounds)
        for _ in self.with_each_delay():
            for _ in range(self.rounds):
                self.edit()
                self.add_new("one new stack", 1)
                self.add_new("twelve new stacks", NEW)
        self.grow()
        self.idle("ten times the stacks", self.rounds)
        return self.results

    def with_each_delay(self) -> Iterable[None]:
        for delay in DELAYS:
            self.delay = delay
            with delayed(self.hosts.addresses, delay / 1000) if delay else nullcontext():
                yield

    def run(self, row: str, tool: Tool) -> None:
        self.results.setdefault(row, {}).setdefault(self.delay, []).append(run_once({row: tool})[row])

    def compose(self, number: int, **keys: object) -> dict[str, object]:
        """A service with an image, a network and a volume of its own."""
        command = ["sh", "-c", "trap exit TERM; sleep infinity & wait"]
        service = {"image": f"{self.registry}/app{number % STACKS}", "command": command, "volumes": ["data:/data"]}
        return {"services": {"app": service | keys}, "volumes": {"data": {}}}

    def add(self, name: str, compose: object, **keys: str) -> None:
        self.inventory.with_name(f"{name}.yml").write_text(json.dumps(compose))
        self.stacks[name] = {"files": [f"{name}.yml"], **keys}
        self.write()

    def write(self) -> None:
        self.inventory.write_text(f"{self.head}{SECTIONS}stacks: {json.dumps(self.stacks)}\n")

    def by_hand(self, name: str, command: str) -> str:
        """A line of the peer's loop. All lines share one connection."""
        shared = ["-o", "ControlMaster=auto", "-o", "ControlPath=control", "-o", "ControlPersist=1"]
        ssh = shlex.join(map(str, [*self.hosts.ssh, *shared, self.hosts.addresses[0], command]))
        return f"{ssh} <{shlex.quote(str(self.inventory.with_name(name)))}.yml"

    def fill(self) -> None:
        """Measures the peer with the same files first. It would take the pins from skep's services."""
        lines = []
        for number in range(STACKS):
            self.add(f"s{number}", self.compose(number))
            lines.append(self.by_hand(f"s{number}", f"docker stack deploy -d -c - s{number}"))
        for number in range(PROJECTS):
            self.add(f"p{number}", self.compose(number, restart="always"), compose_on=f"n{number % 3 + 1}")
            lines.append(self.by_hand(f"p{number}", f"docker compose -p hand{number} -f - up -d"))
        loop = ["sh", "-ec", "\n".join(lines)]
        self.hosts.ask(f"{INSTALL} docker-compose >/dev/null")
        output(loop)
        self.hosts.ask("timeout 300 sh -c 'while docker service ls | grep -q 0/1; do sleep 1; done'")
        for _ in self.with_each_delay():
            for _ in range(self.rounds):
                self.run("the loop, nothing to do", Tool(loop, r"Updating service (\w+)", STACKS))
        self.hosts.ask(f"for n in $(seq 0 {PROJECTS - 1}); do docker compose -p hand$n down -v; done")
        output(self.up)

    def idle(self, name: str, rounds: int) -> None:
        output(self.up)
        for _ in self.with_each_delay():
            for _ in range(rounds):
                self.run(f"up, {name}", Tool(self.up, NOTHING))
                self.run(f"plan, {name}", Tool(self.hosts.skep("plan"), NOTHING))

    def edit(self) -> None:
        update = f"docker service update -q --env-add WORD={time.time()} s0_app"
        self.run("docker service update", Tool(["sh", "-c", self.by_hand("s0", update)]))
        self.add("s0", self.compose(0, environment={"WORD": str(time.time())}))
        self.run("one edited service", Tool(self.up, "s0_app +1/1"))

    def add_new(self, row: str, count: int) -> None:
        names = [f"new{int(time.time())}x{number}" for number in range(count)]
        for number, name in enumerate(names):
            self.add(name, self.compose(number))
        self.run(row, Tool(self.up, r"(new\w+)_app +1/1", count))
        for name in names:
            del self.stacks[name]
        self.write()
        self.hosts.ask(f"docker stack rm --detach=false {' '.join(names)}")
        output(self.up)

    def grow(self) -> None:
        """The further stacks have no tasks and no volumes, because three lab nodes share two processors."""
        for number in range(STACKS, 10 * STACKS):
            self.add(f"s{number}", self.compose(number, deploy={"replicas": 0}, volumes=[]))
            output(["sh", "-c", self.by_hand(f"s{number}", f"docker stack deploy -d -c - s{number}")])
