# SPDX-License-Identifier: Apache-2.0
"""An isolated network of namespaces, and the faults that tests inject into it."""

import itertools
import os
import subprocess

from machine import Cause, NotRun


def run_quietly(*command):
    try:
        return subprocess.run(command, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return subprocess.CompletedProcess(command, 127, "", f"{command[0]} is not installed")


class Network:
    """Hosts, each in its own network namespace, joined by a bridge in one more. The outside sees none of them."""

    def __init__(self, count):
        self.tag = f"mu{os.getpid() % 100000}"
        self.switch = f"{self.tag}sw"
        self.hosts = []
        self.throttled = set()
        self.handles = itertools.count(1)
        if os.geteuid() != 0:
            raise NotRun(Cause.NETNS, "network namespaces need root")
        made = run_quietly("ip", "netns", "add", self.switch)
        if made.returncode != 0:
            raise NotRun(Cause.NETNS, made.stderr or "ip netns add failed")
        try:
            self.ip(self.switch, "ip", "link", "add", "br0", "type", "bridge")
            self.ip(self.switch, "ip", "link", "set", "br0", "up")
            for i in range(count):
                self.add_host(i)
            probe = run_quietly(*self.prefix(0), "iptables", "-w", "-A", "INPUT", "-s", "10.99.0.99", "-j", "DROP")
            if probe.returncode != 0:
                raise NotRun(Cause.IPTABLES, probe.stderr)
        except NotRun:
            self.close()
            raise
        except AssertionError as error:
            self.close()
            raise NotRun(Cause.NETNS, f"no veth or bridge device: {error}") from error

    def ip(self, namespace, *command):
        done = run_quietly("ip", "netns", "exec", namespace, *command)
        assert done.returncode == 0, f"{' '.join(command)}: {done.stderr.strip()}"

    def add_host(self, i):
        name, port = f"{self.tag}h{i}", f"p{i}"
        assert run_quietly("ip", "netns", "add", name).returncode == 0
        self.hosts.append(name)
        self.ip(self.switch, "ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", name)
        self.ip(self.switch, "ip", "link", "set", port, "master", "br0", "up")
        self.ip(name, "ip", "addr", "add", f"{self.address(i)}/24", "dev", "eth0")
        # Without segmentation offload, queues and filters see packets of the size that a wire carries.
        self.ip(name, "ip", "link", "set", "eth0", "gso_max_segs", "1", "up")
        self.ip(name, "ip", "link", "set", "lo", "up")

    @staticmethod
    def address(i):
        return f"10.99.0.{i + 1}"

    def prefix(self, i):
        return ("ip", "netns", "exec", self.hosts[i])

    def cut(self, left, right):
        """Cuts the two sides off from each other, in both directions."""
        for i in (*left, *right):
            for j in right if i in left else left:
                self.ip(self.hosts[i], "iptables", "-w", "-A", "INPUT", "-s", self.address(j), "-j", "DROP")

    def prepare_cuts(self, *cuts):
        """Returns a function that replaces all packet filters by these (left, right) cuts, within milliseconds."""
        links = {link for left, right in cuts for i in left for j in right for link in ((i, j), (j, i))}
        loaders = [subprocess.Popen([*self.prefix(i), "iptables-restore", "-w"], stdin=subprocess.PIPE, text=True)
                   for i in range(len(self.hosts))]

        def apply():
            for i, loader in enumerate(loaders):
                rules = [f"-A INPUT -s {self.address(j)} -j DROP" for to, j in sorted(links) if to == i]
                loader.stdin.write("\n".join(["*filter", *rules, "COMMIT", ""]))
                loader.stdin.close()
            assert not any([loader.wait() for loader in loaders]), "iptables-restore failed"

        return apply

    def lose_packets(self, i, percent):
        """Drops this share of the packets to host i, at random."""
        self.ip(self.hosts[i], "iptables", "-w", "-A", "INPUT", "-i", "eth0", "-m", "statistic", "--mode", "random",
                "--probability", str(percent / 100), "-j", "DROP")

    def drop_large_packets(self, i, bytes_max):
        """An MTU black hole: larger packets to host i vanish, and no ICMP message tells the sender."""
        self.ip(self.hosts[i], "iptables", "-w", "-A", "INPUT", "-m", "length", "--length", f"{bytes_max + 1}:",
                "-j", "DROP")

    def link_ends(self, i):
        return (self.hosts[i], "eth0"), (self.switch, f"p{i}")

    def throttle(self, i, kbit, queue_ms=50):
        """Limits both directions of host i's link. Packets queued under an earlier limit are dropped."""
        for namespace, device in self.link_ends(i):
            # A new handle replaces the queue. Changing its rate would keep a backlog far longer than queue_ms.
            self.ip(namespace, "tc", "qdisc", "replace", "dev", device, "root", "handle", f"{next(self.handles):x}:",
                    "tbf", "rate", f"{kbit}kbit", "burst", "16kb", "latency", f"{queue_ms}ms")
        self.throttled.add(i)

    def heal(self):
        """Removes every cut, packet loss, black hole and bandwidth limit."""
        for host in self.hosts:
            self.ip(host, "iptables", "-w", "-F", "INPUT")
        while self.throttled:
            for namespace, device in self.link_ends(self.throttled.pop()):
                self.ip(namespace, "tc", "qdisc", "del", "dev", device, "root")

    def close(self):
        for name in (*self.hosts, self.switch):
            run_quietly("ip", "netns", "del", name)
