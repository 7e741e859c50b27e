# SPDX-License-Identifier: Apache-2.0
"""One muster-load process, and a stream of tells between two of them."""

import json
import pathlib
import re
import time

import checker
import muster_process as mp


def wait_until(what, condition, timeout=30.0, interval=0.05):
    """Polls `condition`, and returns its first true value."""
    deadline = time.monotonic() + timeout
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise mp.Timeout(f"not within {timeout:.0f} s: {what}")
        time.sleep(interval)
    return value


def require(subject, violations):
    assert not violations, f"{subject}: {'; '.join(violations)}"


class LoadNode(mp.Node):
    def __init__(self, command, name, log_path, host, address):
        super().__init__(command, name, log_path)
        self.host = host
        self.address = address
        self.ended = False  # by the scenario, on purpose
        self.alarms_since = 0
        self.idle_memory_mib = 0

    def call(self, command, wait=30, **arguments):
        mark = self.mark()
        self.send(f"{command} {json.dumps(arguments)}")
        answer = self.wait_event(command, timeout=wait, since=mark)
        assert "error" not in answer, f"{self.name}: {command}: {answer['error']}"
        return answer

    def query(self, what):
        """The current "report" or "metrics", or the final ones of a node that has ended."""
        return self.wait_event("stopped")[what] if self.ended else self.call(what)

    def metric(self, name):
        metrics = self.query("metrics")
        assert name in metrics, f"{self.name} has no metric {name}"
        return metrics[name]

    def peak_memory_mib(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s*(\d+) kB", status)[1]) // 1024

    def reset(self, bytes_min=0):
        """Waits for a TCP connection that has carried `bytes_min`, and resets all such connections."""
        wait_until(f"{self.name} has a connection that carried {bytes_min} bytes",
                   lambda: self.call("reset", bytes_min=bytes_min)["connections"], interval=0.005)

    def ask(self, to, count, reply_bytes, timeout):
        """Starts `count` asks. Returns a function that waits for them and requires a reply to each."""
        mark = self.mark()
        self.call("ask", to=to.address, count=count, reply_bytes=reply_bytes, timeout_ms=timeout * 1000)

        def check():
            outcomes = self.wait_event("replies", timeout=timeout + 30, since=mark)["outcomes"]
            require(f"{self.name} asks {to.name}", checker.all_replied(outcomes, count, reply_bytes))

        return check

    def leave(self):
        self._end("leave", "leaving")

    def kill(self):
        self._end("kill", "killed")

    def _end(self, command, expected):
        self.send(command)
        reason = self.wait_event("stopped", timeout=60)["reason"]
        self.ended = True
        assert reason == expected, f"{self.name} stopped with reason '{reason}'"
        self.wait_exit()


class Stream:
    """Numbered tells to a recipient of load/recipients.hpp. Without `per_second` it is a flood that obeys Full."""

    def __init__(self, number, sender, receiver, recipient="sink", sizes=(64,), per_second=0):
        self.number = number
        self.sender = sender
        self.receiver = receiver
        sender.call("stream", id=number, to=receiver.address, path=f"/user/{recipient}", sizes=sizes,
                    per_second=per_second)

    def __str__(self):
        return f"stream {self.number} from {self.sender.name} to {self.receiver.name}"

    def sent(self):
        return self.sender.query("report")["sent"][str(self.number)]

    def received(self):
        return self.receiver.query("report")["received"].get(str(self.number), checker.NOTHING_RECEIVED)

    def delivered(self):
        return self.received()["count"]

    def wait_delivered(self, more=1):
        goal = self.delivered() + more
        wait_until(f"{self} delivers {more} more tells", lambda: self.delivered() >= goal)

    def wait_full(self):
        before = self.sent()["full"]
        wait_until(f"{self} is answered Full", lambda: self.sent()["full"] > before)

    def stop(self):
        if not self.sender.ended:
            self.sender.call("stop", id=self.number)

    def drain(self, silence_max=30):
        """Waits for the last tell of a stopped stream, as long as tells keep arriving. The checker reports a loss."""
        queued = self.sent()["queued"]
        count, progress_at = 0, time.monotonic()
        while time.monotonic() - progress_at < silence_max:
            received = self.received()
            if received["count"] >= queued or any(end >= queued for _, end in received["ranges"]):
                return
            if received["count"] > count:
                count, progress_at = received["count"], time.monotonic()
            time.sleep(0.05)

    def check(self, rule, *arguments):
        require(self, rule(self.sent(), self.received(), *arguments))
