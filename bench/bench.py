"""Compares skep with other tools that do the same work, and with the least time that work over SSH needs.

`cargo bench-peers` puts skep, the program of floor B and the other tools into `target/bench`, and runs this file.
"""

import argparse
import fcntl
import json
import os
import re
import shlex
import shutil
import signal
import sys
from datetime import datetime, timezone
from pathlib import Path

from downloads import downloads
from home import home
from hosts import INSTALL, SCRIPTS, SKEP, WORK, Hosts, Tool, clean, lab, output, planned_packages, run_once
from page import APT, AUDIT, FLOOR_A, FLOOR_B, LOGIN, Page
from standby import standby

PAGE = SCRIPTS.parent / "docs/benchmarks.md"


def run_rounds(tools, rounds):
    """Runs each tool once a round, in another order each time. The first round does not count."""
    samples = {name: [] for name in tools}
    for number in range(rounds + 1):
        first = number % len(tools)
        order = [*tools][first:] + [*tools][:first]
        for name, sample in run_once({name: tools[name] for name in order}).items():
            samples[name] += [sample] if number > 0 else []
    return samples


def survey(hosts, exits, *arguments):
    """A command of skep that must look at all hosts."""
    return Tool(hosts.skep("--json", *arguments), r'"event":"surveyed","node":"(\w+)"', len(hosts.nodes), exits)


def converged(options):
    """Three nodes that need no change."""
    hosts = lab(3)
    packages = planned_packages(hosts)
    output(hosts.skep("up", "--yes"))
    output(hosts.on_each(f"{INSTALL} python3 python3-apt"))
    versions = hosts.ask('. /etc/os-release; echo "$PRETTY_NAME"; docker --version; sshd -V 2>&1 | grep -i ^openssh')
    options.facts["node"] = "; ".join(versions.splitlines())
    prepare_peers(hosts, packages, re.findall(r"skep-(\S+)\.conf", hosts.ask("ls /etc/modules-load.d")))
    nothing = "Nothing to do: 3 nodes are as the inventory wants"
    play = ["ansible-playbook", "-i", "hosts.yml", SCRIPTS / "play.yml"]
    recap = r"(\w+) +: ok=\d+ +changed=0 +unreachable=0 +failed=0 "
    tools = {
        "skep up": Tool(hosts.skep("up", "--yes"), nothing),
        "skep plan": Tool(hosts.skep("plan"), nothing),
        # 4 means that the audit found errors. The kernel of this computer may have some.
        AUDIT: survey(hosts, (0, 4), "audit", "--no-ports"),
        "Ansible": Tool(play, recap, 3),
        "Ansible with mitogen": Tool(["env", "ANSIBLE_STRATEGY=mitogen_linear", *play], recap, 3),
        "pyinfra": Tool(["pyinfra", "-y", "hosts.py", SCRIPTS / "deploy.py"], r"Grand total +(\d+) +- +- +\1\s"),
        FLOOR_A: Tool(hosts.on_each("true")),
        FLOOR_B: Tool(hosts.login()),
    }
    return run_rounds(tools, options.rounds or 10)


def prepare_peers(hosts, packages, modules):
    """Writes the inventories of Ansible and pyinfra, and sets Ansible's options."""
    data = {"packages": packages, "modules": modules}
    nodes = {name: {"ansible_host": node["address"], "role": node["role"]} for name, node in hosts.nodes.items()}
    Path("hosts.yml").write_text(json.dumps({"all": {"vars": data, "hosts": nodes}}))
    data |= {"first": next(iter(nodes)), "ssh_user": "root", "ssh_key": str(hosts.key), "ssh_allow_agent": False}
    data |= {"ssh_known_hosts_file": str(hosts.known_hosts), "ssh_strict_host_key_checking": "yes"}
    nodes = [(name, {**data, **node, "ssh_hostname": node["ansible_host"]}) for name, node in nodes.items()]
    Path("hosts.py").write_text(f"nodes = {nodes!r}\n")
    os.environ |= {
        "ANSIBLE_HOME": str(WORK / "ansible"),
        "ANSIBLE_SSH_ARGS": shlex.join(map(str, hosts.ssh[1:])) + " -o ControlMaster=auto -o ControlPersist=60s",
        "ANSIBLE_PIPELINING": "1",
        "ANSIBLE_FORKS": "50",
        # Otherwise Ansible looks for Python, which takes one more round trip.
        "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3",
        "ANSIBLE_STRATEGY_PLUGINS": str(next(WORK.glob("venv/lib/*/site-packages/ansible_mitogen/plugins/strategy"))),
    }


