# SPDX-License-Identifier: Apache-2.0
"""Judges the reports of load/entities.hpp. Each check takes the reports of all processes and returns violations.

Each shard has one entity. A tenure is the time from a shard's begin on one process to its end there.
"""

import collections

import checker


def tenures_by_shard(reports):
    """In the order of their begins. All processes read the same monotonic clock."""
    shards = collections.defaultdict(list)
    for tenure in sorted((t for report in reports for t in report["tenures"]), key=lambda t: t["began_ns"]):
        shards[tenure["shard"]].append(tenure)
    return shards


def successions(reports):
    return [pair for tenures in tenures_by_shard(reports).values() for pair in zip(tenures, tenures[1:])]


def one_owner(reports):
    violations = []
    for old, new in successions(reports):
        if (overlap_ns := old["active_ns"] - new["began_ns"]) > 0:
            violations.append(f"shard {old['shard']} ran twice for {overlap_ns / 1e6:.1f} ms")
        if new["token"] <= old["token"]:
            violations.append(f"shard {old['shard']} got token {new['token']} after {old['token']}")
    return violations


def state_is_kept(reports, may_lose=False):
    """The state is the number of handled messages, and padding. A loss must be announced to begin."""
    violations = []
    for shard, tenures in tenures_by_shard(reports).items():
        handled = 0
        for index, tenure in enumerate(tenure for tenure in tenures if tenure["handled"]):
            allowed = ["handed-over" if index else "first", *(["lost"] if may_lose else [])]
            if tenure["origin"] not in allowed:
                violations.append(f"tenure {index} of shard {shard} has the origin {tenure['origin']}")
            if tenure["origin"] != "handed-over":
                handled = 0
            if tenure["remembered"] != handled:
                violations.append(f"shard {shard} remembers {tenure['remembered']} of {handled} messages")
            if not tenure["intact"]:
                violations.append(f"the state of shard {shard} is damaged")
            handled += tenure["handled"]
    return violations


def delivery(reports, may_lose=False):
    """No message is duplicated or reordered, over all owners of its entity."""
    violations = []
    for shard, tenures in tenures_by_shard(reports).items():
        for report in reports:
            ranges = [part for tenure in tenures for part in tenure["ranges"].get(str(report["sender"]), [])]
            sent = {"queued": report["queued"][shard], "digest": 0}
            received = {"ranges": ranges, "count": sum(end - begin for begin, end in ranges), "digest": 0}
            if ranges or (sent["queued"] and not may_lose):
                rule = checker.at_most_once if may_lose else checker.exactly_once
                violations += [f"shard {shard}, sender {report['sender']}: {text}" for text in rule(sent, received)]
    return violations
