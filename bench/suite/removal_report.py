# SPDX-License-Identifier: Apache-2.0
"""The table and the chart of the benchmark `removal`, from its JSON."""

import importlib
from pathlib import Path
from typing import Any

from .charts import COLOURS
from .clusters.outcomes import was_saturated
from .clusters.report import SATURATION_SIGN, median_and_range, remote_hosts
from .clusters.systems import MEMBERLIST, MUSTER
from .markdown import figure, table

Result = dict[str, Any]
Point = dict[str, Any]  # of one system with one setting

FREEZE = "SIGSTOP"
KILL = "SIGKILL"
FAULTS = (FREEZE, KILL)


def _settings(point: Point) -> str:
    return f"`{' '.join(point['flags'])}`"


def _pause(point: Point) -> str:
    return "missed" if point["pause_ms"] is None else f"{figure(point['pause_ms'])} ms"


def details(result: Result) -> str:
    points = [(library, point) for pair in result["pairs"].values() for library, point in pair.items()]
    figures = table(
        ["System", "Settings", "Packets", "CPU", "Tolerated pause",
         *(f"{fault}: {reaction}" for fault in FAULTS for reaction in ("first suspicion", "removal")),
         "Trials", "Falsely suspected", "Broken clusters"],
        ([library + (SATURATION_SIGN if was_saturated(point) else ""), _settings(point),
          f"{figure(point['idle']['packets_per_s'])}/s", f"{figure(point['idle']['cpu_ms_per_s'])} ms/s", _pause(point),
          *(median_and_range(point[reaction][fault]) for fault in FAULTS for reaction in ("suspected", "removed")),
          str(point["removed"][FREEZE]["samples"]), str(point["falsely_suspected"]), str(point["broken"])]
         for library, point in points))
    return "\n\n".join(filter(None, [figures, remote_hosts(result)]))


def _draw_panel(axes: Any, result: Result, fault: str) -> None:
    ticks = (0.1, 0.3, 1, 3, 10, 30)
    axes.plot(ticks, ticks, color="#888888", linewidth=0.8, linestyle=":", label="removal = tolerated pause")
    for library, colour, marker in zip((MUSTER, MEMBERLIST), COLOURS, "ox"):
        points = [pair[library] for pair in result["pairs"].values()
                  if library in pair and pair[library]["pause_ms"] and not pair[library]["removed"][fault]["missed"]]
        pauses = [point["pause_ms"] / 1000 for point in points]
        least, medians, most = ([point["removed"][fault][key] / 1000 for point in points]
                                for key in ("min_ms", "p50_ms", "max_ms"))
        axes.plot(pauses, medians, color=colour, marker=marker, markersize=5, linewidth=1, label=library)
        axes.vlines(pauses, least, most, color=colour, linewidth=0.8)

    axes.set(xscale="log", yscale="log", xlabel="tolerated pause", ylabel="until all have removed the node",
             title=f"A {'frozen' if fault == FREEZE else 'killed'} process ({fault})")
    for axis in (axes.xaxis, axes.yaxis):
        axis.set_ticks(ticks, [f"{tick:g} s" for tick in ticks])
    axes.minorticks_off()
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(frameon=False)


def draw(result: Result, path: Path) -> None:
    pyplot = importlib.import_module("matplotlib.pyplot")  # optional, and without type annotations
    # Text stays text, which keeps the file small.
    with pyplot.rc_context({"svg.fonttype": "none", "svg.hashsalt": "muster", "font.size": 8}):
        chart, panels = pyplot.subplots(1, len(FAULTS), figsize=(9, 4.6))
        for axes, fault in zip(panels, FAULTS):
            _draw_panel(axes, result, fault)
        chart.suptitle(f"{result['title']}\n{result['nodes']} nodes; medians and ranges; lower is better")
        chart.tight_layout()
        chart.savefig(path, metadata={"Date": None})
    pyplot.close(chart)
