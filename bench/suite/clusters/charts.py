# SPDX-License-Identifier: Apache-2.0
"""The charts of the benchmark, from its JSON: panels with a line for each system across the node counts.

They show only what was measured on real processes. A colour is a library, and a shape is a tuning."""

import importlib
from pathlib import Path
from typing import Any, NamedTuple

from ..charts import COLOURS
from . import batches, churn, freezes, updates
from .outcomes import is_one_trial_on_full_cores, was_saturated
from .systems import DEFAULTS, DETECTION, MEMBERLIST, MUSTER, RECOMMENDED, SLOWED, THROUGHPUT, Setup
from .systems import BROADCASTS, BROADCASTS_SLOWED, BROADCAST_TUNINGS

Result = dict[str, Any]


class Panel(NamedTuple):
    title: str
    measurement: str
    key: str
    scale: float = 1
    tunings: tuple[str, ...] = (DEFAULTS, DETECTION, THROUGHPUT, SLOWED, *BROADCAST_TUNINGS)


class Point(NamedTuple):
    nodes: int
    value: float
    is_saturated: bool
    is_lower_bound: bool  # a search has not reached the limit


_UPDATES = Panel("Metadata updates a second that all members see\n(more is better)", updates.NAME, "per_s")
_SUSPICION = Panel("Seconds until a frozen node is first suspected\n(median; less is better)",
                   "SIGSTOP, idle", "p50_ms", 1e-3)
_REMOVAL = Panel("Seconds until all have removed a frozen node\n(median; less is better)",
                 freezes.REMOVAL, "p50_ms", 1e-3)
_IDLE_CPU = Panel("CPU of an idle node, in ms per second\n(less is better)", "idle", "cpu_ms_per_s")
HEADLINE = (*(Panel(f"Seconds until all have seen a {change}\n(median; less is better)", name, "p50_ms", 1e-3)
              for change, name in zip(("join", "leave"), batches.NAMES)),
            _SUSPICION, _REMOVAL, _UPDATES,
            Panel("Packets a second of an idle node\n(less is better)", "idle", "packets_per_s",
                  tunings=(DEFAULTS, DETECTION, SLOWED)))
# By the suffix of the file's name.
CHARTS = {
    "": (_UPDATES, _IDLE_CPU, _SUSPICION, _REMOVAL),
    "-detection": (
        _SUSPICION, _REMOVAL,
        *(Panel(f"Longest {name}, in seconds\n(more is better)", name, "tolerated_ms", 1e-3)
          for name in freezes.PAUSES.values()),
        Panel("Packets a second of an idle node\n(less is better)", "idle", "packets_per_s",
              tunings=(DEFAULTS, DETECTION)),
        _IDLE_CPU._replace(tunings=(DEFAULTS, DETECTION))),
    "-gossip": (
        _UPDATES, Panel("CPU per update and member at that rate, in µs\n(less is better)", updates.NAME, "cpu_us"),
        Panel(f"Milliseconds until all see an update, at {updates.RATES.first} a second\n(median; less is better)",
              updates.FIRST, "p50_ms"),
        Panel("Nodes a second that join and leave again\n(more is better)", churn.NAME, "per_s"),
        *(Panel(f"Milliseconds until all see a batch's {name}\n(median; less is better)", name, "p50_ms")
          for name in ("joins", "leaves"))),
}

_COLOURS = {MUSTER: COLOURS[0], MEMBERLIST: COLOURS[1]}
# The marker and the line.
_STYLES = {DEFAULTS: ("o", "-"), DETECTION: ("s", "--"), THROUGHPUT: ("D", ":"), SLOWED: ("^", ""),
           BROADCASTS: ("X", "-."), BROADCASTS_SLOWED: ("<", "")}
_LEGEND = {
    Setup(MUSTER, DEFAULTS): "muster, default settings",
    Setup(MUSTER, DETECTION): f"muster, {RECOMMENDED}",
    Setup(MUSTER, THROUGHPUT): "muster, tuned for throughput: fewer heartbeats, larger batches",
    Setup(MUSTER, SLOWED): "muster, heartbeats every 2 s to fit the cores",
    Setup(MEMBERLIST, DEFAULTS): "memberlist, default LAN settings",
    Setup(MEMBERLIST, DETECTION): "memberlist, tuned for detection: the packets and pause of muster",
    Setup(MEMBERLIST, THROUGHPUT): "memberlist, tuned for throughput: faster rounds, 16 kB datagrams",
    Setup(MEMBERLIST, SLOWED): "memberlist, fitted to the same budget of CPU",
    Setup(MEMBERLIST, BROADCASTS): "memberlist, tuned user broadcasts in place of metadata",
    Setup(MEMBERLIST, BROADCASTS_SLOWED): "memberlist, tuned user broadcasts and slower probes",
}
_COUNTED_KEYS = ("cpu_us",)  # a saturated host does not distort them
_SPREAD = 1.035  # moves the systems apart at a node count, so that equal values stay visible


def points_of(result: Result, panel: Panel, setup: Setup) -> list[Point]:
    points = []
    for run in result["runs"]:
        outcome = run["measurements"].get(panel.measurement, {})
        figures = outcome.get("figures", {})
        if setup.library != MUSTER and is_one_trial_on_full_cores(outcome):
            continue
        # A search without a sustained rate has only the figures of a failed step.
        if run["system"] == setup.name and setup.tuning in panel.tunings and figures.get(panel.key) \
                and figures.get("per_s", 1):
            points.append(Point(run["nodes"], panel.scale * figures[panel.key],
                                was_saturated(outcome) and panel.key not in _COUNTED_KEYS,
                                panel.key == "per_s" and not figures["limit"]))
    return points


