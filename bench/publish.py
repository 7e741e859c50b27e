#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Writes results of bench/run into the documentation, between <!-- bench: NAME --> and <!-- bench: end -->.

    bench/publish.py bench-results/*.json

Other blocks stay as they are. Each ends with the version that it was measured on, except the table of the main README,
in which a result replaces only its own rows (suite/headline.py).
Nothing is written if a result is incomplete or comes from a --quick run.
The clusters may have marks in place of figures, if at least one cluster of muster had CPU to spare and lost no node."""

import argparse
import json
import sys
from pathlib import Path
from typing import Any, Callable

ROOT = Path(__file__).resolve().parent.parent
sys.dont_write_bytecode = True

from suite import actor_report, actors, builds, caf, entities, markdown, published, store, workers  # noqa: E402
from suite import clusters, durable, headline, instructions, overload, patterns, round_trips  # noqa: E402
from suite.clusters import charts as cluster_charts, report  # noqa: E402

README = "README.md"
PERFORMANCE = "src/doc/performance.md"
SIZING = "src/doc/operations/sizing.md"
COMPONENTS = "bench/README.md"
# For each benchmark: the page, the name of the block there, and the function that renders it.
BLOCKS: dict[str, list[tuple[str, str, Callable[[dict[str, Any]], str]]]] = {
    actors.NAME: [(PERFORMANCE, "actors", actor_report.rates), (COMPONENTS, "actors", actor_report.costs)],
    workers.NAME: [(COMPONENTS, "workers", workers.details)],
    entities.NAME: [(PERFORMANCE, "entities", entities.details)],
    patterns.NAME: [(PERFORMANCE, "patterns", patterns.details)],
    round_trips.NAME: [(PERFORMANCE, "round-trips", round_trips.details)],
    instructions.NAME: [(PERFORMANCE, "instructions", instructions.details)],
    durable.NAME: [(PERFORMANCE, "durable", durable.details)],
    overload.NAME: [(PERFORMANCE, "overload", overload.details)],
    clusters.NAME: [(PERFORMANCE, "clusters", report.circumstances), (PERFORMANCE, "start", report.start),
                    (PERFORMANCE, "idle", report.idle), (PERFORMANCE, "detection", report.detection),
                    (PERFORMANCE, "changes", report.gossip), (SIZING, "largest", report.largest)],
    store.NAME: [(PERFORMANCE, "store", store.details)],
    caf.NAME: [(PERFORMANCE, "caf", caf.details)],
    **{name: [(COMPONENTS, name, published.ratio_table)] for name in published.RATIOS},
    **{name: [(COMPONENTS, name, one.render)] for name, one in published.TABLES.items()},
}
# The charts that performance.md shows, relative to it. bench/run has written each beside its JSON.
CHARTS = {overload.NAME: [overload.CHART],
          clusters.NAME: [f"charts/{clusters.NAME}{suffix}.svg" for suffix in cluster_charts.CHARTS]}


def render(result: dict[str, Any], root: Path, pages: dict[Path, str]) -> None:
    """Adds the pages that show `result` to `pages`, or updates them there."""
    if result["question"] not in BLOCKS:
        raise ValueError(f"no page shows {result['question']}; there are blocks for {', '.join(BLOCKS)}")
    if result.get("method", {}).get("quick"):
        raise ValueError("a --quick run measures nothing")
    if "workloads" in result and actors.failures(result):
        raise ValueError(f"a program failed: {actors.failures(result)[0]}")
    if result["question"] == caf.NAME and not result["comparisons"]:
        raise ValueError("CAF was not installed")
    for page, name, content_of in BLOCKS[result["question"]]:
        text = pages.get(root / page) or (root / page).read_text(encoding="utf-8")
        pages[root / page] = markdown.replace_block(text, name, f"{content_of(result)}\n\n{builds.provenance(result)}")
    if rows := headline.ROWS.get(result["question"]):
        text = pages.get(root / README) or (root / README).read_text(encoding="utf-8")
        pages[root / README] = markdown.replace_rows(text, headline.BLOCK, rows.subjects, rows.of(result))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", nargs="+", type=Path, metavar="JSON", help="a file that bench/run wrote")
    parser.add_argument("--root", type=Path, default=ROOT, metavar="DIRECTORY", help="the checkout to update")
    options = parser.parse_args()
    pages: dict[Path, str] = {}
    for path in options.results:
        try:
            result = json.loads(path.read_text(encoding="utf-8"))
            render(result, options.root, pages)
            for chart in map(Path, CHARTS.get(result["question"], [])):
                drawn = path.with_stem(chart.stem.replace(result["question"], path.stem, 1)).with_suffix(".svg")
                pages[(options.root / PERFORMANCE).parent / chart] = drawn.read_text(encoding="utf-8")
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
