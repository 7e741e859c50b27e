#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Shows that the checker accepts correct reports and names each kind of violation."""

import sys

import actor_checker
import bank_checker
import checker
import entity_checker

SENT = {"queued": 10, "digest": 7}
REPLY = {"ask": "0", "reply": "0", "bytes": 5}
ALARM = {"event": "UnreachableMember", "address": "a"}


def received(*ranges, **changes):
    return {"ranges": ranges, "count": sum(end - begin for begin, end in ranges), "digest": 7, **changes}


def journal(text):
    """Records with spaces between their fields, and commas between each other."""
    return actor_checker.parse(text.replace(", ", "\n").replace(" ", "\t") + "\n")


def turns(text, late_max=None):
    return actor_checker.one_turn_at_a_time(journal(f"start 0 k new 1, begin 0 k 1 1, {text}"), late_max)


def writes(text):
    return actor_checker.no_fenced_write(journal(f"claim 0 k a, claimed 0 k a, claim 1 k b, {text}"))


def room(text):
    return actor_checker.rooms_end(journal(f"scored 0 k 2, played 3 k 1 2{text}"))


def moved(**changes):
    """The report of a process whose entity handled its ten messages in two tenures. `changes` alter the second."""
    old = {"shard": 0, "token": [1, 1], "origin": "first", "began_ns": 0, "active_ns": 1_000_000, "remembered": 0,
           "handled": 4, "intact": True, "ranges": {"0": [(0, 4)]}}
    new = {**old, "token": [1, 2], "origin": "handed-over", "began_ns": 2_000_000, "active_ns": 3_000_000,
           "remembered": 4, "handled": 6, "ranges": {"0": [(4, 10)]}, **changes}
    return [{"sender": 0, "queued": [10], "tenures": [new, old]}]


# The name, the checker's verdict, and a part of each violation that the verdict must have.
def bank(more="", cents=100, **lists):
    """An account has paid itself twice."""
    books = {"cents": [cents], "debits": [1, 2], "credits": [1, 2], "receipts": [2, 1], **lists}
    orders = "ordered 3 k 1 k 0, ordered 3 k 2 k 0, ordered 3 k 3 k 0, acknowledged 3 k 1 0"
    return bank_checker.payments_take_effect_once(journal(orders + more), {"k": books})


