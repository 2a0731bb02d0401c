"""Writes the figures of docs/benchmarks.md. They are between markers. People write the text around them."""

import re
from statistics import linear_regression, median
from typing import NamedTuple

# Names of commands, in tables, plots and logs.
AUDIT = "skep audit --no-ports"
FLOOR_A = "floor A: ssh node true"
FLOOR_B = "floor B: russh, true"
APT = "apt-get update, apt-get install"
LOGIN = "login"

# With which command a part compares all others, and the name of that command in the table's head.
BASES = {"converged": (FLOOR_B, "floor B"), "bare": (APT, "apt-get"), "stacks": (LOGIN, "a login")}

# The goals for many hosts: how many, and the most memory in bytes.
FLEET, MOST_MEMORY = 200, 64e6


class Sample(NamedTuple):
    """One run of a command."""

    time: float  # seconds
    cpu: float  # seconds, with all child processes
    memory: float  # bytes, the peak of the largest process


class Download(NamedTuple):
    """Nodes that download by themselves and through skep. Each way has a sample, and its bytes from outside."""

    what: str
    nodes: int
    line: str
    alone: Sample
    alone_bytes: int
    skep: Sample
    skep_bytes: int


PACKAGES, IMAGE, SLOW, QUICK = "bare nodes to a swarm", "an image of 100 MB", "16 Mbit/s", "quick"
CHOSEN = "bare nodes to a swarm, skep chooses; against `--download direct`"
CHOSEN_IMAGE = "tasks with an image of 100 MB, skep chooses; against the faster way"


def medians(runs):
    return Sample(*map(median, zip(*runs)))


def seconds(value):
    """
    >>> [seconds(value) for value in (0.00042, 0.009999, 0.1964, 0.9996, 2.61, 23.456)]
    ['0.4 ms', '10 ms', '196 ms', '1.00 s', '2.61 s', '23.5 s']
    """
    if value < 0.9995:
        return f"{value * 1e3:.{1 if value < 0.009995 else 0}f} ms"
    return f"{value:.{2 if value < 9.995 else 1}f} s"


def ratio(value):
    """
    >>> [ratio(value) for value in (1.456, 9.96, 117.2)]
    ['1.46 ×', '10 ×', '117 ×']
    """
    return f"{value:.{2 if value < 9.95 else 0}f} ×"


def megabytes(value):
    return f"{value / 1e6:.1f} MB"


def kilobytes(value):
    return f"{value / 1e3:.0f} KB"


def table(head, rows):
    rule = ["---"] + ["---:"] * (len(head) - 1)
    return "\n".join(f"| {' | '.join(row)} |" for row in (head, rule, *rows))


def comparison(samples, base, title):
    """
    >>> runs = {"up": [Sample(0.1, 0.01, 2e7), Sample(0.3, 0.01, 2e7)], "true": [Sample(0.1, 0.002, 1e6)]}
    >>> print(comparison(runs, "true", "a login"))
    |  | median | least – most | of a login | processor time | peak memory |
    | --- | ---: | ---: | ---: | ---: | ---: |
    | up | 200 ms | 100 ms – 300 ms | 2.00 × | 10 ms | 20.0 MB |
    | true | 100 ms | 100 ms – 100 ms | 1.00 × | 2.0 ms | 1.0 MB |
    """
    rows = []
    for name, runs in samples.items():
        time, cpu, memory = medians(runs)
        spread = f"{seconds(min(runs).time)} – {seconds(max(runs).time)}"
        share = ratio(time / medians(samples[base]).time)
        rows.append([name, seconds(time), spread, share, seconds(cpu), megabytes(memory)])
    return table(["", "median", "least – most", f"of {title}", "processor time", "peak memory"], rows)


def fleet_table(sizes):
    """The table of many hosts, and what each further host costs."""
    rows = []
    for size, samples in sizes.items():
        skep, a, b = map(medians, samples.values())
        times = [seconds(skep.time), seconds(a.time), seconds(b.time), ratio(skep.time / b.time)]
        rows.append([str(size), *times, seconds(skep.cpu / size), seconds(b.cpu / size)])
        rows[-1] += [megabytes(skep.memory), megabytes(b.memory)]
    head = ["hosts", "skep plan", "floor A", "floor B", "skep of floor B", "skep's processor time a host", "floor B's"]
    text = table([*head, "skep's peak memory", "floor B's"], rows)
    if len(sizes) == 1:
        return text
    costs = []
    for title, name in (("skep", "skep plan"), ("floor B", FLOOR_B)):
        columns = zip(*(medians(samples[name]) for samples in sizes.values()))
        time, cpu, memory = (linear_regression([*sizes], column).slope for column in columns)
        costs.append(f"{title}: {seconds(time)} more, {seconds(cpu)} of processor time, {kilobytes(memory)}")
    return f"{text}\n\nEach further host costs (least squares) {'; '.join(costs)}."


def downloads_table(results):
    head = ["", "nodes", "line", "bytes, alone", "bytes, skep", "time, alone", "time, skep", "skep's peak memory"]
    rows = []
    for one in results:
        sizes, times = map(megabytes, (one.alone_bytes, one.skep_bytes)), map(seconds, (one.alone.time, one.skep.time))
        rows.append([one.what, str(one.nodes), one.line, *sizes, *times, megabytes(one.skep.memory)])
    return table(head, rows)


