# SPDX-License-Identifier: Apache-2.0
"""What the ends do in one run. Each workload returns its figure as "value", in MB/s or ms, and counts any trouble."""

import statistics
import time

from ..programs import KIB, Failed
from ..series import Run
from .ends import Ends, Pair
from .network import FAR, NEAR, Program, Reply

MESSAGE_BYTES = 16 * KIB
_SMALL_BYTES = 64
_ASKS_PER_SECOND = 100  # ask_interval in commands.hpp
_ENTITIES = 1000  # entity_count in muster_end.cpp
_TIMEOUT_MS = 5000  # muster::ask_timeout
_SINGLE_TIMEOUT_MS = 60_000
_STATE_BYTES = 50_000
_SPARE_PORT = 9001
# In a smaller cluster, heartbeats keep a node connected to nearly all members.
_RECEIVERS = 19
_FIRST_ASKS = 5
_GOSSIP_IDLE_SECONDS = 6  # by then the connections for the gossip of a join have closed


def _one_ask_ms(sender: Program, size: int) -> float:
    reply = sender.call("asks", 1, size, _SINGLE_TIMEOUT_MS)
    if reply["failed"]:
        raise Failed(f"an ask of {size} bytes failed: {reply['first_error']}")
    return float(reply["ms"][0])


def _asks(sender: Program, seconds: float, size: int = _SMALL_BYTES) -> Run:
    reply = sender.call("asks", max(1, round(seconds * _ASKS_PER_SECOND)), size, _TIMEOUT_MS)
    return {"value": statistics.median(reply["ms"]), "max_ms": max(reply["ms"]), "asks": len(reply["ms"]),
            "failed_asks": reply["failed"], "first_error": reply["first_error"]}


def _false_alarms(*programs: Program) -> Run:
    """Also fails if one of them has ended."""
    return {"false_alarms": sum(program.call("status").get("false_alarms", 0) for program in programs)}


def _next_arrival(pair: Pair) -> Reply:
    """A rate is taken between two arrivals, so that it counts whole messages and whole stalls."""
    pair.sender.call("status")  # raises the reason if the stream has failed
    seen = pair.receiver.call("status")["bytes"]
    return pair.receiver.await_status("a message", lambda status: bool(status["bytes"] > seen))


def _mb_per_s(first: Reply, last: Reply) -> float:
    return float((last["bytes"] - first["bytes"]) / (last["last_ms"] - first["last_ms"]) / 1000)


def _warm_stream(ends: Ends, to: str, size: int) -> Pair:
    sender, receiver = pair = ends.pair()
    if ends.libraries and to == "handlers":
        receiver.call("handlers")
    if ends.libraries and to == "entities":
        receiver.call("entities", "host")
        sender.call("entities", "proxy")
        sender.call("resize", 0)  # starts the entities
    if ends.libraries and to == "topic":
        sender.call("topic", "publish")
        receiver.call("topic", "subscribe")
    ends.begin()
    sender.call("stream", to, size)
    time.sleep(ends.seconds(0.4, round_trips=30))
    return pair


def idle_asks(ends: Ends) -> Run:
    return _asks(ends.pair().sender, ends.seconds(0.3))


def stream(ends: Ends, to: str = "handler", size: int = MESSAGE_BYTES, seconds: float = 0.8) -> Run:
    pair = _warm_stream(ends, to, size)
    first = _next_arrival(pair)
    time.sleep(ends.seconds(seconds, round_trips=20))
    return {"value": _mb_per_s(first, _next_arrival(pair)), **_false_alarms(*pair)}


def asks_beside_stream(ends: Ends, to: str = "handler") -> Run:
    pair = _warm_stream(ends, to, MESSAGE_BYTES)
    first = _next_arrival(pair)
    asks = _asks(pair.sender, ends.seconds(2, round_trips=10))
    return {**asks, "stream_mb_per_s": _mb_per_s(first, _next_arrival(pair)), **_false_alarms(*pair)}


def asks_beside_upload(ends: Ends) -> Run:
    pair, upload = ends.pair(), ends.sockets(_SPARE_PORT)
    ends.begin()
    upload.sender.call("stream", "handler", MESSAGE_BYTES)
    first = _next_arrival(upload)
    asks = _asks(pair.sender, ends.seconds(20), KIB)
    return {**asks, "stream_mb_per_s": _mb_per_s(first, _next_arrival(upload)), **_false_alarms(*pair)}


def ask_after_pause(ends: Ends, size: int) -> Run:
    pair = ends.pair()
    ends.begin()
    before = [_one_ask_ms(pair.sender, size) for _ in range(4)]
    small = _asks(pair.sender, ends.seconds(5.5))
    return {"value": _one_ask_ms(pair.sender, size), "before_ms": before, "failed_asks": small["failed_asks"],
            **_false_alarms(*pair)}


def leave(ends: Ends) -> Run:
    """Only the states that arrive count for the rate."""
    sender, receiver = ends.pair()
    size = round(_STATE_BYTES * ends.time_scale)
    if not ends.libraries:
        ends.begin()
        return {"value": _ENTITIES * size / _one_ask_ms(sender, _ENTITIES * size) / 1000}

    sender.call("entities", "host")
    sender.call("resize", size)
    receiver.call("entities", "host")
    receiver.call("resize", size)  # the replies show that the two hosts know each other
    ends.begin()
    began = time.monotonic()
    sender.process.terminate()
    receiver.await_status("the shards", lambda status: bool(status["runs_all_shards"]))
    seconds = time.monotonic() - began
    kept = receiver.call("resize", size)["unchanged"]
    return {"value": kept * size / seconds / 1e6, "lost_states": _ENTITIES - kept, **_false_alarms(receiver)}


def first_ask(ends: Ends) -> Run:
    if ends.libraries:
        sender, members = ends.cluster_with_tls(_RECEIVERS)
        time.sleep(_GOSSIP_IDLE_SECONDS)
        ports = (port for port, member in members.items() if not member.is_connected_to(NEAR))
    else:
        sender = ends.sockets(_SPARE_PORT, has_tls=True).sender
        ports = (_SPARE_PORT for _ in range(_FIRST_ASKS))
    ends.begin()
    times = []
    for _, port in zip(range(_FIRST_ASKS), ports):
        sender.call("target", f"{FAR}:{port}")
        times.append(_one_ask_ms(sender, _SMALL_BYTES))
    if not times:
        raise Failed("the sender already has a connection to every member")
    return {"value": statistics.median(times), "ms": times, **_false_alarms(sender)}
