"""Nodes that download packages and images by themselves, and nodes that get them from skep."""

import json
import shlex
import subprocess
from pathlib import Path
from statistics import median

from hosts import INSTALL, WORK, Tool, lab, output, planned_packages, run_once
from outside import Outside
from page import CHOSEN, IMAGE, PACKAGES, QUICK, SLOW, Download, medians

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
        results = [chosen(outside, options.rounds or 3)]
        for count in (1, 3, 10):
            results += both_ways(outside, count, packages, images if count == 3 else {IMAGE: images[IMAGE]})
        return sorted(results, key=lambda one: [PACKAGES, CHOSEN, IMAGE, LARGE].index(one.what))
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


def both_ways(outside, count, packages, images):
    """Plain apt-get and docker pull, then skep on new nodes that have no route and no name server."""
    line = SLOW if count == 10 else QUICK
    hosts = nodes(outside, count)
    alone = {PACKAGES: measure(outside, hosts.on_each(f"apt-get -q update && {INSTALL} {packages}"), rate=RATES[line])}
    breaks = {IMAGE: None, LARGE: 5 * 10**8}
    for what, image in images.items():
        alone[what] = measure(outside, hosts.on_each(f"docker pull -q {image}"), break_after=breaks[what])
    hosts = nodes(outside, count)
    output(hosts.on_each("ip route delete default; : >/etc/resolv.conf"))
    shared = measure(outside, hosts.skep("up", "--yes"), rate=RATES[line])
    results = [Download(PACKAGES, count, line, *alone[PACKAGES], *shared)]
    for what, image in images.items():
        # Without tasks, a deploy only gives the image to the nodes.
        Path("image.yml").write_text(json.dumps({"services": {"app": {"image": image, "deploy": {"replicas": 0}}}}))
        deploy = hosts.skep("stack", "deploy", "image", "-c", "image.yml", "--yes")
        results.append(Download(what, count, QUICK, *alone[what], *measure(outside, deploy, break_after=breaks[what])))
        if output(hosts.on_each(f"docker images -q {image}")).count("\n") != count:
            raise SystemExit(f"not all nodes have {image}")
    return results


def chosen(outside, rounds):
    """Three nodes with a quick line. Each turn has new nodes."""
    samples = {"direct": [], "auto": []}
    for number in range(rounds):
        for way in sorted(samples, reverse=number % 2 == 0):
            samples[way].append(measure(outside, nodes(outside, 3).skep("up", "--yes", "--download", way)))
    both = [(medians([sample for sample, _ in runs]), median(sent for _, sent in runs)) for runs in samples.values()]
    return Download(CHOSEN, 3, QUICK, *both[0], *both[1])
