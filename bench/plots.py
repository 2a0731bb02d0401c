"""The plots of docs/benchmarks.md, in SVG with colours for light and for dark pages."""

import io
from statistics import median

from matplotlib import pyplot

from page import FLOOR_A, medians, seconds

# Each colour on a light page, and its counterpart on a dark one.
COLOURS = {
    "#ffffff": "#0d1117",
    "#1f2328": "#f0f6fc",
    "#d8dee4": "#2a313c",
    "#bf8700": "#e3b341",
    "#5b7fa6": "#79a8d9",
    "#8c959f": "#7d8590",
}
PAPER, INK, GRID, SKEP, PEER, FLOOR = COLOURS
pyplot.rcParams |= {
    "svg.fonttype": "none",
    "svg.hashsalt": "skep",
    "figure.figsize": (7.5, 3.4),
    "figure.constrained_layout.use": True,
    "figure.facecolor": PAPER,
    "axes.facecolor": PAPER,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "axes.axisbelow": True,
    "axes.titlelocation": "left",
    **dict.fromkeys(["axes.edgecolor", "grid.color", "xtick.color", "ytick.color"], GRID),
    **dict.fromkeys(["text.color", "axes.labelcolor", "xtick.labelcolor", "ytick.labelcolor"], INK),
}


def save(figure, path):
    svg = io.StringIO()
    figure.savefig(svg, format="svg", metadata={"Date": None})
    pairs = [(what, *pair) for pair in COLOURS.items() for what in ("fill", "stroke")]
    dark = "\n".join(f'[style*="{what}: {light}"] {{ {what}: {dark} !important }}' for what, light, dark in pairs)
    style = f"<style>\n@media (prefers-color-scheme: dark) {{\n{dark}\n}}\n</style>\n<defs>"
    path.write_text(svg.getvalue().replace("<defs>", style, 1))


def peers(samples, path):
    """The times of all tools on nodes that need no change."""
    figure, axes = pyplot.subplots()
    for name, runs in samples.items():
        colour = {"skep": SKEP, "floor": FLOOR}.get(name.split()[0], PEER)
        middle = median(run.time for run in runs)
        spread = [[middle - min(runs).time], [max(runs).time - middle]]
        bar = axes.barh(name, middle, color=colour, xerr=spread, ecolor=INK)
        axes.bar_label(bar, [seconds(middle)], padding=6)
    times = [run.time for runs in samples.values() for run in runs]
    axes.set(xscale="log", xlim=(min(times) / 3, max(times) * 2))
    axes.xaxis.set_major_formatter(lambda value, _: f"{value:g} s")
    axes.grid(axis="y", visible=False)
    axes.invert_yaxis()
    axes.set_title("Three nodes, nothing to do: median time, logarithmic")
    save(figure, path)


def fleet(sizes, path):
    """Time and memory by the number of hosts."""
    figure, (time, memory) = pyplot.subplots(1, 2)
    for name, colour in zip(next(iter(sizes.values())), (SKEP, PEER, FLOOR)):
        middle = [medians(samples[name]) for samples in sizes.values()]
        time.plot([*sizes], [run.time for run in middle], "o-", color=colour, label=name)
        # Floor A is a process for each host, so the memory of its largest one does not grow.
        if name != FLOOR_A:
            memory.plot([*sizes], [run.memory / 1e6 for run in middle], "o-", color=colour)
    time.set(title="seconds", xlabel="hosts", ylim=(0, None))
    memory.set(title="MB of memory", xlabel="hosts", ylim=(0, None))
    time.legend(frameon=False)
    save(figure, path)
