# SPDX-License-Identifier: Apache-2.0
"""The charts of the benchmark, from its JSON: panels with a line for each system across the node counts."""

import importlib
import math
from pathlib import Path
from typing import Any, NamedTuple

from ..charts import COLOURS
from . import systems
from .detection import FAULTS

Result = dict[str, Any]


class Panel(NamedTuple):
    title: str
    measurement: str
    key: str
    upper_key: str = ""  # a second figure, to which a thin line extends


_OVERVIEW = (Panel("Start: until all nodes serve (ms)", "start", "serving_ms"),
             Panel("SIGSTOP: until unreachable (muster) or\ndead (memberlist) (ms, median)", "SIGSTOP, idle", "p50_ms"),
             Panel("Metadata updates that all members see (per second)", "metadata", "per_s"),
             Panel("CPU of an idle node (ms per second)", "idle", "cpu_ms_per_s"))
_DETECTION = tuple(Panel(f"{fault}, {condition}: until unreachable (muster) or\ndead (memberlist) (ms, median to p99)",
                         f"{fault}, {condition}", "p50_ms", "p99_ms")
                   for fault in FAULTS for condition in ("idle", "loaded"))
_GOSSIP = tuple(panel for name in ("joins", "leaves", "metadata") for panel in (
    Panel(f"{name.capitalize()} that all members see (per second)", name, "per_s"),
    Panel(f"{name.capitalize()}: delay (ms, median to p99)", name, "p50_ms", "p99_ms")))


def _draw_panel(axes: Any, panel: Panel, result: Result) -> None:
    counts = sorted({run["nodes"] for run in result["runs"]})
    for row, (system, colour) in enumerate(zip(systems.NAMES, COLOURS)):
        outcomes = {run["nodes"]: run["measurements"][panel.measurement] for run in result["runs"]
                    if run["system"] == system and panel.measurement in run["measurements"]}
        figures = [outcome.get("figures", {}) for outcome in outcomes.values()]
        values = [one.get(panel.key) or math.nan for one in figures]
        if outcomes:
            axes.plot(list(outcomes), values, marker="o", markersize=4, color=colour, label=system)
        for count, value, one in zip(outcomes, values, figures):
            if upper := one.get(panel.upper_key):
                axes.plot([count, count], [value, upper], color=colour, linewidth=1)
        for count, outcome in outcomes.items():
            if "mark" in outcome:
                axes.text(count, 0.95 - 0.055 * row, outcome["mark"], color=colour, fontsize=7, ha="center",
                          transform=axes.get_xaxis_transform())

    drawn = [value for line in axes.lines for value in line.get_ydata() if value > 0] or [1]
    axes.set_ylim(min(drawn) / 2, 2 * max(drawn) * max(2, max(drawn) / min(drawn)) ** 0.4)  # with room for the marks
    axes.set_xlim(counts[0] / 1.5, counts[-1] * 1.5)
    axes.set_xscale("log")
    axes.set_yscale("log")
    axes.yaxis.set_major_locator(importlib.import_module("matplotlib.ticker").LogLocator(subs=(1, 3)))
    axes.yaxis.set_major_formatter("{x:g}")
    axes.set_xticks(counts, [f"{count} nodes" for count in counts])
    axes.minorticks_off()
    axes.tick_params(labelsize=8)
    axes.set_title(panel.title, fontsize=9)
    axes.grid(axis="y", color="#dddddd", linewidth=0.6)
    axes.spines[["top", "right"]].set_visible(False)


def _draw(panels: tuple[Panel, ...], result: Result, path: Path) -> None:
    pyplot = importlib.import_module("matplotlib.pyplot")  # optional, and without type annotations
    rows = len(panels) // 2
    height = 2.8 * rows + 0.7
    figure, grid = pyplot.subplots(rows, 2, figsize=(9, height))
    for axes, panel in zip(grid.flat, panels):
        _draw_panel(axes, panel, result)

    cores = sum(host["cores"] for host in result["hosts"])
    figure.suptitle(f"One process per node, on {cores} cores in all", fontsize=10)
    figure.legend(*grid.flat[0].get_legend_handles_labels(), loc="lower center", ncol=4, fontsize=8, frameon=False)
    figure.tight_layout(rect=(0, 0.3 / height, 1, 1))
    # Text stays text, which keeps the file small.
    with pyplot.rc_context({"svg.fonttype": "none", "svg.hashsalt": "muster"}):
        figure.savefig(path, metadata={"Date": None})
    pyplot.close(figure)


def draw(result: Result, path: Path) -> None:
    """Writes the overview to `path`, and the details beside it."""
    _draw(_OVERVIEW, result, path)
    _draw(_DETECTION, result, path.with_stem(f"{path.stem}-detection"))
    _draw(_GOSSIP, result, path.with_stem(f"{path.stem}-gossip"))
