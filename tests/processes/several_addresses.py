# SPDX-License-Identifier: Apache-2.0
"""Nodes that listen on 0.0.0.0, on machines with further addresses or with a network that comes late."""

import contextlib
import pathlib
import re
import subprocess
import time

import management
from containers import EVERY_ADDRESS, PORT, change_address, refusal_of, run_on
from machine import Cause, NotRun
from network import Network

ADDRESSES = [f"{Network.address(i)}:{PORT}" for i in range(3)]


def add_interface(network, i, name, address):
    network.ip(network.hosts[i], "ip", "link", "add", name, "up", "type", "veth", "peer", "name", f"{name}p")
    network.ip(network.hosts[i], "ip", "link", "set", f"{name}p", "up")
    change_address(network, i, "add", address, name)


def start(c, network, i, seeds, *flags):
    c.nodes[ADDRESSES[i]] = c.start(EVERY_ADDRESS, seeds, *flags, prefix=network.prefix(i))
    del c.nodes[EVERY_ADDRESS]
    return c.nodes[ADDRESSES[i]]


def first_address(c, network, *flags, listen=EVERY_ADDRESS, prefix=()):
    with contextlib.closing(c.start(listen, [], *flags, prefix=(*network.prefix(0), *prefix))) as node:
        return node.wait_event("listening")["address"]


def a_node_advertises_the_address_that_leads_to_its_peers(c):
    with contextlib.closing(Network(1)) as network:
        add_interface(network, 0, "vpn", "10.98.0.1/24")
        listed = pathlib.Path(c.log_dir, "nodes")
        listed.write_text("10.98.0.7:2551\n")
        assert first_address(c, network, "--seed=10.99.0.7,192.0.2.1", "--no-bootstrap") == f"10.99.0.1:{PORT}"
        assert first_address(c, network, f"--discovery=file:{listed}", "--no-bootstrap") == f"10.98.0.1:{PORT}"

        for seeds in (["--seed=10.99.0.7,10.98.0.7", "--no-bootstrap"], ["--seed=127.0.0.1:2552"]):
            assert ": 10.98.0.1, 10.99.0.1;" in refusal_of(c, network, EVERY_ADDRESS, *seeds)
        # A process that rejoins would correct its choice later.
        refused = run_on(c, network, "--listen", EVERY_ADDRESS, "--seed=192.0.2.1", "--rejoin=false")
        assert refused.returncode == 3 and "no route to another node" in refused.stderr, refused


def a_node_advertises_its_only_address_that_is_listed_beside_another_machine(c):
    with contextlib.closing(Network(1)) as network:
        change_address(network, 0, "add", "10.99.0.101/24")
        change_address(network, 0, "add", "10.97.0.1/32", "lo")

        def choice(seeds, *flags):
            return first_address(c, network, f"--seed={seeds}", "--no-bootstrap", *flags).removesuffix(f":{PORT}")

        for binds_to_any in (0, 1):
            network.ip(network.hosts[0], "sh", "-c", f"echo {binds_to_any} >/proc/sys/net/ipv4/ip_nonlocal_bind")
            assert choice("10.99.0.101,10.99.0.7") == "10.99.0.101"
            assert choice("10.97.0.1,192.0.2.1") == "10.97.0.1"
        assert choice("10.99.0.101,10.99.0.7", "--advertise=10.99.0.1") == "10.99.0.1"
        assert choice("10.97.0.1,10.99.0.101,10.99.0.7") == "10.99.0.1", "the route decides between two listed ones"
        change_address(network, 0, "del", "10.99.0.101/24")
        assert choice("10.97.0.1") == "10.99.0.1", "a single seed may be a virtual address"

        pathlib.Path(c.log_dir, "hosts").write_text("10.97.0.1 own.test\n10.99.0.7 peer.test\n")
        with_names = ("sh", "-ec", 'mount --bind "$0/hosts" /etc/hosts; exec "$@"', str(c.log_dir))
        flags = ("--seed=own.test,peer.test", "--no-bootstrap")
        assert first_address(c, network, *flags, prefix=with_names) == f"10.97.0.1:{PORT}"