CASES = [
    ("sound bank", bank()),
    ("lost cent", bank(cents=99), "total", "99 cents"),
    ("lost payment", bank(", acknowledged 3 k 3 2"), "acknowledged payment 3"),
    ("second reply", bank(", acknowledged 3 k 1 1"), "acknowledged payment 1"),
    ("declined payment", bank(", declined 3 k 2"), "declined payment 2"),
    ("doubled payment", bank(debits=[1, 1], credits=[1, 1], receipts=[1, 1]), "twice"),
    ("doubled credit", bank(credits=[1, 2, 2]), "credits"),
    ("swapped credits", bank(credits=[2, 1]), "credits"),
    ("lost reminder", bank(receipts=[1]), "receipts"),
    ("complete", checker.exactly_once(SENT, received((0, 10)))),
    ("lost head", checker.exactly_once(SENT, received((1, 10))), "1 of 10 tells lost"),
    ("lost middle", checker.exactly_once(SENT, received((0, 4), (6, 10))), "2 of 10 tells lost"),
    ("lost tail", checker.exactly_once(SENT, received((0, 9))), "1 of 10 tells lost"),
    ("duplicate", checker.exactly_once(SENT, received((0, 5), (4, 10))), "1 tells duplicated"),
    ("duplicate hides a loss", checker.exactly_once(SENT, received((0, 5), (4, 9))), "duplicated", "lost"),
    ("replay", checker.exactly_once(SENT, received((0, 8), (2, 4), (8, 10))), "2 tells duplicated", "2 after 7"),
    ("swap", checker.exactly_once(SENT, received((0, 4), (5, 6), (4, 5), (6, 10))), "4 after 5"),
    ("refused tell arrives", checker.exactly_once(SENT, received((0, 11))), "never queued"),
    ("corruption", checker.exactly_once(SENT, received((0, 10), digest=8)), "corrupted"),
    ("truncated record", checker.exactly_once(SENT, received((0, 10), count=11)), "listed"),
    ("empty stream", checker.exactly_once({"queued": 0, "digest": 0}, checker.NOTHING_RECEIVED), "no tell"),
    ("allowed loss", checker.at_most_once(SENT, received((1, 4), (6, 9), digest=8))),
    ("reordering among losses", checker.at_most_once(SENT, received((6, 9), (1, 4))), "reordered"),
    ("reported loss", checker.loss_is_reported(SENT, received((0, 6)), 4)),
    ("delivered but unconfirmed", checker.loss_is_reported(SENT, received((0, 6)), 5)),
    ("silent loss", checker.loss_is_reported(SENT, received((0, 6)), 3), "3 unconfirmed"),
    ("inflated count", checker.loss_is_reported(SENT, received((0, 6)), 11), "11 unconfirmed"),
    ("gap in a session", checker.loss_is_reported(SENT, received((0, 2), (3, 6)), 5), "gap"),
    ("reply", checker.all_replied([REPLY], 1, 5)),
    ("failed ask", checker.all_replied([{"ask": "0", "error": "timed out"}], 1, 5), "timed out"),
    ("ask completes twice", checker.all_replied([REPLY, REPLY], 2, 5), "exactly once"),
    ("reply to another ask", checker.all_replied([{**REPLY, "reply": "1"}], 1, 5), "wrong"),
    ("short reply", checker.all_replied([REPLY], 1, 6), "wrong"),
    ("true alarm", checker.no_false_alarm([{"event": "status"}, ALARM], ["a"])),
    ("false alarm", checker.no_false_alarm([ALARM], ["b"]), "UnreachableMember of a"),
    ("downed member", checker.no_false_alarm([{**ALARM, "event": "MemberDowned"}]), "MemberDowned of a"),
    ("one owner", entity_checker.one_owner(moved())),
    ("kept state", entity_checker.state_is_kept(moved())),
    ("complete across a move", entity_checker.delivery(moved())),
    ("two owners", entity_checker.one_owner(moved(began_ns=500_000)), "ran twice for 0.5 ms"),
    ("same token", entity_checker.one_owner(moved(token=[1, 1])), "token [1, 1] after [1, 1]"),
    ("stale state", entity_checker.state_is_kept(moved(remembered=3)), "remembers 3 of 4"),
    ("damaged state", entity_checker.state_is_kept(moved(intact=False)), "damaged"),
    ("lost state", entity_checker.state_is_kept(moved(origin="lost", remembered=0)), "origin lost"),
    ("announced loss", entity_checker.state_is_kept(moved(origin="lost", remembered=0), may_lose=True)),
    ("silent loss of state", entity_checker.state_is_kept(moved(remembered=0), may_lose=True), "remembers 0 of 4"),
    ("lost in a move", entity_checker.delivery(moved(ranges={"0": [(5, 10)]})), "1 of 10 tells lost"),
    ("doubled in a takeover", entity_checker.delivery(moved(ranges={"0": [(3, 10)]}), may_lose=True), "duplicated"),
    ("failure", actor_checker.nothing_fails(journal("failed 3 k timeout, start 0 k lost")), "timeout", "as lost"),
    ("exact balances", actor_checker.exact_balances(journal("paid 3 a b 5"), {"a": -5, "b": 5})),
    ("lost credit", actor_checker.exact_balances(journal("paid 3 a b 5"), {"a": -5, "b": 0}), "sum is -5", "b has 0"),
    ("turns in order", turns("end 0 k 1 1, start 1 k moved 1, begin 1 k 2 1")),
    ("crash in a turn", turns("start 1 k lost 1, begin 1 k 2 1")),
    ("two turns", turns("begin 0 k 2 1"), "during the turn"),
    ("move in a turn", turns("start 1 k moved 1"), "middle of a turn"),
    ("repeated item", turns("end 0 k 1 1, begin 0 k 1 1"), "item 1 after 1"),
    ("two entities", turns("start 1 k lost 1, end 0 k 1 1"), "after a successor"),
    ("frozen before a record", turns("start 1 k lost 1, end 0 k 1 1", {0: 1})),
    ("goes on after a freeze", turns("start 1 k lost 1, end 0 k 1 1, begin 0 k 2 1", {0: 1}), "after a successor"),
    ("kept items", actor_checker.items_are_kept(journal("acknowledged 3 k 2"), {"k": [1, 2]})),
    ("lost item", actor_checker.items_are_kept(journal("acknowledged 3 k 2"), {"k": [1]}), "acknowledged item 2"),
    ("doubled item", actor_checker.items_are_kept([], {"k": [1, 1]}), "twice"),
    ("write beside a claim", writes("write 0 k a 1, claimed 1 k b, written 0 k a 1, write 1 k b 2, written 1 k b 2")),
    ("refused write", writes("claimed 1 k b, write 0 k a 1, fenced 0 k a 1")),
    ("fenced write", writes("claimed 1 k b, write 0 k a 1, written 0 k a 1"), "after its successor's claim"),
    ("changed row", actor_checker.rows_are_unchanged({"a": 1, "b": 1}, {"a": 1, "b": 2}), "row of b"),
    ("room ends", room(", ended 0 k 1 1 2")),
    ("endless room", room(""), "ended 0 times"),
    ("lost point", room(", ended 0 k 0 0 2"), "0 of 1 points"),
    ("lost field", room(", ended 0 k 1 0 2"), "bonus of 0"),
]


def main():
    failed = 0
    for name, verdict, *expected in CASES:
        if len(verdict) != len(expected) or not all(part in text for part, text in zip(expected, verdict)):
            failed += 1
            print(f"FAILED {name}: expected {expected}, got {verdict}")
    print(f"{len(CASES) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