def download_goals(results):
    rows = {(one.what, one.nodes): one for one in results}
    for what in (PACKAGES, IMAGE):
        share = rows[what, 10].skep_bytes / rows[what, 1].alone_bytes
        yield at_most(f"{what}: bytes for 10 nodes, of those for one", 1.05, share)
    slow, quick = rows[PACKAGES, 10], rows[CHOSEN, 3]
    yield at_least(f"10 nodes behind {SLOW}, faster than apt-get", 5, slow.alone.time / slow.skep.time)
    yield at_most("a quick line, of `--download direct`", 1.05, quick.skep.time / quick.alone.time)
    for one in results:
        if one.what == IMAGE:
            yield at_most(f"a shared image, {one.nodes} × 100 MB, of `docker pull`", 1.1, one.skep.time / one.alone.time)
    image = rows[CHOSEN_IMAGE, 3]
    yield at_most("an image on a quick line, of the faster way", 1.05, image.skep.time / image.alone.time)


def at_most(what, most, value, show=ratio):
    return [what, f"at most {show(most)}", show(value), "yes" if value <= most else "no"]


def at_least(what, least, value):
    return [what, f"at least {ratio(least)}", ratio(value), "yes" if value >= least else "no"]


def goals(part, results):
    """The rows of the goals that a part of the benchmark measures."""
    if part == "downloads":
        yield from download_goals(results)
        return
    samples = results.get(FLEET, {}) if part == "fleet" else results
    time = {name: medians(runs).time for name, runs in samples.items()}
    if part == "fleet" and time:
        yield at_most(f"{FLEET} hosts, of floor B", 1.3, time["skep plan"] / time[FLOOR_B])
        memory = medians(samples["skep plan"]).memory
        yield at_most(f"memory of skep with {FLEET} hosts", MOST_MEMORY, memory, megabytes)
    if part == "bare":
        yield at_most("bare nodes to a swarm, of the bare apt-get", 1.05, time["skep up"] / time[APT])
    if part == "stacks":
        faster = time["docker stack deploy"] / time["skep stack deploy"]
        yield at_least("skep stack deploy, nothing to do, faster than docker stack deploy", 5, faster)
        yield at_most("skep stack diff, of a login", 2, time["skep stack diff"] / time[LOGIN])
    if part == "converged":
        for name in ("skep up", "skep plan", AUDIT):
            yield at_most(f"{name}, of floor B", 1.3 if name == AUDIT else 1, time[name] / time[FLOOR_B])
            yield at_most(f"{name}, of floor A", 0.55, time[name] / time[FLOOR_A])
            yield at_least(f"{name}, faster than pyinfra", 10, time["pyinfra"] / time[name])
            yield at_least(f"{name}, faster than Ansible", 80, time["Ansible"] / time[name])


class Page:
    """A page with blocks between markers.

    >>> page = Page(open("../docs/benchmarks.md").read())
    >>> [name for name in ("goals", "fleet", "downloads", "environment", *BASES) if not page.block(name)]
    []
    """

    def __init__(self, text):
        self.text = text

    def block(self, name):
        return self.text.partition(f"<!-- bench:{name} -->")[2].partition(f"<!-- /bench:{name} -->")[0]

    def replace(self, name, content):
        begin = f"<!-- bench:{name} -->"
        self.text = self.text.replace(begin + self.block(name), f"{begin}\n\n{content}\n\n")

    def write_part(self, part, results, run, facts):
        """Writes the table of a part, and the machine and versions of its run.

        >>> blocks = {"bare": "1 round in the run of A.", "stacks": "", "environment": "Run of A:\\n\\n- kernel: 1\\n"}
        >>> page = Page("".join(f"<!-- bench:{name} -->{text}<!-- /bench:{name} -->" for name, text in blocks.items()))
        >>> page.write_part("stacks", {LOGIN: [Sample(1, 1, 1)]}, "B", {"kernel": 2})
        >>> re.findall("Run of .|kernel: .", page.block("environment"))
        ['Run of A', 'kernel: 1', 'Run of B', 'kernel: 2']
        >>> page.write_part("bare", {APT: [Sample(1, 1, 1)]}, "B", {"kernel": 2})
        >>> re.findall("Run of .|kernel: .", page.block("environment"))
        ['Run of B', 'kernel: 2']
        """
        if part == "downloads":
            text, rounds = downloads_table(results), "Measured"
        else:
            text = fleet_table(results) if part == "fleet" else comparison(results, *BASES[part])
            runs = next(iter((next(iter(results.values())) if part == "fleet" else results).values()))
            rounds = f"{len(runs)} round{'s' * (len(runs) > 1)}"
        self.replace(part, f"{text}\n\n{rounds} in the run of {run}.")
        runs = dict(re.findall(r"Run of (.+?):\n\n((?:- .+\n)+)", self.block("environment")))
        runs[run] = "".join(f"- {name}: {value}\n" for name, value in facts.items())
        # A run is removed when no table is left of it.
        used = [f"Run of {run}:\n\n{lines}" for run, lines in runs.items() if f"in the run of {run}." in self.text]
        self.replace("environment", "\n".join(used).strip())

    def write_goals(self, rows):
        """Replaces or adds goals. Those that were not measured stay.

        >>> rows = "head\\nrule\\n| a | at most 9 | 8 | yes |\\n| b | at most 9 | 8 | yes |"
        >>> page = Page(f"<!-- bench:goals -->{rows}<!-- /bench:goals -->")
        >>> page.write_goals([at_most("b", 1, 2), at_least("c", 1, 2)])
        >>> print(page.block("goals").strip())
        |  | goal | measured | met |
        | --- | ---: | ---: | ---: |
        | a | at most 9 | 8 | yes |
        | b | at most 1.00 × | 2.00 × | no |
        | c | at least 1.00 × | 2.00 × | yes |
        """
        old = [line.strip("| ").split(" | ") for line in self.block("goals").strip().splitlines()[2:]]
        rows = {row[0]: row for row in [*old, *rows]}
        self.replace("goals", table(["", "goal", "measured", "met"], rows.values()))
