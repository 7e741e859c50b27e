#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Writes results of bench/run into the documentation, between <!-- bench: NAME --> and <!-- bench: end -->.

    bench/publish.py bench-results/*.json

Other blocks stay as they are. A block ends with the version that it was measured on, if that differs from the block
before it. In the main README the rows of messages name it, and a result replaces only its own (suite/headline.py).
A figure on which the two halves of the rounds disagree is marked as unsteady (suite/spread.py), and counted here.
Charts are copied without their padding (suite/lean_svg.py).
Results that no page shows are skipped, and so are the figures of a --baseline.
Nothing is written if a result is incomplete, or comes from a --quick run.
The clusters may have marks in place of figures, if at least one cluster of muster had CPU to spare and lost no node."""

import argparse
import json
import sys
from functools import partial
from pathlib import Path
from typing import Any, Callable

ROOT = Path(__file__).resolve().parent.parent
sys.dont_write_bytecode = True

from suite import ask_timeouts, awaited_tells, busy_peers  # noqa: E402
from suite import actor_report, actors, bars, builds, bulk, clusters, durable, entities, headline  # noqa: E402
from suite import instructions, io_loops, links, markdown, patterns, removal, round_trips, spread  # noqa: E402
from suite.clusters import google_benchmark, overview, report  # noqa: E402
from suite.lean_svg import lean  # noqa: E402
from suite.links import report as link_report  # noqa: E402

Result = dict[str, Any]

README = "README.md"
PERFORMANCE = "src/doc/performance.md"
CHARTS = "src/doc/charts"
RESULTS = "bench/results.md"
COMPONENTS = "bench/README.md"
CLUSTERS = "bench/clusters.md"
# For each benchmark: the page, the name of the block there, and the function that renders it.
BLOCKS: dict[str, list[tuple[str, str, Callable[[Result], str]]]] = {
    round_trips.NAME: [(RESULTS, "round-trips", round_trips.details)],
    patterns.NAME: [(RESULTS, "patterns", patterns.details), (PERFORMANCE, "mesh", patterns.mesh)],
    ask_timeouts.NAME: [(RESULTS, "ask-timeouts", ask_timeouts.details)],
    awaited_tells.NAME: [(PERFORMANCE, "awaited-tells", awaited_tells.details)],
    busy_peers.NAME: [(RESULTS, "busy-peers", busy_peers.details)],
    durable.NAME: [(RESULTS, "durable", durable.details)],
    io_loops.NAME: [(RESULTS, "io-loops", io_loops.relative), (COMPONENTS, "io-loops", io_loops.absolute)],
    actors.NAME: [(RESULTS, "actors", actor_report.rates), (COMPONENTS, "actors", actor_report.costs)],
    bulk.NAME: [(RESULTS, "bulk", bulk.details)],
    links.NAME: [(RESULTS, "links", link_report.relative), (COMPONENTS, "link-figures", link_report.absolute)],
    link_report.RECIPIENTS_PART: [(RESULTS, "recipient-links", link_report.relative),
                                  (COMPONENTS, "recipient-link-figures", link_report.absolute)],
    link_report.BESIDE_PART: [(PERFORMANCE, "beside-links", link_report.relative),
                              (COMPONENTS, "beside-link-figures", link_report.absolute)],
    entities.NAME: [(RESULTS, "entities", entities.details)],
    removal.NAME: [(RESULTS, "removal", removal.details)],
    instructions.NAME: [(COMPONENTS, "instructions", instructions.details)],
    overview.NAME: [(PERFORMANCE, "headline", overview.published)],
    clusters.NAME: [(CLUSTERS, "clusters", report.circumstances), (CLUSTERS, "start", report.start),
                    (CLUSTERS, "idle", partial(report.idle, cites_headline=True)),
                    (CLUSTERS, "detection", partial(report.detection, cites_headline=True)),
                    (CLUSTERS, "updates", partial(report.gossip, cites_headline=True)),
                    (CLUSTERS, "largest", report.largest),
                    (CLUSTERS, "faults", report.kinds_of_fault), (CLUSTERS, "changes", report.other_changes)],
}
# bench/run has drawn the charts of these beside their JSON.
DRAWN = {overview.NAME: "clusters.svg", removal.NAME: "removal.svg"}
# The charts of these are drawn here. performance.md shows all charts, outside its blocks.
PANELS: dict[str, Callable[[Result], list[bars.Panel]]] = {
    round_trips.NAME: round_trips.panels, patterns.NAME: patterns.panels, durable.NAME: durable.panels,
    io_loops.NAME: io_loops.panels, links.NAME: link_report.panels}


def render(result: Result, root: Path, pages: dict[Path, str]) -> int:
    """Adds the pages and charts that show `result` to `pages`, or updates them there. Counts its unsteady figures."""
    question = result["question"]
    if result.get("method", {}).get("quick"):
        raise ValueError("a --quick run measures nothing")
    if failures := actors.failures(result) if question == actors.NAME else result.get("failed"):
        raise ValueError(f"a program failed: {failures[0]}")
    if question == overview.NAME:
        report.largest(result)  # refuses a result in which no cluster has held

    def read(page: str) -> str:
        return pages.get(root / page) or (root / page).read_text(encoding="utf-8")

    if question in PANELS:
        pages[root / CHARTS / f"{question}.svg"] = bars.svg(result["title"], PANELS[question](result))
    unsteady = 0
    for page, name, content_of in BLOCKS[question]:
        content = content_of(result)
        unsteady += content.count(spread.UNSTEADY)
        pages[root / page] = markdown.replace_measured_block(read(page), name, content, builds.provenance(result))
    if question in headline.QUESTIONS:
        pages[root / README] = headline.updated(read(README), result)
    return unsteady


def publish(path: Path, root: Path, pages: dict[Path, str]) -> None:
    if path.name.endswith(google_benchmark.SUFFIXES):
        return
    result = {**json.loads(path.read_text(encoding="utf-8")), "baseline": None}
    if result["question"] not in BLOCKS:
        print(f"skipped {path}: no page shows {result['question']}")
        return
    parts = link_report.publishable_parts(result) if result["question"] == links.NAME else [result]
    if unsteady := sum(render(part, root, pages) for part in parts):
        print(f"{path}: figures marked as {spread.UNSTEADY}: {unsteady}; run it again on a quiet machine")
    if chart := DRAWN.get(str(result["question"])):
        pages[root / CHARTS / chart] = lean(path.with_suffix(".svg").read_text(encoding="utf-8"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", nargs="+", type=Path, metavar="JSON", help="a file that bench/run wrote")
    parser.add_argument("--root", type=Path, default=ROOT, metavar="DIRECTORY", help="the checkout to update")
    options = parser.parse_args()
    pages: dict[Path, str] = {}
    for path in options.results:
        try:
            publish(path, options.root, pages)
        except KeyError as key:
            sys.exit(f"publish: {path}: not a result of bench/run: {key} is missing")
        except (OSError, ValueError) as error:
            sys.exit(f"publish: {path}: {error}")
    for page, text in pages.items():
        page.write_text(text, encoding="utf-8")
        print(f"updated {page}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