def bare(options):
    """Bare nodes become a swarm. Each turn has new nodes, and both commands install the same packages."""
    # The plan is made on an extra node, because skep leaves its agent there.
    packages = shlex.join(planned_packages(lab(1)))
    samples, installed = {"skep up": [], APT: []}, set()
    for number in range(options.rounds or 3):
        for name in sorted(samples, reverse=number % 2 == 0):
            hosts = lab(3)
            apt = hosts.on_each(f"apt-get -q update && {INSTALL} {packages}")
            samples[name] += run_once({name: Tool(hosts.skep("up", "--yes") if name == "skep up" else apt)}).values()
            installed.add(hosts.ask("dpkg-query -W -f '${Package} ${Version}\\n'"))
    if len(installed) > 1:
        sys.exit("skep and apt-get did not install the same packages and versions")
    return samples


def fleet(options):
    """Many hosts, each with its own sshd. skep connects to all and looks at them."""
    clean()
    folder = WORK / "fleet"
    output(["sh", SCRIPTS / "fleet.sh", "up", folder, str(options.fleet[-1])])
    addresses = (folder / "addresses").read_text().split()
    defaults = {"role": "worker", "user": "root", "key": str(folder / "id_ed25519")}
    defaults["known_hosts"] = str(folder / "known_hosts")
    sizes = {}
    for size in options.fleet:
        nodes = {f"h{number}": {"address": address} for number, address in enumerate(addresses[:size], 1)}
        nodes["h1"]["role"] = "manager"
        inventory = folder / f"inventory-{size}.yml"
        inventory.write_text(json.dumps({"name": "fleet", "defaults": defaults, "nodes": nodes}))
        hosts = Hosts(inventory)
        # 6 means that skep refuses to change these hosts. It refuses only after it has looked at all of them.
        plan = survey(hosts, (0, 6), "plan")
        tools = {"skep plan": plan, FLOOR_A: Tool(hosts.on_each("true")), FLOOR_B: Tool(hosts.login())}
        sizes[size] = run_rounds(tools, options.rounds or 5)
    return sizes


def stacks(options):
    """Stacks that need no change, of services without tasks, so that only comparing and sending is measured."""
    hosts = lab(1)
    output(hosts.skep("up", "--yes"))

    def stack(command, services, *more):
        file = f"stack-{services}.yml"
        return hosts.skep("stack", command, f"s{services}", "-c", file, "--resolve-image", "never", *more)

    for services in (20, 200):
        Path(f"stack-{services}.yml").write_text(compose(services))
        output(stack("deploy", services, "--yes"))
    hosts.ask(f"cat >stack.yml <<'EOF'\n{compose(20)}\nEOF")
    docker = hosts.on_each("docker stack deploy --resolve-image never -c stack.yml s20")
    same = "matches its files"
    tools = {
        "skep stack deploy": Tool(stack("deploy", 20, "--yes"), same),
        "skep stack diff": Tool(stack("diff", 20), same),
        "skep stack diff, 200 services": Tool(stack("diff", 200), same),
        "docker stack deploy": Tool(docker, "Updating service"),
        LOGIN: Tool(hosts.login()),
    }
    return run_rounds(tools, options.rounds or 10)