def _draw_line(axes: Any, setup: Setup, points: list[Point]) -> None:
    colour, (marker, line) = _COLOURS[setup.library], _STYLES[setup.tuning]
    places = [point.nodes * _SPREAD ** (list(_LEGEND).index(setup) - len(_LEGEND) / 2 + 0.5) for point in points]
    axes.plot(places, [point.value for point in points], color=colour, linestyle=line, linewidth=1.2)
    for place, point in zip(places, points):
        axes.plot(place, point.value, marker=marker, markersize=5.5, color=colour,
                  markerfacecolor="white" if point.is_saturated else colour)
        if point.is_lower_bound:
            axes.annotate("↑", (place, point.value), xytext=(0, 4), textcoords="offset points", ha="center",
                          color=colour)


def _draw_panel(axes: Any, panel: Panel, lines: dict[Setup, list[Point]], counts: list[int]) -> None:
    for setup, points in lines.items():
        _draw_line(axes, setup, points)

    values = [point.value for points in lines.values() for point in points]
    lowest, highest = min(values) / 2, max(values) * 2
    axes.set_xscale("log")
    axes.set_yscale("log")
    axes.set_xlim(counts[0] / 1.5, counts[-1] * 1.5)
    axes.set_ylim(lowest, highest)
    ticks = (1,) if highest > 1000 * lowest else (1, 3) if highest > 30 * lowest else (1, 2, 5)
    axes.yaxis.set_major_locator(importlib.import_module("matplotlib.ticker").LogLocator(subs=ticks, numticks=20))
    axes.yaxis.set_major_formatter(lambda value, _: f"{value:,g}".replace(",", " "))
    axes.set_xticks(counts, [f"{count:,} nodes".replace(",", " ") for count in counts])
    axes.minorticks_off()
    axes.tick_params(labelsize=8)
    axes.set_title(panel.title, fontsize=9)
    axes.grid(axis="y", color="#dddddd", linewidth=0.6)
    axes.spines[["top", "right"]].set_visible(False)


def _legend(drawn: list[dict[Setup, list[Point]]]) -> list[Any]:
    """Explains what the panels show, and nothing else. Each library has a column."""
    entry = importlib.import_module("matplotlib.lines").Line2D
    points = [point for lines in drawn for line in lines.values() for point in line]
    columns = [[entry([], [], color=_COLOURS[library], marker=_STYLES[setup.tuning][0], markersize=5.5,
                      linestyle=_STYLES[setup.tuning][1], linewidth=1.2, label=label)
                for setup, label in _LEGEND.items() if setup.library == library and any(setup in one for one in drawn)]
               for library in _COLOURS]
    if any(point.is_saturated for point in points):
        columns[0].append(entry([], [], color="#444444", marker="o", markerfacecolor="white", linestyle="",
                                label="hollow: the shared CPUs were full, and limited the result"))
    if any(point.is_lower_bound for point in points):
        columns[1].append(entry([], [], color="#444444", marker=r"$\uparrow$", linestyle="",
                                label="at least this: no higher rate was tried"))
    rows = max(map(len, columns))
    blank = entry([], [], linestyle="", label=" ")
    return [one for column in columns for one in column + [blank] * (rows - len(column))]


def _draw(panels: tuple[Panel, ...], result: Result, path: Path) -> None:
    pyplot = importlib.import_module("matplotlib.pyplot")  # optional, and without type annotations
    shown = {panel: lines for panel in panels if (lines := {
        setup: points for setup in _LEGEND if (points := points_of(result, panel, setup))})}
    counts = sorted({point.nodes for lines in shown.values() for points in lines.values() for point in points})
    rows = max(1, (len(shown) + 1) // 2)
    legend = _legend(list(shown.values()))
    legend_height = 0.1 + 0.09 * len(legend)
    height = 2.8 * rows + 0.4 + legend_height
    figure, grid = pyplot.subplots(rows, 2, figsize=(9, height))
    for axes, (panel, lines) in zip(grid.flat, shown.items()):
        _draw_panel(axes, panel, lines, counts)
    for axes in grid.flat[len(shown):]:
        axes.set_visible(False)

    cores = sum(host["cores"] for host in result["hosts"])
    figure.suptitle(f"One process per node, on {cores} cores in all. Logarithmic axes; only measured points.",
                    fontsize=10)
    figure.legend(handles=legend, loc="lower center", ncol=2, fontsize=8, frameon=False, handlelength=3.5)
    figure.tight_layout(rect=(0, legend_height / height, 1, 1))
    # Text stays text, which keeps the file small.
    with pyplot.rc_context({"svg.fonttype": "none", "svg.hashsalt": "muster"}):
        figure.savefig(path, metadata={"Date": None})
    pyplot.close(figure)


def draw_overview(result: Result, path: Path) -> None:
    _draw(HEADLINE, result, path)


def draw(result: Result, path: Path) -> None:
    """Writes the overview to `path`, and the details beside it."""
    for suffix, panels in CHARTS.items():
        _draw(panels, result, path.with_stem(path.stem + suffix))
