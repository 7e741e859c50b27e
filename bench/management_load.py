#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What management under load costs the membership: one node of a cluster is asked for /metrics and /cluster/members many times a second.

    bench/management_load.py --build build-release [--nodes 100] [--rate 1000] [--seconds 8] [--idle 0] [--backend auto]

All nodes are processes of this machine. Prints, without and with the load: how late the asked node's timers fire, by which heartbeats leave
(runtime.timer.lateness_ns, metrics.md; an upper bound, since /metrics has twelve buckets), its CPU time, what one request takes of it, and
how long clients wait. --idle opens so many connections that say nothing, too. Exit status 1 when a member was called unreachable meanwhile.
"""
import argparse
import json
import multiprocessing
import pathlib
import re
import resource
import socket
import sys
import time

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "src" / "tools"))
import muster_process as mp  # noqa: E402

PATHS = ("/metrics", "/cluster/members")
LATENESS = "muster_runtime_timer_lateness_seconds"


class Client:
    """One connection that stays open."""

    def __init__(self, at):
        host, port = at.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=20)
        self.unread = b""

    def get(self, path):
        self.socket.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        while (end := self.unread.find(b"\r\n\r\n")) < 0:
            self.more()
        head = self.unread[:end]
        if not head.startswith(b"HTTP/1.1 200"):
            raise OSError(head.decode())
        size = end + 4 + int(re.search(rb"(?i)content-length: (\d+)", head)[1])
        while len(self.unread) < size:
            self.more()
        body, self.unread = self.unread[end + 4:size], self.unread[size:]
        return body.decode()

    def more(self):
        part = self.socket.recv(1 << 20)
        if not part:
            raise OSError("the node closed the connection")
        self.unread += part


def ask_often(at, paths, rate, seconds, answers):
    """Requests at an even pace, however long the answers take, up to what one connection can do."""
    client, waits = Client(at), []
    begin = time.perf_counter()
    for i in range(int(rate * seconds)):
        due = begin + i / rate
        time.sleep(max(0.0, due - time.perf_counter()))
        if due > begin + seconds or time.perf_counter() > begin + seconds:
            break
        sent = time.perf_counter()
        client.get(paths[i % len(paths)])
        waits.append(time.perf_counter() - sent)
    answers.put(waits)


def cpu_seconds(pid):
    return sum(int(file.read_text().split()[0]) for file in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def buckets(text):
    return [(float(m[1].replace("+Inf", "inf")), int(m[2])) for m in re.finditer(LATENESS + r'_bucket\{le="([^"]+)"\} (\d+)', text)]


def quantile(before, after, share):
    """The upper end of the bucket that has it, in ms."""
    counts = [(le, b - a) for (le, a), (_, b) in zip(before, after)]
    return next(1000 * le for le, count in counts if count >= share * counts[-1][1])


def phase(node, at, words, loaded):
    observer = Client(at)
    before, cpu_before, begin = buckets(observer.get("/metrics")), cpu_seconds(node.process.pid), time.monotonic()
    waits = []
    if loaded:
        answers = multiprocessing.Queue()
        clients = [multiprocessing.Process(target=ask_often, args=(at, words.path or PATHS, words.rate / words.clients, words.seconds, answers))
                   for _ in range(words.clients)]
        for client in clients:
            client.start()
        for _ in clients:
            waits += answers.get()
        for client in clients:
            client.join()
    else:
        time.sleep(words.seconds)
    took = time.monotonic() - begin
    cpu = cpu_seconds(node.process.pid) - cpu_before
    after = buckets(observer.get("/metrics"))
    waits.sort()
    return {"requests_per_s": round(len(waits) / took), "cpu_share": round(cpu / took, 3), "cpu_s": cpu, "requests": len(waits),
            "timers": after[-1][1] - before[-1][1], "timer_late_p99_ms": round(quantile(before, after, 0.99), 3),
            "timer_late_max_ms": round(quantile(before, after, 1), 3),
            "answer_p50_ms": round(1000 * waits[len(waits) // 2], 2) if waits else None,
            "answer_p99_ms": round(1000 * waits[len(waits) * 99 // 100], 2) if waits else None}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="a build directory with src/tools/muster-node")
    parser.add_argument("--nodes", type=int, default=100)
    parser.add_argument("--rate", type=float, default=1000, help="requests a second, of all clients")
    parser.add_argument("--clients", type=int, default=4)
    parser.add_argument("--seconds", type=float, default=8, help="without load, and as long with it")
    parser.add_argument("--path", action="append", help="only this one; repeatable")
    parser.add_argument("--idle", type=int, default=0, help="connections that say nothing")
    parser.add_argument("--backend", default="auto")
    words = parser.parse_args()
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    mp.clean_up_on_exit()
    addresses = [f"127.0.0.1:{port}" for port in mp.free_ports(words.nodes)]
    seeds = [part for address in addresses[:2] for part in ("--seed", address)]
    command = [str(words.build / "src" / "tools" / "muster-node"), "--backend", words.backend, "--status-interval", "0", *seeds,
               "--bootstrap-expect", str(words.nodes)]
    nodes = [mp.Node([*command, "--listen", a, "--management-listen", "off" if i else "127.0.0.1:0"], name=a)
             for i, a in enumerate(addresses)]
    first = nodes[0]
    first.wait_status("everybody is Up", mp.everybody_up(addresses), timeout=120)
    at = first.wait_event("listening")["management"]
    time.sleep(2)
    mark = first.mark()
    told = {"nodes": words.nodes, "without": phase(first, at, words, False)}
    idle = [Client(at) for _ in range(words.idle)]
    told["with"] = phase(first, at, words, True)
    told["idle_connections"] = len(idle)
    if told["with"]["requests"]:
        rest = told["without"]["cpu_s"]
        told["cpu_ms_per_request"] = round(1000 * (told["with"]["cpu_s"] - rest) / told["with"]["requests"], 3)
    unreachable = first.find(lambda line: line["event"] == "UnreachableMember", mark)
    told["unreachable_meanwhile"] = unreachable is not None
    print(json.dumps(told, indent=1))
    return 1 if unreachable else 0


if __name__ == "__main__":
    sys.exit(main())
