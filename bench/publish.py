#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Publishes results of bench/run: copies them to bench/published, and writes the tables of all results there into
performance.md and the README, between <!-- bench: NAME --> and <!-- bench: end -->.

    bench/publish.py bench-results/*.json

A result replaces only that of its own benchmark. One of --workload or --situation replaces only its own rows, and the
others stay in a table with their own commit. Results that no page shows are skipped. Nothing is written if one comes
from a --quick run or a run with --baseline, or if one of its programs failed.
The benchmarks of clusters may have marks in place of figures."""

import argparse
import json
import sys
from pathlib import Path
from typing import Any, Callable, Iterable

ROOT = Path(__file__).resolve().parent.parent
sys.dont_write_bytecode = True

from suite import builds, clusters, durable, headline, instructions, links, markdown, members, messages  # noqa: E402
from suite import removal, series  # noqa: E402
from suite.clusters import google_benchmark, report  # noqa: E402
from suite.links import report as link_report  # noqa: E402

Result = dict[str, Any]

README = "README.md"
PERFORMANCE = "src/doc/performance.md"
PUBLISHED = "bench/published"
# The blocks of performance.md, which have the names of their benchmarks.
BLOCKS: dict[str, Callable[[Result], str]] = {
    clusters.DETECTION: report.detection_details, clusters.NAME: report.details, removal.NAME: removal.details,
    messages.NAME: messages.details, messages.ENCRYPTED: messages.details, members.NAME: members.details,
    links.NAME: link_report.published, durable.NAME: durable.details, instructions.NAME: instructions.sums}
_UNMEASURED = "Not measured yet."


def check(result: Result) -> None:
    """Raises ValueError or KeyError if `result` cannot be published."""
    if result["method"]["quick"]:
        raise ValueError("a --quick run measures nothing")
    if result.get("baseline"):
        raise ValueError("run it without --baseline")
    if result.get("failed"):
        raise ValueError(f"a program failed: {result['failed'][0]}")
    BLOCKS[result["question"]](result)
    headline.figures({result["question"]: result})


def read(paths: Iterable[Path]) -> dict[str, Result]:
    """By benchmark. Exits if one cannot be published."""
    results = {}
    for path in (path for path in paths if not path.name.endswith(google_benchmark.SUFFIXES)):
        try:
            result = json.loads(path.read_text(encoding="utf-8"))
            if result["question"] not in BLOCKS:
                print(f"skipped {path}: no page shows {result['question']}")
                continue
            check(result)
        except KeyError as key:
            sys.exit(f"publish: {path}: not a result of bench/run: {key} is missing")
        except (OSError, ValueError) as error:
            sys.exit(f"publish: {path}: {error}")
        results[result["question"]] = result
    return results


def pages(root: Path, results: dict[str, Result]) -> dict[Path, str]:
    readme, performance = ((root / page).read_text(encoding="utf-8") for page in (README, PERFORMANCE))
    for name, render in BLOCKS.items():
        parts = series.parts(results[name]) if name in results else []
        content = "\n\n".join(f"{render(part)}\n\n{builds.provenance(part)}" for part in parts)
        performance = markdown.replace_block(performance, name, content or _UNMEASURED)
    return {root / README: markdown.replace_block(readme, "headline", headline.figures(results) or _UNMEASURED),
            root / PERFORMANCE: performance}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", nargs="*", type=Path, metavar="JSON", help="a file that bench/run wrote")
    parser.add_argument("--root", type=Path, default=ROOT, metavar="DIRECTORY", help="the checkout to update")
    options = parser.parse_args()
    folder, given = options.root / PUBLISHED, read(options.results)
    partial = {name for name, result in given.items() if result.get("is_partial")}
    kept = read(path for path in folder.glob("*.json") if path.stem in partial or path.stem not in given)
    given |= {name: series.completed(given[name], kept[name]) for name in partial & set(kept)}
    files = pages(options.root, kept | given)
    files |= {folder / f"{name}.json": json.dumps(result, indent=1) + "\n" for name, result in given.items()}
    folder.mkdir(parents=True, exist_ok=True)
    for path, text in files.items():
        path.write_text(text, encoding="utf-8")
        print(f"updated {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
