#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Nodes without seeds against a real dnsmasq or kube-apiserver: cold starts, rolling updates, outages, bad access."""

import contextlib
import pathlib
import random
import signal
import socket
import statistics
import subprocess
import sys
import time

import cases
import servers
from cases import case
from registries import PORT, Dnsmasq, DnsRegistry, FailingNameServer, FileRegistry, PodRegistry
from servers import Kubernetes, wait_until

import files
import muster_process as mp

STARTS = {"dns": 3, "dns-full": 50, "kubernetes": 50}


def loopback(block, count):
    return [f"127.1.{block}.{i + 1}" for i in range(count)]


def host_port(address):
    return f"[{address}]:{PORT}" if ":" in address else f"{address}:{PORT}"


@contextlib.contextmanager
def registry_of(options, folder):
    kind, registry = (Kubernetes, PodRegistry) if options.group == "kubernetes" else (Dnsmasq, DnsRegistry)
    with kind(folder / "server") as server:
        yield registry(server)


class Nodes:
    """Processes with one configuration, by their IP address."""

    def __init__(self, options, folder, flags, expect=3, prefix=()):
        self.command = [*prefix, options.build.resolve() / "src/tools/muster-node",
                        "--bootstrap-expect", expect, *flags]
        if "--management-listen" not in flags:
            self.command += ["--management-listen", "off"]
        self.folder = folder
        self.running = {}

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for address, node in self.running.items():
            node.close()
            if failure:
                print(f"-- {address}\n{self.log(address)[-2000:]}")

    def start(self, *addresses):
        for address in addresses:
            self.running[address] = mp.Node([*map(str, self.command), "--listen", host_port(address)],
                                            name=address, log_path=self.folder / f"{address}.log")

    def log(self, address):
        return (self.folder / f"{address}.log").read_text()

    def metrics(self, name):
        """Its value on each node."""
        marks = [node.mark() for node in self.running.values()]
        for node in self.running.values():
            node.send("metrics")
        return [node.wait_event("metrics", since=mark).get(name, 0) for node, mark in zip(self.running.values(), marks)]

    def wait_metric(self, name, predicate):
        wait_until(f"{name} on every node", lambda: all(map(predicate, self.metrics(name))), 60)

    def bootstraps(self):
        return sum(self.metrics("cluster.join.self"))

    def wait_until_up(self):
        for node in self.running.values():
            node.wait_status("all are Up", mp.everybody_up([host_port(address) for address in self.running]), 60)

    def expect_one_cluster(self):
        self.wait_until_up()
        assert self.bootstraps() == 1, self.metrics("cluster.join.self")
        for address, node in self.running.items():
            assert not node.find(lambda line: line["event"] == "stopped"), f"{address} has started again"

    def last_event_at(self, event):
        return max(node.wait_event(event, host_port(address))["received_at"]
                   for node in self.running.values() for address in self.running)


@case(*STARTS)
def five_nodes_form_exactly_one_cluster(options, folder):
    """Processes start and get listed in a random order. One that loses a bootstrap race would have stopped."""
    with registry_of(options, folder) as registry:
        for number in range(STARTS[options.group]):
            draw = random.Random(number)
            addresses = loopback(number, 5)
            with Nodes(options, folder, registry.flags) as nodes:
                steps = [(step, address) for step in (nodes.start, registry.publish) for address in addresses]
                draw.shuffle(steps)
                gap_max = draw.choice((0, 0.05, 0.3))
                for step, address in steps:
                    step(address)
                    time.sleep(draw.uniform(0, gap_max))
                nodes.expect_one_cluster()
            registry.withdraw(*addresses)
    print(f"{STARTS[options.group]} starts, each with one cluster")


