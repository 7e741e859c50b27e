# SPDX-License-Identifier: Apache-2.0
"""Judges what the load programs reported. Each check is a pure function that returns a list of violations.

`sent` has the number of tells that were answered Queued, which are numbered from 0, and their digest.
`received` has their count and digest, and their numbers in order of arrival as half-open ranges.
"""

import collections

NOTHING_RECEIVED = {"count": 0, "digest": 0, "ranges": []}


def distinct(ranges):
    """How many different numbers the ranges cover."""
    count = covered = 0
    for begin, end in sorted(ranges):
        count += max(0, end - max(begin, covered))
        covered = max(covered, end)
    return count


def missing(sent, received):
    return sent["queued"] - distinct(received["ranges"])


def at_most_once(sent, received):
    """Tells may be lost, but not all of them. None is duplicated, reordered or invented."""
    ranges = received["ranges"]
    if not ranges:
        return ["no tell arrived"]
    violations = []
    listed = sum(end - begin for begin, end in ranges)
    if listed != received["count"]:
        violations.append(f"only {listed} of {received['count']} tells are listed")
    if duplicates := listed - distinct(ranges):
        violations.append(f"{duplicates} tells duplicated")
    if steps := [(begin, end - 1) for (_, end), (begin, _) in zip(ranges, ranges[1:]) if begin < end - 1]:
        violations.append(f"reordered {len(steps)} times, first {steps[0][0]} after {steps[0][1]}")
    if (highest := max(end for _, end in ranges) - 1) >= sent["queued"]:
        violations.append(f"tell {highest} arrived but was never queued")
    if not violations and not missing(sent, received) and sent["digest"] != received["digest"]:
        violations.append("a path, manifest or payload was corrupted")
    return violations


def exactly_once(sent, received):
    violations = at_most_once(sent, received)
    if (lost := missing(sent, received)) > 0:
        violations.append(f"{lost} of {sent['queued']} tells lost; received {received['ranges'][:3]}")
    return violations


def loss_is_reported(sent, received, unconfirmed):
    """A session that ended delivered a prefix of its tells, and the sender counted at least the rest."""
    violations = at_most_once(sent, received)
    if any(begin != 0 for begin, _ in received["ranges"]):
        violations.append(f"the delivered tells have a gap: {received['ranges'][:3]}")
    if not missing(sent, received) <= unconfirmed <= sent["queued"]:
        violations.append(f"{missing(sent, received)} of {sent['queued']} tells missing, {unconfirmed} unconfirmed")
    return violations


def all_replied(outcomes, count, reply_bytes):
    errors = collections.Counter(outcome["error"] for outcome in outcomes if "error" in outcome)
    violations = [f"{number} of {count} asks failed: {error}" for error, number in errors.most_common(3)]
    if sorted(int(outcome["ask"]) for outcome in outcomes) != list(range(count)):
        violations.append("not every ask completed exactly once")
    if wrong := [o for o in outcomes if "reply" in o and (o["reply"], o["bytes"]) != (o["ask"], reply_bytes)]:
        violations.append(f"{len(wrong)} wrong replies, first {wrong[0]}")
    return violations


def no_false_alarm(lines, failed=()):
    """Only the addresses in `failed` were reported unreachable or downed."""
    alarms = collections.Counter((line["event"], line["address"]) for line in lines
                                 if line["event"] in ("UnreachableMember", "MemberDowned"))
    return [f"{event} of {address}, {count} times" for (event, address), count in alarms.items()
            if address not in failed]
