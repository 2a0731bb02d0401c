"""The hosts of a benchmark, and how one command on them is measured."""

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from page import Sample

SCRIPTS = Path(__file__).resolve().parent
WORK = Path(sys.prefix).parent
SKEP = WORK / "skep"
LAB = "bench"
SSH = "ssh -F none -l root -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=60"
INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends"


class Tool(NamedTuple):
    """A command, and what must be in its output: `count` different matches of the regular expression `proof`."""

    command: list
    proof: str = ""
    count: int = 1
    exits: tuple = (0,)


class Hosts:
    """The hosts of an inventory. Their key and known hosts are in the same folder."""

    def __init__(self, inventory):
        self.inventory = inventory
        self.key, self.known_hosts = (Path(inventory).with_name(name) for name in ("id_ed25519", "known_hosts"))
        self.nodes = json.loads(output(self.skep("--json", "inventory", "show")))["nodes"]
        self.addresses = [node["address"] for node in self.nodes.values()]
        self.ssh = [*SSH.split(), "-i", self.key, "-o", f"UserKnownHostsFile={self.known_hosts}"]

    def skep(self, *arguments):
        return [SKEP, "-i", self.inventory, *arguments]

    def on_each(self, command):
        """Runs a command on all hosts at the same time."""
        Path("addresses").write_text("\n".join(self.addresses))
        return ["xargs", "-a", "addresses", "-P0", "-I{}", *self.ssh, "-n", "{}", command]

    def login(self):
        return [WORK / "floor", "root", self.key, self.known_hosts, *self.addresses]

    def ask(self, command):
        """Returns the output of a command on the first host."""
        return output([*self.ssh, self.addresses[0], command])


def output(command):
    """Returns what a command prints. Ends the benchmark if the command fails."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"failed with exit code {done.returncode}: {shlex.join(map(str, command))}")
    return done.stdout


def clean():
    """Removes all hosts, also those of a run that was killed, and the journals, which would slow the next part down."""
    output(["sh", SCRIPTS / "fleet.sh", "down"])
    if f'"lab":"{LAB}"' in output([SKEP, "lab", "ls", "--json"]):
        output([SKEP, "lab", "down", "--quiet", "--name", LAB])
    shutil.rmtree(WORK / "state/skep/runs", ignore_errors=True)


def lab(nodes, *more):
    """Boots new nodes, and empties skep's cache."""
    clean()
    shutil.rmtree(WORK / "cache", ignore_errors=True)
    up = output([SKEP, "--json", "--yes", "lab", "up", "--name", LAB, "-n", str(nodes), *more])
    return Hosts(json.loads(up.splitlines()[-1])["inventory"])


def run_once(tools):
    """Times each tool with hyperfine, which does not know the peak memory. GNU time does."""
    lines = []
    for name, tool in tools.items():
        log, command = shlex.quote(name), shlex.join(map(str, tool.command))
        lines += ["-n", name, f"exec time -qf %M -o {log}.memory {command} >{log}.log 2>&1"]
    hyperfine = ["hyperfine", "--style=basic", "--runs=1", "--ignore-failure", "--export-json=times.json"]
    subprocess.run([*hyperfine, *lines], check=True)
    samples = {}
    for (name, tool), ran in zip(tools.items(), json.loads(Path("times.json").read_text())["results"]):
        log = Path(f"{name}.log").resolve()
        found = set(re.findall(tool.proof, log.read_text()))
        if ran["exit_codes"][0] not in tool.exits or len(found) != tool.count:
            sys.exit(f"{name} failed or did other work than expected: see {log}")
        memory = int(Path(f"{name}.memory").read_text()) * 1024
        samples[name] = Sample(ran["times"][0], ran["user"] + ran["system"], memory)
    return samples


def planned_packages(hosts):
    """The packages that skep installs on bare nodes, and those that it needs but finds there already."""
    lists = re.findall(r'"packages":{"install":(\[.+?\])', output(hosts.skep("--json", "plan")))
    return sorted({"ca-certificates", "iptables"}.union(*map(json.loads, lists)))