def compose(services):
    """A compose file in JSON, which is also YAML."""
    service = {"command": "serve --port 80", "volumes": ["data:/data"], "labels": {"traefik.enable": "true"}}
    service |= {"environment": {"TZ": "UTC", "LEVEL": "info"}}
    service |= {"deploy": {"replicas": 0, "resources": {"limits": {"memory": "64M"}}}}
    each = {f"service{number}": {"image": f"example/service{number}:1", **service} for number in range(services)}
    return json.dumps({"version": "3.8", "services": each, "volumes": {"data": {}}}, indent=1)


PARTS = {part.__name__: part for part in (home, converged, bare, fleet, stacks, downloads, standby)}


def facts():
    """The machine and the versions, in the order of the page."""
    commands = {
        "machine": "lscpu | sed -n 's/^Model name: *//p'; echo $(nproc) cores; free -h --si | awk '/^Mem/ {print $2}'",
        "kernel": "uname -sr",
        "load before": "cut -d' ' -f1-3 /proc/loadavg",
        "system": '. /etc/os-release; echo "$PRETTY_NAME"',
        "skep": f"{SKEP} --version; git -C {SCRIPTS} describe --always --dirty --abbrev=10 --exclude='*'",
        "rustc": "rustc --version",
        "ssh": "ssh -V 2>&1",
        "russh": f"grep -A1 '^name = \"russh\"' {SCRIPTS.parent}/Cargo.lock | cut -d'\"' -f2 | tail -n1",
        "tools": "pip freeze | grep -E '^(ansible|mitogen|pyinfra)'; python --version; hyperfine --version",
    }
    return {name: ", ".join(output(["sh", "-c", command]).splitlines()) for name, command in commands.items()}


def number(text):
    if not 1 <= int(text) <= 200:
        raise ValueError
    return int(text)


def numbers(text):
    return sorted(set(map(number, text.split(","))))


def arguments():
    parser = argparse.ArgumentParser(prog="cargo bench-peers", description=__doc__.splitlines()[0])
    about = " ".join(f"{name}: {part.__doc__}" for name, part in PARTS.items())
    parser.add_argument("parts", metavar="PART", nargs="*", default="all", choices=["all", *PARTS], help=about)
    rounds = "rounds of each part (default: 10, home, bare, downloads and standby 3, fleet 5)"
    parser.add_argument("--rounds", metavar="N", type=number, help=rounds)
    parser.add_argument("--fleet", metavar="N,N", type=numbers, default=[1, 10, 50, 100, 200], help="numbers of hosts")
    parser.add_argument("--page", type=Path, default=PAGE, help="write the figures to this copy of docs/benchmarks.md")
    return parser.parse_args()


def main():
    options = arguments()
    if os.geteuid() != 0:
        sys.exit("run this as root: only root can create nodes and network namespaces")
    page = options.page.resolve()
    if not page.exists():
        shutil.copy(PAGE, page)
    lock = open("/run/skep-bench.lock", "w")
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("another benchmark is running; each would remove the hosts of the other")
    if not (shutil.which("hyperfine") and shutil.which("time")):
        output(["apt-get", "install", "-qy", "hyperfine", "time"])
    os.chdir(WORK)
    os.environ |= {"PATH": f"{sys.prefix}/bin:{os.environ['PATH']}", "XDG_STATE_HOME": str(WORK / "state")}
    os.environ["XDG_CACHE_HOME"] = str(WORK / "cache")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by a signal"))
    run = datetime.now(timezone.utc).strftime("%Y-%m-%d %H:%M:%S UTC")
    options.facts = facts()
    try:
        for name in PARTS if "all" in options.parts else options.parts:
            write(page, name, PARTS[name](options), run, options.facts)
    finally:
        clean()


def write(path, part, results, run, facts):
    """Writes the results of a part to the page, and its plot beside the page."""
    import plots

    page = Page(path.read_text())
    page.write_part(part, results, run, facts)
    path.write_text(page.text)
    if part == "converged":
        plots.peers(results, path.with_name("benchmarks-peers.svg"))
    if part == "fleet":
        plots.fleet(results, path.with_name("benchmarks-fleet.svg"))


if __name__ == "__main__":
    main()
