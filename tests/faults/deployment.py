# SPDX-License-Identifier: Apache-2.0
"""muster-node processes as an operator deploys them: one per host, all with the same seeds and flags."""

import secrets
import time

import muster_process as mp
from load_node import wait_until
from network import Network

PORT = 2551
STABLE_AFTER = 20  # the default, in seconds
# Runs a command with its own /etc/hosts, which is the first argument.
WITH_HOSTS_FILE = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"')


class DeployedNode(mp.Node):
    def __init__(self, command, name, log_path, address):
        super().__init__(command, name, log_path)
        self.log_path = log_path
        self.address = address

    def runs(self):
        return self.process.poll() is None

    def query(self, what):
        mark = self.mark()
        self.send(what)
        return self.wait_event(what, timeout=10, since=mark)

    def view(self):
        """The current status, or None between two incarnations."""
        mark = self.mark()
        self.send("status")
        ends = "status", "stopped", "error", "listening"
        answer = self.wait_for("a status", lambda line: line["event"] in ends, timeout=10, since=mark)
        return answer if answer["event"] == "status" else None

    def downings(self):
        return sum(line["reason"] == "downed" for line in self.events("stopped"))

    def events(self, event, since=0.0):
        """The lines of this event that were received from the monotonic time `since` on."""
        return [line for line in list(self.lines) if line["event"] == event and line["received_at"] >= since]

    def has_logged(self, code):
        return f" {code} " in self.log_path.read_text(errors="replace")


class Deployment:
    """Node i runs on host i unless it was moved. Node 0 is the first seed and the leader.

    The nodes have the defaults, so a downed one starts again in its process. As in the README, all of them are seeds
    and bootstrap together, unless `seeds` and `bootstrap_expect` give other numbers.
    """

    def __init__(self, c, count, *flags, seeds=None, bootstrap_expect=None, dns=False):
        self.c = c
        self.all = range(count)
        self.network = c.network = Network(2 * count if dns else count)  # with DNS, each node has a spare host
        self.hosts_file = c.log_dir / "hosts" if dns else None
        self.host_of = list(self.all)
        self.names = [f"muster-{i}.test" if dns else Network.address(i) for i in self.all]
        self.nodes = {}  # the latest process of each node
        self.flags = ["--backend", c.options.backend, "--same-host", "off", "--management-listen", "off",
                      "--status-interval", "0", "--log-level", "info", *flags, *c.io_loop_flags(),
                      "--bootstrap-expect", str(count if bootstrap_expect is None else bootstrap_expect)]
        for name in self.names[:seeds]:
            self.flags += ["--seed", f"{name}:{PORT}"]
        if c.tls:
            secret = c.log_dir / "secret"
            secret.touch(0o600)
            secret.write_text(f"1 {secrets.token_hex(32)}")
            self.flags += ["--tls-secret", str(secret)]
        else:
            self.flags.append("--insecure")
        if dns:
            self.hosts_file.touch()
            self.update_dns()

    def update_dns(self):
        """Points each name at the node's current host. Overwrites in place, so no lookup finds an empty file."""
        with self.hosts_file.open("r+") as file:
            file.writelines(f"{Network.address(host):15} {name}\n" for host, name in zip(self.host_of, self.names))

    def move(self, i):
        """Gives the node's next process another IP address."""
        self.host_of[i] = (self.host_of[i] + len(self.all)) % (2 * len(self.all))

    def start(self, i):
        host = self.host_of[i]
        command = [*self.network.prefix(host), *((*WITH_HOSTS_FILE, self.hosts_file) if self.hosts_file else ()),
                   self.c.options.node, "--listen", f"{Network.address(host)}:{PORT}", "--advertise", self.names[i],
                   *self.flags]
        name = f"node{i}-{len(self.c.nodes)}"
        node = self.nodes[i] = DeployedNode(command, name, self.c.log_dir / f"{name}.log", f"{self.names[i]}:{PORT}")
        self.c.nodes.append(node)
        node.wait_event("listening")
        return node

    def form(self):
        for i in self.all:
            self.start(i)
        self.wait_for_cluster_of(self.all)
        return self

    def terminate(self, i):
        self.nodes[i].process.terminate()
        assert self.nodes[i].wait_exit(60) == 0, f"node {i} did not leave gracefully"

    def never_downed(self):
        return [i for i, node in self.nodes.items() if not node.downings()]

    def members_seen_by(self, i):
        view = self.nodes[i].view()
        return {member["address"] for member in view["members"]} if view else set()

    def is_cluster(self, members):
        """Whether these nodes see exactly each other, Up and reachable."""
        agrees = mp.everybody_up([self.nodes[i].address for i in members])
        return all((view := self.nodes[i].view()) and agrees(view) for i in members)

    def wait_for_cluster_of(self, members, timeout=60):
        wait_until(f"nodes {list(members)} are one cluster", lambda: self.is_cluster(members), timeout, interval=0.2)

    def is_one_side(self, survivors):
        """Whether these nodes see each other Up and reachable, and none of the downed incarnations.

        A node that has started again may have joined them, but no other cluster.
        """
        first = {self.nodes[i].events("listening")[0]["uid"]: i for i in self.all}

        def agrees(i):
            view = self.nodes[i].view()
            seen = {first[member["uid"]]: (member["status"], member["reachability"])
                    for member in (view["members"] if view else ()) if member["uid"] in first}
            if i in survivors:
                return seen == dict.fromkeys(survivors, ("Up", "Reachable"))
            return not view or not view["joined"] or seen.keys() == set(survivors)

        return all(map(agrees, self.all))

    def wait_for_survivors(self):
        """Waits until some nodes were downed and the rest, if any, are one cluster. Returns the rest."""
        def is_resolved():
            survivors = self.c.facts["survivors"] = self.never_downed()
            return len(survivors) < len(self.all) and self.is_one_side(survivors)

        wait_until("at most one cluster runs", is_resolved, timeout=4 * STABLE_AFTER + 60, interval=0.2)
        for node in self.nodes.values():
            assert node.runs(), f"{node.name} has exited with code {node.process.returncode}"
        return self.c.facts["survivors"]

    def keep_everybody(self, seconds):
        """Lets this much time pass. Fails as soon as a node is downed or ends."""
        end = time.monotonic() + seconds
        while True:
            for node in self.nodes.values():
                assert not node.events("MemberDowned"), f"{node.name} reports {node.events('MemberDowned')[0]}"
                assert node.runs(), f"{node.name} has exited with code {node.process.returncode}"
            if (left := end - time.monotonic()) <= 0:
                return
            time.sleep(min(left, 0.2))
