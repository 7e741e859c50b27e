# SPDX-License-Identifier: Apache-2.0
"""One SVG for each question, which a reader understands without the text: the ratio to the limit, its spread, and the figure."""

from pathlib import Path

try:
    import matplotlib

    matplotlib.use("svg")
    from matplotlib import pyplot
except ImportError:
    pyplot = None

COLOURS = ("#1b6ca8", "#e07a1f", "#6b8f3a", "#8c5aa8", "#b03a48", "#4a4a4a", "#1f9c9c")


def available() -> bool:
    return pyplot is not None


def short(value: float) -> str:
    """Three digits and a word for a thousand or a million."""
    for bound, word in ((1e6, " M"), (1e3, " k")):
        if value >= bound:
            return f"{value / bound:.3g}{word}"
    return f"{value:.3g}"


def draw(answer: dict, path: Path) -> None:
    """`answer` is what bench/run writes for a question."""
    names = []
    for point in answer["points"]:
        names += [side["name"] for side in point["sides"] if side["name"] not in names]
    figure, axes = pyplot.subplots(figsize=(2.2 + 1.9 * len(answer["points"]), 5.2))
    width = 0.84 / max(1, len(names))
    top = 1.0
    for place, point in enumerate(answer["points"]):
        for side in point["sides"]:
            i = names.index(side["name"])
            x = place + (i - (len(names) - 1) / 2) * width
            label = side["name"] if place == 0 else None
            axes.bar(x, side["ratio"], width * 0.92, color=COLOURS[i % len(COLOURS)], label=label)
            below, above = side["ratio"] - side["ratio_min"], side["ratio_max"] - side["ratio"]
            axes.errorbar(x, side["ratio"], [[below], [above]], color="#222222", linewidth=1, capsize=2)
            axes.annotate(short(side["value"]), (x, side["ratio_max"]), ha="center", va="bottom", fontsize=7, rotation=90,
                          xytext=(0, 3), textcoords="offset points")
            top = max(top, side["ratio_max"])
    axes.axhline(1, color="#222222", linewidth=1.2, linestyle="--")
    ticks = [f"{point['label']}\n(1.0 is {short(point['limit']['value'])})" for point in answer["points"]]
    axes.set_xticks(range(len(ticks)), ticks)
    axes.set_ylim(0, top * 1.28)
    axes.set_xlabel(answer["axis"])
    axes.set_ylabel(f"ratio to the {answer['limit'].removeprefix('limit: ')}\n(more is better)")
    axes.set_title(f"{answer['title']}\non the bars: {answer['unit']}; thin lines: least and most of {answer['rounds']} rounds", fontsize=10)
    for side in ("top", "right"):
        axes.spines[side].set_visible(False)
    axes.legend(fontsize=8, frameon=False, loc="upper center", bbox_to_anchor=(0.5, -0.17), ncol=3)
    figure.tight_layout()
    figure.savefig(path, metadata={"Date": None})
    pyplot.close(figure)


def by_line(answer: dict) -> dict:
    """For each line of what suite/scaling.py measures, its summaries by node count."""
    lines = {}
    for point in answer["points"]:
        for line in point["lines"]:
            lines.setdefault(line["name"], {})[point["nodes"]] = line
    return lines


def finish(figure, axes, title: str, path: Path) -> None:
    figure.suptitle(title, fontsize=10)
    for side in ("top", "right"):
        axes.spines[side].set_visible(False)
    axes.legend(fontsize=8, frameon=False, loc="upper center", bbox_to_anchor=(0.5, -0.15), ncol=2)
    figure.tight_layout()
    # Text stays text, which keeps the file small.
    with pyplot.rc_context({"svg.fonttype": "none", "svg.hashsalt": "muster"}):
        figure.savefig(path, metadata={"Date": None})
    pyplot.close(figure)


def draw_scaling(answer: dict, path: Path) -> None:
    """A line each over the node counts, with the spread of its trials."""
    figure, axes = pyplot.subplots(figsize=(8, 5.2))
    for i, (name, told) in enumerate(by_line(answer).items()):
        colour = COLOURS[i % len(COLOURS)]
        counts = list(told)
        least, median, most = ([line[key] for line in told.values()] for key in ("min", "p50", "p99"))
        axes.plot(counts, median, marker="o", color=colour, label=name)
        axes.fill_between(counts, least, most, color=colour, alpha=0.18)
        axes.annotate(short(median[-1]), (counts[-1], median[-1]), xytext=(6, 0), textcoords="offset points", fontsize=8,
                      va="center", color=colour)
    counts = [point["nodes"] for point in answer["points"]]
    axes.set_xscale("log")
    axes.set_yscale("log")
    axes.set_xticks(counts, [str(count) for count in counts])
    axes.minorticks_off()
    axes.set_xlabel("nodes")
    axes.set_ylabel(answer["unit"])
    axes.grid(axis="y", color="#dddddd", linewidth=0.6)
    finish(figure, axes, f"{answer['title']}\nlines: median of the trials; shaded: minimum to p99", path)


def draw_overload(answer: dict, path: Path) -> None:
    """Answered over offered asks, both relative to the capacity."""
    points, capacity = answer["points"], answer["capacity"]
    loads = [point["offered"] / capacity for point in points]
    figure, axes = pyplot.subplots(figsize=(7, 4.2))
    axes.axhline(1, color="#222222", linewidth=1, linestyle="--")
    for colour, option in zip(COLOURS, ("with", "without")):
        answered = [point[option]["answered"] / capacity for point in points]
        axes.plot(loads, answered, marker="o", color=colour, label=f"{option} asks_expire", clip_on=False)
    axes.set_xscale("log")
    axes.set_xticks(loads, [f"{load:g}" for load in loads])
    axes.minorticks_off()
    axes.set_ylim(0, 1.1)
    axes.set_xlabel("offered, relative to the capacity")
    axes.set_ylabel("answered in time, relative to the capacity")
    finish(figure, axes, f"{answer['title']}\ncapacity: {capacity} asks a second", path)
