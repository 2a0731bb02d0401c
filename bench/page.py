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


PACKAGES, IMAGE, SLOW, QUICK = "bare nodes to a swarm", "an image of 100 MB", "16 Mbit/s", "fast"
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
    |  | median | least – most | of a login | CPU time | peak memory |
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
    return table(["", "median", "least – most", f"of {title}", "CPU time", "peak memory"], rows)


def home_table(results: dict[str, dict[int, list[Sample]]]) -> str:
    """
    >>> print(home_table({"up": {0: [Sample(0.1, 0.01, 2e7)], 20: [Sample(0.3, 0.01, 2e7)]}}).splitlines()[-1])
    | up | 100 ms | 300 ms | 10 ms | 20.0 MB |
    """
    rows = []
    for name, by_delay in results.items():
        near, far = map(medians, by_delay.values())
        rows.append([name, seconds(near.time), seconds(far.time), seconds(near.cpu), megabytes(near.memory)])
    return table(["", "no delay", "round trip of 20 ms", "CPU time", "peak memory"], rows)


def fleet_table(sizes):
    """The table of many hosts, and what each further host costs."""
    rows = []
    for size, samples in sizes.items():
        skep, a, b = map(medians, samples.values())
        times = [seconds(skep.time), seconds(a.time), seconds(b.time), ratio(skep.time / b.time)]
        rows.append([str(size), *times, seconds(skep.cpu / size), seconds(b.cpu / size)])
        rows[-1] += [megabytes(skep.memory), megabytes(b.memory)]
    head = ["hosts", "skep plan", "floor A", "floor B", "skep of floor B", "skep's CPU time a host", "floor B's"]
    text = table([*head, "skep's peak memory", "floor B's"], rows)
    if len(sizes) == 1:
        return text
    costs = []
    for title, name in (("skep", "skep plan"), ("floor B", FLOOR_B)):
        columns = zip(*(medians(samples[name]) for samples in sizes.values()))
        time, cpu, memory = (linear_regression([*sizes], column).slope for column in columns)
        costs.append(f"{title}: {seconds(time)} more, {seconds(cpu)} of CPU time, {kilobytes(memory)}")
    return f"{text}\n\nEach further host costs (least squares) {'; '.join(costs)}."


class TakeOver(NamedTuple):
    """Seconds until the first new row, with skep and without; seconds of a freeze; bytes of a day's copies."""

    skep: float
    bare: float
    freeze: float
    written: float


def standby_table(results: list[TakeOver]) -> str:
    """
    >>> print(standby_table([TakeOver(13, 10, 2, 5e9)]).splitlines()[2])
    | 1 GB | 13.0 s | 10.0 s | 1.30 × | 2.00 s | 5.0 GB |
    """
    middle = TakeOver(*map(median, zip(*results)))
    head = ["", "first row, skep", "first row, bare", "ratio", "freeze", "written in a day"]
    times = [seconds(middle.skep), seconds(middle.bare), f"{middle.skep / middle.bare:.2f} ×", seconds(middle.freeze)]
    return table(head, [["1 GB", *times, f"{middle.written / 1e9:.1f} GB"]])


def downloads_table(results):
    head = ["", "nodes", "connection", "bytes, alone", "bytes, skep", "time, alone", "time, skep", "skep's peak memory"]
    rows = []
    for one in results:
        sizes, times = map(megabytes, (one.alone_bytes, one.skep_bytes)), map(seconds, (one.alone.time, one.skep.time))
        rows.append([one.what, str(one.nodes), one.line, *sizes, *times, megabytes(one.skep.memory)])
    return table(head, rows)


class Page:
    """A page with blocks between markers.

    >>> page = Page(open("../docs/benchmarks.md").read())
    >>> [name for name in ("fleet", "downloads", "environment", *BASES) if not page.block(name)]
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
        elif part == "home":
            text = home_table(results)
            rounds = f"Medians of {len(results['up, the home'][0])} idle runs and {len(results['one new stack'][0])} of the others,"
        elif part == "standby":
            text = standby_table(results)
            rounds = f"The median of {len(results)}"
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
