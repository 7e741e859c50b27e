# SPDX-License-Identifier: Apache-2.0
"""The nodes, network and streams of one run of a scenario."""

import contextlib
import itertools
import json
import time

import checker
import muster_process as mp
import security
from load_node import LoadNode, Stream, require
from network import Network

UNCONFIRMED = "transport.tells.dropped.unconfirmed"
IO_LOOP_DROPS = "transport.io_loops.commands.dropped"  # only a node with I/O loops has it


class Cluster:
    def __init__(self, options, log_dir, tls, workers=0):
        self.options = options
        self.log_dir = log_dir
        self.tls = tls
        self.workers = workers
        self.same_host = False  # True lets the nodes use Unix sockets, which faults of TCP do not reach
        self.settings = {}  # further ones for each muster-load
        self.network = None
        self.pki = None
        self.addresses = []  # by host number
        self.nodes = []  # every process that was started
        self.streams = []
        self.facts = {}  # printed with the result
        self.cleanup = contextlib.ExitStack()  # closed after the nodes

    def pick(self, short, long):
        return long if self.options.long else short

    def io_loop_flags(self):
        """For a program of this build. The nodes of a release keep their one loop."""
        return ["--io-loops", str(self.options.io_loops)] if self.options.io_loops else []

    def live(self):
        return [node for node in self.nodes if not node.ended]

    def make_hosts(self, count, namespaces=False):
        """Chooses the addresses, in ascending order: loopback ports, or hosts of `self.network`."""
        if namespaces:
            self.network = Network(count)
            self.addresses = [f"{self.network.address(i)}:2551" for i in range(count)]
        else:
            self.addresses = [f"127.0.0.1:{port}" for port in sorted(mp.free_ports(count))]
        if self.tls:
            self.pki = str(security.make_pki(self, hosts={address.split(":")[0] for address in self.addresses}))

    def start(self, host, program=None, seeds=None, **overrides):
        """Starts a node. By default it joins the live nodes, and bootstraps if there are none."""
        address = self.addresses[host]
        settings = {"backend": self.options.backend, "listen": address, "same_host": self.same_host, "pki": self.pki,
                    "seeds": seeds or [node.address for node in self.live()] or [address], "workers": self.workers,
                    **self.settings, **overrides}
        is_released = program not in (None, self.options.load)
        has_io_loops = self.options.io_loops and not is_released
        if has_io_loops:
            settings["io_loops"] = self.options.io_loops
        prefix = self.network.prefix(host) if self.network else ()
        name = f"node{len(self.nodes)}"
        node = LoadNode([*prefix, program or self.options.load, json.dumps(settings)], name,
                        self.log_dir / f"{name}.log", host, address)
        self.nodes.append(node)
        node.status()  # it listens
        assert not has_io_loops or IO_LOOP_DROPS in node.query("metrics"), f"{name} has no I/O loops"
        node.idle_memory_mib = node.peak_memory_mib()
        return node

    def form(self, count, namespaces=False, spare_hosts=0, programs=()):
        """Returns the nodes of a converged cluster. The first ones run `programs`. Alarms count from here on."""
        self.make_hosts(count + spare_hosts, namespaces)
        for host, program in itertools.zip_longest(range(count), programs):
            self.start(host, program)
            self.agree()
        for node in self.nodes:
            node.alarms_since = node.mark()
        return self.live()

    def agree(self, nodes=None, timeout=60):
        """Waits until exactly these nodes, by default the live ones, see each other Up and reachable."""
        nodes = nodes or self.live()
        for node in nodes:
            node.wait_status("all members are Up", mp.everybody_up([n.address for n in nodes]), timeout)

    def stream(self, sender, receiver, **shape):
        self.streams.append(Stream(len(self.streams) + 1, sender, receiver, **shape))
        return self.streams[-1]

    def all_to_all(self, **shape):
        """Starts a stream for each ordered pair of live nodes that has none, and returns the new streams."""
        linked = {(stream.sender, stream.receiver) for stream in self.streams}
        return [self.stream(*pair, **shape) for pair in itertools.permutations(self.live(), 2) if pair not in linked]

    def tolerate_alarms(self, seconds):
        """Lets the load and the faults act for this long. Alarms count again afterwards."""
        time.sleep(seconds)
        for node in self.live():
            node.alarms_since = node.mark()

    def check_no_alarm(self, failed=()):
        for node in self.nodes:
            require(node.name, checker.no_false_alarm(node.lines[node.alarms_since:], [n.address for n in failed]))
            assert node.ended or node.process.poll() is None, f"{node.name} has exited"

    def stay_healthy(self, seconds):
        """Lets the load and the faults act for this long. Fails at the first alarm."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            time.sleep(0.1)
            self.check_no_alarm()

    def check_exactly_once(self, streams=None):
        """Stops and drains the streams. Every queued tell must have arrived, once and in order."""
        streams = streams or self.streams
        for stream in streams:
            stream.stop()
        for node in self.live():
            node.call("cost", us=0)
        for stream in streams:
            stream.drain()
            stream.check(checker.exactly_once)
        self.facts["tells"] = sum(stream.delivered() for stream in streams)

    def check_unharmed(self):
        """No tell was lost or reported as unconfirmed, there was no alarm, and all live nodes are members."""
        self.check_exactly_once()
        self.check_no_alarm()
        self.agree()
        for node in self.nodes:
            assert node.metric(UNCONFIRMED) == 0, f"{node.name} reports {node.metric(UNCONFIRMED)} unconfirmed tells"

    def check_memory(self, growth_max_mib):
        growth = {node.name: node.peak_memory_mib() - node.idle_memory_mib for node in self.live()}
        self.facts["memory_growth_mib"] = max(growth.values())
        assert max(growth.values()) <= growth_max_mib, f"peak memory grew by more than {growth_max_mib} MiB: {growth}"

    def describe(self):
        """The end of each node's log and its transport metrics, for the report of a failure."""
        for node in self.nodes:
            yield f"--- {node.name} {node.address}, exit code {node.process.poll()}"
            yield from (self.log_dir / f"{node.name}.log").read_text(errors="replace").splitlines()[-15:]
            try:
                metrics = node.query("metrics")
            except mp.Timeout as error:
                yield str(error)
            else:
                yield " ".join(f"{name.removeprefix('transport.')}={value}" for name, value in metrics.items()
                               if value and name.startswith("transport."))

    def close(self):
        for node in self.nodes:
            node.close()
        self.cleanup.close()
        if self.network:
            self.network.close()
