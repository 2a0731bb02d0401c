"""Nodes that download packages and images by themselves, and nodes that get them from skep."""

import json
import shlex
import shutil
import subprocess
from pathlib import Path
from statistics import median

from hosts import INSTALL, WORK, Hosts, Tool, lab, output, planned_packages, run_once
from outside import Outside
from page import CHOSEN, CHOSEN_IMAGE, IMAGE, PACKAGES, QUICK, SLOW, Download, Sample, medians

# In a network for benchmarks. skep would not share the images of a registry with a private address.
ADDRESS = "198.18.1.1"
RATES = {SLOW: 2_000_000, QUICK: None}
LARGE = "a layer of 1 GB whose download breaks once"
SIZES = {IMAGE: 10**8, LARGE: 10**9}


def downloads(options):
    """Packages and images for 1, 3 and 10 nodes: downloaded by each node, and once by skep."""
    subprocess.run(["ip", "address", "replace", f"{ADDRESS}/32", "dev", "lo"], check=True)
    try:
        outside = Outside(ADDRESS, WORK / "outside")
        hosts = lab(1)
        packages, architecture = shlex.join(planned_packages(hosts)), hosts.ask("dpkg --print-architecture").strip()
        images = {what: outside.publish(str(size), size, architecture) for what, size in SIZES.items()}
        # The mirror fetches its files now, so that no measurement waits for them.
        output(nodes(outside, 1).on_each(f"apt-get -q update && {INSTALL} --download-only {packages}"))
        rounds = options.rounds or 3
        results = [chosen(outside, rounds), chosen_image(outside, images[IMAGE], rounds)]
        for count in (1, 3, 10):
            results += both_ways(outside, count, packages, images if count == 3 else {IMAGE: images[IMAGE]}, rounds)
        return sorted(results, key=lambda one: [PACKAGES, CHOSEN, IMAGE, CHOSEN_IMAGE, LARGE].index(one.what))
    finally:
        subprocess.run(["ip", "address", "delete", f"{ADDRESS}/32", "dev", "lo"])


def nodes(outside, count):
    """Bare nodes without package lists, whose sources and registry are outside."""
    hosts = lab(count)
    sources = "$(find /etc/apt/sources.list* -type f)"
    settings = shlex.quote(json.dumps({"insecure-registries": [outside.name]}))
    script = f"sed -i -E 's|(https?)://|http://{outside.name}/mirror/\\1/|' {sources}; rm -rf /var/lib/apt/lists/*"
    output(hosts.on_each(f"{script}; mkdir -p /etc/docker; echo {settings} >/etc/docker/daemon.json"))
    return hosts


def measure(outside, command, **line):
    outside.reset(**line)
    return run_once({"download": Tool(command)})["download"], outside.sent


def middle(runs: list[tuple[Sample, int]]) -> tuple[Sample, float]:
    """The medians of several measurements."""
    return medians([sample for sample, _ in runs]), median(sent for _, sent in runs)


def forget_images(hosts: Hosts) -> None:
    hosts.ask("docker service rm image_app >/dev/null 2>&1; true")
    output(hosts.on_each('while [ "$(docker ps -aq)" ]; do sleep 0.2; done; docker image prune -af; sync'))
    shutil.rmtree(WORK / "cache", ignore_errors=True)


def deploy(hosts: Hosts, image: str, *more: str, replicas: int = 0) -> list:
    """Without tasks, a deploy only gives the image to the nodes."""
    service = {"image": image, "networks": ["host"], "deploy": {"replicas": replicas, "update_config": {"monitor": "1s"}}}
    Path("image.yml").write_text(json.dumps({"services": {"app": service}, "networks": {"host": {"external": True}}}))
    return hosts.skep("stack", "deploy", "image", "-c", "image.yml", "--yes", *more)


def image_rounds(outside: Outside, hosts: Hosts, command: list, what: str, rounds: int) -> tuple[Sample, float]:
    """Times a command that gives an image to all nodes. The large one is measured once."""
    runs = []
    for _ in range(1 if what == LARGE else rounds):
        forget_images(hosts)
        runs.append(measure(outside, command, break_after=5 * 10**8 if what == LARGE else None))
        if output(hosts.on_each("docker images -q | sort -u")).count("\n") != len(hosts.nodes):
            raise SystemExit(f"not all nodes have {what}")
    return middle(runs)


def both_ways(outside, count, packages, images, rounds):
    """Plain apt-get and docker pull, then skep on new nodes that have no route and no name server."""
    line = SLOW if count == 10 else QUICK
    hosts = nodes(outside, count)
    alone = {PACKAGES: measure(outside, hosts.on_each(f"apt-get -q update && {INSTALL} {packages}"), rate=RATES[line])}
    for what, image in images.items():
        alone[what] = image_rounds(outside, hosts, hosts.on_each(f"docker pull -q {image}"), what, rounds)
    hosts = nodes(outside, count)
    output(hosts.on_each("ip route delete default; : >/etc/resolv.conf"))
    shared = measure(outside, hosts.skep("up", "--yes"), rate=RATES[line])
    results = [Download(PACKAGES, count, line, *alone[PACKAGES], *shared)]
    for what, image in images.items():
        shared = image_rounds(outside, hosts, deploy(hosts, image), what, rounds)
        results.append(Download(what, count, QUICK, *alone[what], *shared))
    return results


def chosen(outside, rounds):
    """Three nodes with a quick line. Each turn has new nodes."""
    samples = {"direct": [], "auto": []}
    for number in range(rounds):
        for way in sorted(samples, reverse=number % 2 == 0):
            samples[way].append(measure(outside, nodes(outside, 3).skep("up", "--yes", "--download", way)))
    return Download(CHOSEN, 3, QUICK, *middle(samples["direct"]), *middle(samples["auto"]))


def chosen_image(outside: Outside, image: str, rounds: int) -> Download:
    """Three nodes with a quick line start a task each. `auto` is compared with the faster of the two other ways."""
    hosts = nodes(outside, 3)
    output(hosts.skep("up", "--yes"))
    samples: dict[str, list] = {"direct": [], "shared": [], "auto": []}
    for number in range(rounds):
        for way in [*samples][number % 3 :] + [*samples][: number % 3]:
            forget_images(hosts)
            samples[way].append(measure(outside, deploy(hosts, image, "--download", way, replicas=3)))
    better = min(middle(samples["direct"]), middle(samples["shared"]))
    return Download(CHOSEN_IMAGE, 3, QUICK, *better, *middle(samples["auto"]))