def a_node_refuses_to_listen_only_in_a_family_that_its_seeds_do_not_use(c):
    with contextlib.closing(Network(1)) as network:
        listen, seeds = f"[::]:{PORT}", ("--seed=10.99.0.1,10.99.0.7", "--bootstrap-expect=2")
        assert "listen on 0.0.0.0" in refusal_of(c, network, listen, *seeds)
        try:
            change_address(network, 0, "add", "fd00::1/64")
        except AssertionError as error:
            raise NotRun(Cause.IPV6, error) from error
        assert "listen on 0.0.0.0" in refusal_of(c, network, listen, *seeds)
        assert "listen on 0.0.0.0" in refusal_of(c, network, listen, *seeds, "--advertise=10.99.0.1")
        assert "listen on [::]" in refusal_of(c, network, EVERY_ADDRESS, "--seed=[fd00::7]:2551", "--no-bootstrap")
        assert first_address(c, network, *seeds, "--advertise=[fd00::1]", listen=listen) == f"[fd00::1]:{PORT}"


def a_first_pod_that_needs_other_nodes_names_the_policy_of_a_statefulset(c):
    in_pod = ("env", "KUBERNETES_SERVICE_HOST=10.99.0.254")
    with contextlib.closing(Network(1)) as network:
        for flags in (["--seed=10.99.0.1,10.99.0.7", "--bootstrap-expect=2"],
                      ["--seed=10.99.0.1", "--bootstrap-expect=1", "--min-members=2"]):
            with contextlib.closing(c.start(EVERY_ADDRESS, [], *flags, "--seed-timeout=200ms",
                                            prefix=(*network.prefix(0), *in_pod))):
                management.wait_until("the policy is named", lambda: re.search(
                    "node.pod.alone .*podManagementPolicy: Parallel", c.log_of(EVERY_ADDRESS)))


def a_name_with_all_addresses_of_the_machine_does_not_decide_among_them(c):
    with contextlib.closing(Network(1)) as network:
        add_interface(network, 0, "bridge0", "172.17.0.1/16")
        pathlib.Path(c.log_dir, "hosts").write_text("172.17.0.1 own.test\n10.99.0.1 own.test\n10.99.0.7 peer.test\n")
        pathlib.Path(c.log_dir, "host.conf").write_text("multi on\n")
        # `ip netns exec` has given the command its own mounts.
        script = 'mount --bind "$0/hosts" /etc/hosts; export RESOLV_HOST_CONF="$0/host.conf"; exec "$@"'
        with_names = ("sh", "-ec", script, str(c.log_dir))
        flags = ("--seed=own.test,peer.test", "--bootstrap-expect=2")
        assert first_address(c, network, *flags, prefix=with_names) == ADDRESSES[0]


def a_node_advertises_no_temporary_ipv6_address(c):
    with contextlib.closing(Network(1)) as network:
        try:
            network.ip(network.hosts[0], "sh", "-ec",
                       "cd /proc/sys/net/ipv6/conf/eth0; echo 2 >use_tempaddr; echo 0 >accept_dad")
            network.ip(network.hosts[0], "ip", "addr", "add", "fd00::1/64", "dev", "eth0", "nodad", "mngtmpaddr")
        except AssertionError as error:
            raise NotRun(Cause.IPV6, error) from error
        route = [*network.prefix(0), "ip", "route", "get", "fd00::7"]
        management.wait_until("the kernel prefers a temporary address",
                              lambda: "src fd00::1 " not in subprocess.check_output(route, text=True))
        assert first_address(c, network, "--seed=[fd00::7]:2551", listen=f"[::]:{PORT}") == f"[fd00::1]:{PORT}"


