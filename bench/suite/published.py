# SPDX-License-Identifier: Apache-2.0
"""The part of the suite that performance.md shows (`bench/run --published`), and its tables."""

from dataclasses import dataclass, replace
from typing import Any, Union

from . import actors, caf, clusters, durable, entities, instructions, overload, patterns, round_trips, store, workers
from .markdown import figure, table
from .questions import EPOLL, QUESTIONS, URING, URING_BATCH, Question
from .scaling import SCALINGS, Scaling

Result = dict[str, Any]

ROUNDS = 3
WINDOW_MS = 300
BASELINE = "7d27a532"  # release 0.6.0


@dataclass(frozen=True)
class ScalingTable:
    heading: str
    counts: tuple[int, ...]
    rows: dict[str, tuple[str, str]]  # by the name of the line: the row's label and unit

    def narrowed(self, scaling: Scaling) -> Scaling:
        """Only these rows and counts, in one round."""
        lines = tuple(line for line in scaling.lines if line.name in self.rows)
        return replace(scaling, lines=lines, counts=self.counts, rounds_max=1)

    def render(self, result: Result) -> str:
        medians = {(point["nodes"], line["name"]): line["p50"] for point in result["points"] for line in point["lines"]}
        missing = [name for name in self.rows if (self.counts[0], name) not in medians]
        if missing:
            raise ValueError(f"{result['question']} lacks '{missing[0]}' at {self.counts[0]} nodes")
        rows = ([label, *(figure(medians[count, name]) + unit if (count, name) in medians else ""
                          for count in self.counts)] for name, (label, unit) in self.rows.items())
        return table([self.heading, *(f"{count:,} nodes".replace(",", " ") for count in self.counts)], rows)


TABLES = {
    "gossip": ScalingTable("Rate", (10, 100, 1000, 10000), {
        "rounds at rest": ("idle rounds", "/s"),
        "deltas": ("deltas", "/s"),
        "whole gossips": ("full gossips", "/s"),
        "merges": ("concurrent merges", "/s")}),
    "gossip-bytes": ScalingTable("Frame", (10, 100, 1000, 10000), {
        "rounds at rest": ("idle round", " B"),
        "deltas": ("delta", " B"),
        "whole gossips": ("full gossip", " B")}),
}
# These compare with raw sockets in the same round.
RATIOS = ("tells", "ping-pong", "tells-tls")

# What `bench/run --messages` measures.
MESSAGES = [actors.NAME, workers.NAME, entities.NAME, caf.NAME, instructions.NAME, round_trips.NAME, *RATIOS]
NAMES = [*MESSAGES, patterns.NAME, store.NAME, durable.NAME, overload.NAME, clusters.NAME, *TABLES]


def _narrowed(question: Question) -> Question:
    """`tells` has too many sizes and libraries for the page."""
    if question.name != "tells":
        return question
    points = tuple(point for point in question.points if point.label in ("64 B", "1 KiB", "64 KiB"))
    return replace(question, sides=(URING, EPOLL, URING_BATCH), points=points)


ASKED: dict[str, Union[Question, Scaling]] = {one.name: _narrowed(one) for one in QUESTIONS if one.name in RATIOS}
ASKED.update({one.name: TABLES[one.name].narrowed(one) for one in SCALINGS if one.name in TABLES})


def ratio_table(result: Result) -> str:
    """A row for each library and a column for each payload."""
    points = result["points"]
    names = [side["name"] for side in points[0]["sides"]]
    rows = ([name, *(figure(point["sides"][i]["ratio"], 2) for point in points)] for i, name in enumerate(names))
    heading = f"Speed relative to {result['limit'].removeprefix('limit: ')}"
    return table([heading, *(point["label"] for point in points)], rows)