@case(*STARTS)
def the_bootstrap_waits_until_the_last_expected_node_is_listed(options, folder):
    """Also prints the time from that moment until every node sees five Up members."""
    times = []
    with registry_of(options, folder) as registry:
        for number in range(1 + STARTS[options.group] // 5):
            addresses = loopback(number, 5)
            last = addresses[number % 5]
            registry.publish(*(address for address in addresses if address != last))
            with Nodes(options, folder, registry.flags, expect=5) as nodes:
                nodes.start(*addresses)
                nodes.wait_metric("node.discovery.lookups", lambda count: count >= 3)
                time.sleep(random.Random(number).uniform(0, 0.5))  # any phase of the polling
                assert nodes.bootstraps() == 0
                listed_at = time.monotonic()
                registry.publish(last)
                times.append(nodes.last_event_at("MemberUp") - listed_at)
                nodes.expect_one_cluster()
            registry.withdraw(*addresses)
    print(f"Up after the last node is listed: median {statistics.median(times):.2f} s, "
          f"maximum {max(times):.2f} s, {len(times)} starts")


@case("dns", "kubernetes")
def a_rolling_update_changes_every_address(options, folder):
    """Old addresses stay listed until the end, as stale records or as terminating pods."""
    old, new = loopback(1, 5), loopback(0, 5)
    with registry_of(options, folder) as registry, Nodes(options, folder, registry.flags) as nodes:
        registry.publish(*old)
        nodes.start(*old)
        nodes.expect_one_cluster()
        for leaver, joiner in zip(old, new):
            registry.terminate(leaver)
            nodes.running[leaver].signal(signal.SIGTERM)
            registry.publish(joiner)
            nodes.start(joiner)
            assert nodes.running[leaver].wait_exit(60) == 0
            nodes.running.pop(leaver).close()
            nodes.wait_until_up()
        registry.withdraw(*old)
        nodes.wait_metric("node.discovery.nodes", lambda count: count == 5)
        assert nodes.bootstraps() == 0, "a new node bootstrapped"


@case("dns", "kubernetes")
def an_outage_costs_members_only_a_warning_and_a_metric(options, folder):
    quick = ["--discovery-interval", "300ms", "--discovery-timeout", "1s"]
    with registry_of(options, folder) as registry, Nodes(options, folder, [*registry.flags, *quick]) as nodes:
        registry.publish(*loopback(0, 3))
        nodes.start(*loopback(0, 3))
        nodes.expect_one_cluster()
        marks = {address: node.mark() for address, node in nodes.running.items()}
        for name, begin, end in registry.server.outages():
            logged = {address: len(nodes.log(address)) for address in nodes.running}
            begin()
            nodes.wait_metric("node.discovery.failing", lambda value: value == 1)
            for address, length in logged.items():
                wait_until(f"a warning when the server is {name}",
                           lambda: "WARNING node.discovery.failed" in nodes.log(address)[length:])
            nodes.wait_until_up()
            end()
            nodes.wait_metric("node.discovery.failing", lambda value: value == 0)
        for address, node in nodes.running.items():
            assert not node.find(lambda line: "Member" in line["event"], marks[address]), node.lines[marks[address]:]


@case("dns", "kubernetes")
def no_cluster_forms_while_the_server_is_down(options, folder):
    with registry_of(options, folder) as registry, Nodes(options, folder, registry.flags, expect=1) as nodes:
        registry.publish(*loopback(0, 1))
        registry.server.kill()
        nodes.start(*loopback(0, 1))
        nodes.wait_metric("node.discovery.lookups.failed", lambda count: count >= 3)
        assert nodes.bootstraps() == 0
        registry.server.start()
        nodes.expect_one_cluster()


@case("dns")
def srv_records_lead_to_the_nodes(options, folder):
    addresses, service = loopback(0, 3), "_muster._tcp.muster.test"
    records = [f"--srv-host={service},node-{i}.muster.test,{PORT}" for i in range(4)]  # the last target is stale
    with Dnsmasq(folder / "server", records) as server:
        server.set_hosts(f"{address} node-{i}.muster.test" for i, address in enumerate(addresses))
        with Nodes(options, folder, ["--discovery", f"srv:{service}", "--discovery-dns-server", server.url]) as nodes:
            nodes.start(*addresses)
            nodes.expect_one_cluster()


def with_system_files(folder, resolv_conf, hosts=""):
    """A prefix for commands whose resolver reads only these files, and asks no caching daemon."""
    files_of_etc = {"resolv.conf": resolv_conf, "hosts": hosts, "nsswitch.conf": "hosts: files dns\n",
                    "host.conf": "multi on\n"}
    for name, text in files_of_etc.items():
        (folder / name).write_text(text)
    script = """for name in resolv.conf hosts nsswitch.conf; do mount --bind "$0/$name" "/etc/$name"; done
                [ ! -d /run/nscd ] || mount -t tmpfs none /run/nscd
                export RESOLV_HOST_CONF="$0/host.conf"; exec "$@" """
    prefix = ["unshare", "--mount", "sh", "-ec", script, str(folder)]
    if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode != 0:
        raise servers.NotRun(servers.Cause.NETNS, "unshare --mount or a bind mount in /etc is forbidden")
    return prefix


@contextlib.contextmanager
def system_name_server(folder, *flags):
    """dnsmasq on port 53, for which every name below broken.example fails."""
    with contextlib.closing(FailingNameServer()) as failing:
        broken = f"--server=/broken.example/127.0.0.1#{failing.address[1]}"
        with Dnsmasq(folder / "server", [broken, *flags], 53) as server:
            yield server


@case("dns")
def a_search_domain_that_fails_is_passed_over_as_by_the_system(options, folder):
    (address,) = loopback(0, 1)
    system = with_system_files(folder, "nameserver 127.0.0.1\nsearch broken.example none.test muster.test\n")
    with system_name_server(folder, f"--srv-host=_muster._tcp.muster.test,nodes.muster.test,{PORT}") as server:
        DnsRegistry(server).publish(address)
        for source in f"dns:nodes:{PORT}", "srv:_muster._tcp":
            with Nodes(options, folder, ["--discovery", source], expect=1, prefix=system) as nodes:
                nodes.start(address)
                nodes.expect_one_cluster()


@case("dns")
def a_failing_search_domain_makes_no_empty_answer(options, folder):
    """The system tries these names as they are first, and then reports only that they do not exist."""
    (address,) = loopback(0, 1)
    system = with_system_files(folder, "nameserver 127.0.0.1\nsearch broken.example\n")
    with system_name_server(folder):
        for source in "dns:nodes.test", "srv:_muster._tcp.test":
            with Nodes(options, folder, ["--discovery", source], expect=1, prefix=system) as nodes:
                nodes.start(address)
                nodes.wait_metric("node.discovery.lookups", lambda count: count >= 1)
                assert nodes.metrics("node.discovery.failing") == [1]


@case("dns")
def the_hosts_file_lists_nodes_without_a_name_server(options, folder):
    addresses = loopback(0, 3)
    system = with_system_files(folder, "nameserver 127.0.0.1\n", "".join(f"{one} nodes\n" for one in addresses))
    with Nodes(options, folder, ["--discovery", "dns:nodes"], prefix=system) as nodes:
        nodes.start(*addresses)
        nodes.expect_one_cluster()


@case("dns")
def the_hosts_file_hides_no_record(options, folder):
    """Docker writes a container's own host name there, with the address of one family or of both."""
    addresses = loopback(0, 3)
    with system_name_server(folder) as server:
        DnsRegistry(server).publish(*addresses)
        for entry in addresses[0], "::1":
            system = with_system_files(folder, "nameserver 127.0.0.1\n", f"{entry} nodes.muster.test\n")
            with Nodes(options, folder, ["--discovery", "dns:nodes.muster.test"], prefix=system) as nodes:
                nodes.start(*addresses)
                nodes.expect_one_cluster()


@case("dns")
def a_dead_first_name_server_costs_less_than_the_timeout_of_the_system(options, folder):
    (address,) = loopback(0, 1)
    system = with_system_files(folder, "nameserver 127.0.0.2\nnameserver 127.0.0.1\noptions timeout:30\n")
    with socket.socket(type=socket.SOCK_DGRAM) as silent, system_name_server(folder) as server:
        silent.bind(("127.0.0.2", 53))
        DnsRegistry(server).publish(address)
        with Nodes(options, folder, ["--discovery", "dns:nodes.muster.test"], expect=1, prefix=system) as nodes:
            nodes.start(address)
            nodes.expect_one_cluster()
            assert "node.discovery.failed" not in nodes.log(address)


@case("dns")
def the_system_resolves_srv_targets_and_one_that_fails_hides_no_other(options, folder):
    """As on Debian, the hosts file gives the machine's own name a loopback address."""
    address, service = "10.99.0.1", "_muster._tcp.muster.test"
    servers.run("ip", "address", "add", f"{address}/32", "dev", "lo")
    system = with_system_files(folder, "nameserver 127.0.0.1\n", "127.0.1.1 own.muster.test\n")
    records = [f"--srv-host={service},{target},{PORT}" for target in ("own.muster.test", "old.broken.example")]
    with system_name_server(folder, *records):
        flags = ["--discovery", f"srv:{service}", "--insecure"]
        with Nodes(options, folder, flags, expect=2, prefix=system) as nodes:
            nodes.start(address)
            report = f"committed=1 bootstrap_expect=2 waits_for=old.broken.example:{PORT} "
            wait_until("the node is listed, and waits for the other target", lambda: report in nodes.log(address))
            assert nodes.metrics("node.discovery.nodes") == [2]


@case("dns")
def a_dead_first_name_server_that_outlasts_the_timeout_only_delays_the_answer(options, folder):
    (address,) = loopback(0, 1)
    system = with_system_files(folder, "nameserver 127.0.0.2\nnameserver 127.0.0.1\noptions timeout:1\n")
    # The system's second ends between two lookups.
    flags = ["--discovery", "dns:nodes.muster.test", "--discovery-timeout", "700ms",
             "--discovery-join-interval", "600ms"]
    with socket.socket(type=socket.SOCK_DGRAM) as silent, system_name_server(folder) as server:
        silent.bind(("127.0.0.2", 53))
        DnsRegistry(server).publish(address)
        with Nodes(options, folder, flags, expect=1, prefix=system) as nodes:
            nodes.start(address)
            nodes.expect_one_cluster()


@case("dns")
def aaaa_records_lead_to_the_nodes(options, folder):
    addresses = [f"fd00::{i}" for i in (1, 2, 3)]
    try:
        for address in addresses:
            servers.run("ip", "address", "add", f"{address}/128", "dev", "lo", "nodad")
    except AssertionError as error:
        raise servers.NotRun(servers.Cause.IPV6, error) from error
    with registry_of(options, folder) as registry, Nodes(options, folder, [*registry.flags, "--insecure"]) as nodes:
        registry.publish(*addresses)
        nodes.start(*addresses)
        nodes.expect_one_cluster()


@case("dns", "kubernetes")
def an_answer_of_several_packets_or_pages_is_complete(options, folder):
    addresses = loopback(0, 120)
    with registry_of(options, folder) as registry, Nodes(options, folder, registry.flags) as nodes:
        registry.publish(*addresses)
        nodes.start(*addresses[-3:])
        nodes.expect_one_cluster()
        assert nodes.metrics("node.discovery.nodes") == [120] * 3


@case("dns")
def the_younger_of_two_clusters_yields_when_a_file_lists_both(options, folder):
    """Each cluster has its own file of the same relative name, as on different machines."""
    flags = [*FileRegistry(pathlib.Path("nodes")).flags, "--discovery-interval", "300ms"]
    with contextlib.ExitStack() as stack:
        clusters = []
        for block in (1, 0):
            home = folder / str(block)
            home.mkdir()
            nodes = stack.enter_context(Nodes(options, folder, flags, expect=2, prefix=["env", "-C", home]))
            nodes.start(*loopback(block, 2))
            nodes.wait_metric("node.discovery.failing", lambda value: value == 1)  # the file is missing
            FileRegistry(home / "nodes").publish(*nodes.running)
            nodes.expect_one_cluster()
            clusters.append(nodes)
        older, younger = clusters
        FileRegistry(home / "nodes").publish(*older.running, *younger.running)
        for node in younger.running.values():
            node.wait_event("stopped", timeout=60)
        everybody = [host_port(address) for address in (*older.running, *younger.running)]
        for node in older.running.values():
            node.wait_status("the younger nodes have joined", mp.everybody_up(everybody), 60)
            assert not node.find(lambda line: line["event"] == "stopped"), "the older cluster has yielded"


@case("kubernetes")
def a_terminating_pod_that_does_not_answer_holds_back_the_bootstrap(options, folder):
    *addresses, dying = loopback(0, 4)
    with registry_of(options, folder) as registry, Nodes(options, folder, registry.flags) as nodes:
        PodRegistry(registry.server, "another").publish(*loopback(1, 1))
        registry.publish(*addresses, dying)
        registry.terminate(dying)
        nodes.start(*addresses)
        wait_until("the hold is logged", lambda: "it is terminating and does not reply" in nodes.log(addresses[0]))
        nodes.wait_metric("node.discovery.nodes", lambda count: count == 4)
        assert nodes.bootstraps() == 0
        registry.withdraw(dying)
        nodes.expect_one_cluster()


@case("kubernetes")
def the_log_and_muster_why_name_a_terminating_pod_and_a_timeout_ends_its_hold(options, folder):
    address, dying = loopback(0, 2)
    management = f"127.0.0.1:{mp.free_ports(1)[0]}"
    with registry_of(options, folder) as registry:
        registry.publish(address, dying)
        registry.terminate(dying)
        cure = f"kubectl delete pod {registry.path(dying).rsplit('/', 1)[1]} --namespace {registry.server.namespace}"
        with Nodes(options, folder, [*registry.flags, "--management-listen", management], expect=1) as nodes:
            nodes.start(address)
            wait_until("the cure is logged", lambda: cure in nodes.log(address))
            why = servers.run(options.build / "src/tools/muster", "--url", f"http://{management}", "why")
            assert cure in why and "discovery-terminating-timeout" in why, why
        with Nodes(options, folder, [*registry.flags, "--discovery-terminating-timeout", "1s"], expect=1) as nodes:
            nodes.start(address)
            nodes.expect_one_cluster()
            assert nodes.metrics("cluster.join.bootstrap_in_doubt") == [1]


@case("kubernetes")
def bad_access_is_named_and_a_new_token_ends_it(options, folder):
    (address,) = loopback(0, 1)
    token = folder / "token"
    token.write_text("wrong")
    with registry_of(options, folder) as registry:
        server = registry.server
        registry.publish(address)
        # The server's address comes from the environment, as in a pod.
        environment = ["env", f"KUBERNETES_SERVICE_HOST={server.host}", f"KUBERNETES_SERVICE_PORT={server.port}"]
        flags = [flag for flag in registry.flags_with(token) if flag not in ("--kubernetes-api-url", server.url)]
        with Nodes(options, folder, flags, expect=1, prefix=environment) as nodes:
            nodes.start(address)
            wait_until("the token is named", lambda: f"rejects the token in {token}" in nodes.log(address))
            assert nodes.bootstraps() == 0
            files.replace(token, server.token_file.read_text())
            nodes.expect_one_cluster()
        flags = registry.flags_with(server.token_file_with("getter", "pods", ["get"]))
        with Nodes(options, folder, flags, expect=1) as nodes:
            nodes.start(address)
            wait_until("verb and resource are named",
                       lambda: 'grant the verb "list" on the resource "pods"' in nodes.log(address).replace("\\", ""))
            assert nodes.bootstraps() == 0


if __name__ == "__main__":
    mp.clean_up_on_exit()
    sys.exit(cases.main(__doc__))