def the_settings_are_valid_without_a_route_or_a_name_server(c):
    with contextlib.closing(Network(1)) as network:
        checked = run_on(c, network, "--listen", EVERY_ADDRESS, "--seed=192.0.2.1", "--check-config")
        assert checked.returncode == 0 and "no route to another node" in checked.stderr, checked
        checked = run_on(c, network, "--listen", EVERY_ADDRESS, "--seed=10.99.0.7", "--check-config")
        assert checked.returncode == 0 and "route" not in checked.stderr, checked

        add_interface(network, 0, "vpn", "10.98.0.1/24")
        silent_server = ["--discovery=dns:nodes", "--discovery-dns-server=10.99.0.7:53", "--no-bootstrap"]
        checked = run_on(c, network, "--listen", EVERY_ADDRESS, *silent_server, "--check-config")
        assert checked.returncode == 0 and "no route to another node" in checked.stderr, checked


def nodes_that_start_before_dhcp_join_once_it_has_replied(c):
    c.expects_restarts = True
    with contextlib.closing(Network(3)) as network:
        listed = pathlib.Path(c.log_dir, "nodes")
        listed.write_text("\n".join(ADDRESSES))
        for i in (1, 2):
            change_address(network, i, "del", f"{Network.address(i)}/24")
            add_interface(network, i, "vpn", f"10.98.0.{i}/24")
        add_interface(network, 2, "bridge0", "172.17.0.1/16")
        start(c, network, 0, []).wait_event("listening")
        start(c, network, 1, ADDRESSES[:1]).wait_event("listening")
        start(c, network, 2, [], f"--discovery=file:{listed}", "--no-bootstrap").wait_event("listening")
        for i in (1, 2):
            change_address(network, i, "add", f"{Network.address(i)}/24")
        c.agree(ADDRESSES)
        assert [c.log_of(address).count("node.address.changed") for address in ADDRESSES] == [0, 1, 1]


def a_waiting_node_keeps_an_address_that_a_peer_has_reached_until_another_replaces_it(c):
    c.expects_restarts = True
    with contextlib.closing(Network(2)) as network:
        seeds = [ADDRESSES[0], "10.99.0.9"]  # without the second node, whose route to itself would keep its address
        nodes = [start(c, network, i, seeds, "--bootstrap-expect=3") for i in range(2)]
        management.wait_until("the nodes have met", lambda: "committed=2" in c.log_of(ADDRESSES[0]))
        change_address(network, 1, "add", "10.99.0.3/24")
        network.ip(network.hosts[1], "ip", "route", "replace", "10.99.0.0/24", "dev", "eth0", "src", "10.99.0.3")
        time.sleep(1.5)  # a check of the address, which must change nothing
        network.ip(network.hosts[1], "ip", "addr", "flush", "dev", "eth0")
        add_interface(network, 1, "bridge0", "172.17.0.1/16")
        time.sleep(1.5)  # nor must an address that leads to no peer
        assert "node.address.changed" not in c.log_of(ADDRESSES[1])

        mark = nodes[1].mark()
        change_address(network, 1, "add", "10.99.0.3/24")
        assert nodes[1].wait_event("listening", since=mark)["address"] == ADDRESSES[2]
        assert int(re.search(r"node.restarting delay_ms=(\d+)", c.log_of(ADDRESSES[1]))[1]) > 3000
        reports = c.log_of(ADDRESSES[0]).count("committed=2")
        management.wait_until("the nodes have met again", lambda: (
            c.log_of(ADDRESSES[0]).count("committed=2") > reports or nodes[0].status()["joined"]))
        assert not nodes[0].status()["joined"], "one process has counted as two nodes"
        nodes[1].process.terminate()
        assert nodes[1].wait_exit() == 0


TESTS = [a_node_advertises_the_address_that_leads_to_its_peers,
         a_node_advertises_its_only_address_that_is_listed_beside_another_machine,
         a_node_refuses_to_listen_only_in_a_family_that_its_seeds_do_not_use,
         a_first_pod_that_needs_other_nodes_names_the_policy_of_a_statefulset,
         a_name_with_all_addresses_of_the_machine_does_not_decide_among_them,
         a_node_advertises_no_temporary_ipv6_address,
         the_settings_are_valid_without_a_route_or_a_name_server,
         nodes_that_start_before_dhcp_join_once_it_has_replied,
         a_waiting_node_keeps_an_address_that_a_peer_has_reached_until_another_replaces_it]
