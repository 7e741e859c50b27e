# SPDX-License-Identifier: Apache-2.0
"""muster-node of this build beside that of the previous release."""

import itertools
import json
import re
import signal
import urllib.request

import released
from actor_cluster import own_environment
from catalog import scenario
from deployment import DeployedNode
from load_node import wait_until

EXIT_INCOMPATIBLE = 6


def start(c, host, is_released, *flags, management="off"):
    """Host 0 is the seed."""
    program = released.node_command(c.options) if is_released else [c.options.node, *c.io_loop_flags()]
    name, address = f"node{len(c.nodes)}", c.addresses[host]
    command = [*own_environment(), *program, "--listen", address, "--seed", c.addresses[0],
               "--backend", c.options.backend, "--management-listen", management, "--log-level", "info", *flags]
    c.nodes.append(DeployedNode(command, name, c.log_dir / f"{name}.log", address))
    c.nodes[-1].wait_event("listening")
    return c.nodes[-1]


def electorate_of(node):
    return re.findall(r"cluster\.sbr\.electorate.*(in force|suspended)", node.log_path.read_text())[-1:]


@scenario("plain", tls=False)
def both_releases_share_an_electorate_and_exchange_tells(c):
    # A node without memory for interned texts offers fewer features in its handshake.
    for is_seed_released, flags in itertools.product((True, False), ((), ("--interned-bytes-max", "0"))):
        c.make_hosts(3)
        nodes = [start(c, host, is_released, *flags)
                 for host, is_released in enumerate((is_seed_released, True, False))]
        c.agree(nodes)
        for sender, receiver in itertools.permutations(nodes, 2):
            sender.send(f"tell {receiver.address} /user/a {sender.address}")
            receiver.wait_for(f"a tell of {sender.name}",
                              lambda line: line["event"] == "received" and line["text"] == sender.address)
        wait_until("the electorate is in force", lambda: all(electorate_of(node) == ["in force"] for node in nodes))
        for node in nodes:
            node.close()


@scenario("plain", tls=False)
def a_leader_of_either_release_removes_a_frozen_node_of_the_other_early(c):
    for is_leader_released in True, False:
        c.make_hosts(3)
        leader, *others = [start(c, host, (host == 0) == is_leader_released) for host in range(3)]
        c.agree([leader, *others])
        others[1].signal(signal.SIGSTOP)
        c.agree([leader, others[0]])
        wait_until("the leader's log names an early decision", lambda: "trigger=early" in leader.log_path.read_text())
        for node in leader, *others:
            node.close()


@scenario("plain", tls=False)
def a_released_cluster_without_a_resolver_refuses_a_default_node(c):
    c.make_hosts(2)
    seed = start(c, 0, True, "--strategy", "off")
    c.agree([seed])
    refused = start(c, 1, False)
    assert refused.wait_exit() == EXIT_INCOMPATIBLE, f"exit code {refused.process.returncode}"
    assert refused.has_logged("cluster.join.incompatible_configuration"), "the log does not give the reason"
    assert not seed.find(lambda line: line.get("address") == refused.address), f"{seed.name} has admitted it"


@scenario("plain", tls=False)
def a_released_cluster_without_a_resolver_admits_a_node_with_strategy_off(c):
    c.make_hosts(2)
    c.agree([start(c, host, host == 0, "--strategy", "off") for host in range(2)])


def metadata_at(node):
    with urllib.request.urlopen(node.events("listening")[-1]["management_url"].rstrip("/") + "/cluster/metadata",
                                timeout=10) as reply:
        return sorted(member["metadata"].get("start", "") for member in json.load(reply)["members"])


@scenario("plain", tls=False)
def metadata_reaches_both_releases_during_an_upgrade_and_a_rollback(c):
    c.make_hosts(3)
    nodes, values = {}, {}
    steps = [(0, True), (1, True), (2, True), (1, False), (2, False), (1, True), (2, True)]
    for number, (host, is_released) in enumerate(steps):
        if host in nodes:
            nodes[host].signal(signal.SIGTERM)
            assert nodes[host].wait_exit() == 0, f"{nodes[host].name} has not left gracefully"
        values[host] = str(number)
        nodes[host] = start(c, host, is_released, "--metadata", f"start={number}", management="127.0.0.1:0")
        c.agree(list(nodes.values()))
        wait_until("every node has the metadata of all",
                   lambda: all(metadata_at(node) == sorted(values.values()) for node in nodes.values()))
