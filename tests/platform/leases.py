#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Leases on a real etcd or kube-apiserver: the contract, even splits, outages and bad credentials."""

import base64
import contextlib
import json
import os
import subprocess
import sys

import cases
import servers
from cases import case
from servers import Etcd, Kubernetes, wait_until

import files
import muster_process as mp
from network import Network

LEASE = "test-lease"
ETCD_KEY = base64.b64encode(f"/muster/leases/{LEASE}".encode()).decode()
# The address of the stores in the nodes' network.
STORE_HOST = "10.99.0.254"
EXIT_CANNOT_START = 3
EXIT_INCOMPATIBLE = 6


class EtcdStore:
    def __init__(self, server):
        self.server = server
        self.flags = ["--lease-backend", "etcd", "--etcd-endpoint", server.url]
        self.environment = {"MUSTER_TEST_ETCD": server.url}

    def holder(self):
        reply = self.server.call("POST", "/v3/kv/range", {"key": ETCD_KEY})
        return json.loads(base64.b64decode(reply["kvs"][0]["value"]))["holder"] if "kvs" in reply else None

    def delete(self):
        assert self.server.call("POST", "/v3/kv/deleterange", {"key": ETCD_KEY})["deleted"] == "1"


class KubernetesStore:
    def __init__(self, server):
        self.server = server
        self.path = server.path("leases", LEASE, "coordination.k8s.io/v1")
        self.flags = ["--lease-backend", "kubernetes", *server.node_flags()]
        self.environment = {"MUSTER_TEST_KUBERNETES": server.url, "MUSTER_TEST_TOKEN": server.token_file,
                            "MUSTER_TEST_CA": server.ca_file, "MUSTER_TEST_KUBERNETES_NAMESPACE": server.namespace}

    def holder(self):
        status, lease = self.server.request("GET", self.path)
        return lease["spec"].get("holderIdentity") if status == 200 else None

    def delete(self):
        self.server.call("DELETE", self.path)


@contextlib.contextmanager
def store_of(options, folder, host="127.0.0.1"):
    kind, store = {"etcd": (Etcd, EtcdStore), "kubernetes": (Kubernetes, KubernetesStore)}[options.group]
    with kind(folder / "store", host) as server:
        yield store(server)


def check_contract(options, environment):
    done = subprocess.run([options.build / "tests/platform/muster-platform-tests",
                           f"--gtest_filter=Backends/LeaseTest.*/{options.group}"],
                          env={**os.environ, **environment}, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "[       OK ]" in done.stdout, done.stdout + done.stderr


def node_command(options, address, flags):
    return [str(part) for part in (
        options.build / "src/tools/muster-node", "--listen", address, "--strategy", "lease-majority",
        "--lease-name", LEASE, *flags)]


class Cluster:
    """Nodes that are Up and whose lease works. With a `network`, node i runs on its host i."""

    def __init__(self, options, folder, count, flags, network=None):
        self.addresses = [f"{network.address(i)}:2551" if network else f"127.0.0.1:{port}"
                          for i, port in enumerate(mp.free_ports(count))]
        self.logs = [folder / f"node-{i}.log" for i in range(count)]
        # All three times are shortened.
        flags = ["--seed", self.addresses[0], "--stable-after", "2s", "--lease-time-to-live", "9s",
                 "--lease-operation-timeout", "3s", *flags]
        if network:
            flags += ["--insecure", "--bootstrap-expect=0"]
        self.nodes = [mp.Node([*(network.prefix(i) if network else ()), *node_command(options, address, flags)],
                              name=address, log_path=self.logs[i])
                      for i, address in enumerate(self.addresses)]

    def __enter__(self):
        try:
            self.wait_until_up(range(len(self.nodes)))
            self.wait_until_lease_works(1)
        except BaseException as error:
            self.__exit__(type(error))
            raise
        return self

    def __exit__(self, failure, *_):
        for node, log in zip(self.nodes, self.logs):
            node.close()
            if failure:
                print(f"-- {node.name}\n{log.read_text()[-2000:]}")

    def wait_until_up(self, side):
        for i in side:
            self.nodes[i].wait_status("its side is Up", mp.everybody_up([self.addresses[j] for j in side]), 60)

    def metric(self, i, name):
        node = self.nodes[i]
        mark = node.mark()
        node.send("metrics")
        return node.wait_event("metrics", since=mark).get(name)

    def wait_until_lease_works(self, value):
        wait_until(f"node.lease.works is {value}",
                   lambda: all(self.metric(i, "node.lease.works") == value for i in range(len(self.nodes))), 60)

    def has_stopped(self, side):
        """Each process then starts a new node, which cannot join across the cut."""
        return all(self.nodes[i].find(lambda line: line["event"] == "stopped") for i in side)


@contextlib.contextmanager
def four_hosts():
    """A network that also reaches this namespace at STORE_HOST."""
    with contextlib.closing(Network(4)) as network:
        servers.run("ip", "link", "add", "stores", "type", "veth", "peer", "name", "stores", "netns", network.switch)
        try:
            network.ip(network.switch, "ip", "link", "set", "stores", "master", "br0", "up")
            servers.run("ip", "addr", "add", f"{STORE_HOST}/24", "dev", "stores")
            servers.run("ip", "link", "set", "stores", "up")
            yield network
        finally:
            servers.run("ip", "link", "del", "stores")


def refusal_at_start(options, flags):
    address = f"127.0.0.1:{mp.free_ports(1)[0]}"
    done = subprocess.run(node_command(options, address, flags), stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=60, check=False)
    assert done.returncode == EXIT_CANNOT_START and len(done.stderr) < 1000, done
    return done.stderr


@case("etcd", "kubernetes")
def the_contract_holds(options, folder):
    with store_of(options, folder) as store:
        check_contract(options, store.environment)


@case("etcd", "kubernetes")
def one_side_survives_an_even_split_and_restores_a_deleted_lease(options, folder):
    sides = (0, 1), (2, 3)
    with four_hosts() as network, store_of(options, folder, STORE_HOST) as store:
        # Without the delay, both sides ask at the same time and only the store decides.
        with Cluster(options, folder, 4, [*store.flags, "--lease-delay-for-minority", "0s"], network) as cluster:
            network.prepare_cuts(sides)()
            (winners,) = wait_until("a side stops", lambda: [other for side, other in (sides, sides[::-1])
                                                             if cluster.has_stopped(side)], 60)
            cluster.wait_until_up(winners)
            assert not any(cluster.has_stopped([i]) for i in winners)
            holder = store.holder()
            assert holder in [cluster.addresses[i] for i in winners], holder
            store.delete()
            wait_until("the holder writes the lease again", lambda: store.holder() == holder)


@case("etcd", "kubernetes")
def the_side_that_reaches_the_store_survives_an_even_split(options, folder):
    with four_hosts() as network, store_of(options, folder, STORE_HOST) as store:
        with Cluster(options, folder, 4, store.flags, network) as cluster:
            # This side has the lowest address, so it asks first.
            network.prepare_cuts(((0, 1), (2, 3)))()
            for i in (0, 1):
                network.ip(network.hosts[i], "iptables", "-w", "-A", "INPUT", "-s", STORE_HOST, "-j", "DROP")
            wait_until("the side without the store stops", lambda: cluster.has_stopped((0, 1)), 60)
            cluster.wait_until_up((2, 3))
            assert not any(cluster.has_stopped([i]) for i in (2, 3))


@case("etcd", "kubernetes")
def an_outage_costs_a_healthy_cluster_a_warning_and_a_metric(options, folder):
    with store_of(options, folder) as store, Cluster(options, folder, 3, store.flags) as cluster:
        marks = [node.mark() for node in cluster.nodes]
        for name, begin, end in store.server.outages():
            failures = cluster.metric(0, "node.lease.looks.failed") or 0
            begin()
            cluster.wait_until_lease_works(0)
            # The gauge may still be 0 from a slow reply before this outage.
            wait_until(f"a failed check when the server is {name}",
                       lambda: cluster.metric(0, "node.lease.looks.failed") > failures)
            end()
            cluster.wait_until_lease_works(1)
        cluster.wait_until_up(range(3))
        for node, mark, log in zip(cluster.nodes, marks, cluster.logs):
            assert not node.find(lambda line: line["event"] in ("UnreachableMember", "MemberDowned"), mark)
            assert any("node.lease.unavailable" in line and store.server.url in line
                       for line in log.read_text().splitlines())


@case("etcd")
def a_cluster_forms_while_the_store_is_down(options, folder):
    with store_of(options, folder) as store:
        store.server.kill()
        cluster = Cluster(options, folder, 2, store.flags)
        try:
            cluster.wait_until_up(range(2))
            store.server.start()
            cluster.wait_until_lease_works(1)
        finally:
            cluster.__exit__(None)


@case("etcd")
def the_lease_works_while_any_one_of_three_members_is_down(options, folder):
    members = [Etcd(folder / f"member-{i}") for i in range(3)]
    with contextlib.ExitStack() as stack:
        for member in members:
            stack.callback(member.close)
        Etcd.start_cluster(members)
        flags = ["--lease-backend", "etcd", *(part for m in members for part in ("--etcd-endpoint", m.url))]
        for i, member in enumerate(members):
            name, begin, end = member.outages()[i]
            others = [other for other in members if other is not member]
            begin()
            wait_until("the others have a leader", lambda: all(other.is_ready() for other in others))
            first = ["--etcd-endpoint", member.url]
            with Cluster(options, folder, 1, first + flags) as cluster:
                assert not cluster.metric(0, "node.lease.looks.failed"), name
            if name == "killed":
                check_contract(options, {"MUSTER_TEST_ETCD": " ".join(m.url for m in (member, *others))})
            end()
            wait_until("the member is back", member.is_ready)


def joiner_log(options, folder, member_flags, joiner_flags):
    """The log of a node that asks to join a member, and its exit status if it is refused."""
    log = folder / "joiner.log"
    log.unlink(missing_ok=True)
    with Cluster(options, folder, 1, member_flags) as cluster:
        address = f"127.0.0.1:{mp.free_ports(1)[0]}"
        command = node_command(options, address, ["--seed", cluster.addresses[0], *joiner_flags])
        with contextlib.closing(mp.Node(command, log_path=log)) as node:
            wait_until("it joins or exits", lambda: node.process.poll() is not None
                       or node.find(lambda line: line["event"] == "MemberUp"), 60)
            status = node.process.poll()
            if status is None:
                node.send("leave")
                node.wait_exit(60)  # which flushes the log
    return log.read_text(), status


@case("file")
def a_joiner_with_another_file_gets_a_warning_but_not_one_with_another_path(options, folder):
    (folder / "link").symlink_to(folder)
    for path, differs in (("link/lease", False), ("other", True)):
        log, status = joiner_log(options, folder, ["--lease-file", folder / "lease"], ["--lease-file", folder / path])
        assert status is None and ("cluster.join.lease_differs" in log) == differs, log


@case("etcd")
def a_joiner_with_another_key_or_store_is_noticed_but_not_one_with_another_endpoint(options, folder):
    with store_of(options, folder) as store, Etcd(folder / "second") as second:
        alias = [flag.replace("127.0.0.1", "localhost") for flag in store.flags]
        for flags, differs in ((alias, False), (EtcdStore(second).flags, True)):
            log, status = joiner_log(options, folder, store.flags, flags)
            assert status is None and ("cluster.join.lease_differs" in log) == differs, log
        log, status = joiner_log(options, folder, store.flags, [*store.flags, "--etcd-key-prefix", "/other/"])
        assert status == EXIT_INCOMPATIBLE and "lease-majority.record-name" in log, log


@case("etcd")
def tls_and_client_certificates(options, folder):
    pki = servers.make_pki(folder / "pki", "127.0.0.1", "client")
    other = servers.make_pki(folder / "other-pki")
    with Etcd(folder / "store", pki=pki) as server:
        check_contract(options, {"MUSTER_TEST_ETCD": server.url, "MUSTER_TEST_CA": pki / "ca.pem",
                                 "MUSTER_TEST_CERTIFICATE": pki / "client.pem", "MUSTER_TEST_KEY": pki / "client.key"})
        flags = EtcdStore(server).flags
        certificate = ["--etcd-cert", pki / "client.pem", "--etcd-key", pki / "client.key"]
        with Cluster(options, folder, 1, [*flags, "--etcd-ca-file", pki / "ca.pem", *certificate]):
            pass
        assert "not trusted" in refusal_at_start(options, [*flags, "--etcd-ca-file", other / "ca.pem", *certificate])
        assert "--etcd-cert" in refusal_at_start(options, [*flags, "--etcd-ca-file", pki / "ca.pem"])


@case("etcd")
def users_and_passwords(options, folder):
    password, wrong = folder / "password", folder / "wrong"
    password.write_text("secret\n")
    wrong.write_text("wrong\n")
    prefix = {"key": base64.b64encode(b"/muster/").decode(), "range_end": base64.b64encode(b"/muster0").decode()}
    with Etcd(folder / "store", flags=["--bcrypt-cost=4"]) as server:
        for user, permission in (("root", "READWRITE"), ("writer", "READWRITE"), ("reader", "READ")):
            server.call("POST", "/v3/auth/user/add", {"name": user, "password": "secret"})
            server.call("POST", "/v3/auth/role/add", {"name": user})
            server.call("POST", "/v3/auth/role/grant", {"name": user, "perm": {"permType": permission, **prefix}})
            server.call("POST", "/v3/auth/user/grant", {"user": user, "role": user})
        as_writer = {"MUSTER_TEST_ETCD": server.url, "MUSTER_TEST_USER": "writer", "MUSTER_TEST_PASSWORD": password}
        check_contract(options, as_writer)  # while authentication is off
        server.call("POST", "/v3/auth/enable", {})
        server.health_path = "/version"  # /health needs a login now
        check_contract(options, as_writer)

        def login(user, file):
            return [*EtcdStore(server).flags, "--etcd-user", user, "--etcd-password-file", file]

        with Cluster(options, folder, 1, login("writer", password)) as cluster:
            server.kill()  # which invalidates the node's token
            cluster.wait_until_lease_works(0)
            server.start()
            cluster.wait_until_lease_works(1)
        assert f"cannot log in with the password in {wrong}" in refusal_at_start(options, login("writer", wrong))
        assert "grant the user readwrite" in refusal_at_start(options, login("reader", password))
        assert "user name is empty" in refusal_at_start(options, EtcdStore(server).flags)


@case("kubernetes")
def tokens_and_permissions(options, folder):
    with Kubernetes(folder / "store") as server:
        def using(token_file):
            return ["--lease-backend", "kubernetes", *server.node_flags(token_file)]

        wrong = folder / "wrong"
        wrong.write_text("wrong\n")
        assert f"rejects the token in {wrong}" in refusal_at_start(options, using(wrong))
        verbs = ["get", "create", "update"]
        for count, missing in enumerate(verbs):
            token = server.token_file_with(f"no-{missing}", "leases", verbs[:count], "coordination.k8s.io")
            refusal = refusal_at_start(options, using(token)).replace("\\", "")
            assert f'verb "{missing}" on the resource "leases"' in refusal, refusal

        token = server.token_file_with("revoked", "leases", verbs, "coordination.k8s.io")
        with Cluster(options, folder, 1, using(token)) as cluster:
            server.call("DELETE", server.path("serviceaccounts", "revoked"))
            cluster.wait_until_lease_works(0)
            files.replace(token, server.token_of("muster"))
            cluster.wait_until_lease_works(1)


@case("file")
def a_lease_file_on_nfs_with_local_locks_is_refused(options, folder):
    device = folder.stat().st_dev
    mountinfo, log = folder / "mountinfo", folder / "log"
    # The node gets a mount namespace of its own, in which this file replaces its mount table.
    mocked = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/$$/mountinfo && exec "$@"', str(mountinfo)]
    mountinfo.touch()
    if subprocess.run([*mocked, "true"], capture_output=True, check=False).returncode != 0:
        raise servers.NotRun(servers.Cause.NETNS, "unshare --mount or a bind mount in /proc is forbidden")
    mount = f"2 1 {os.major(device)}:{os.minor(device)} / /mnt rw - nfs h:/x rw"
    command = mocked + node_command(options, f"127.0.0.1:{mp.free_ports(1)[0]}", ["--lease-file", folder / "lease"])

    mountinfo.write_text(f"{mount},nolock\n")
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == EXIT_CANNOT_START and "mounted with nolock" in done.stderr, done

    mountinfo.write_text(f"{mount},local_lock=none\n")
    with contextlib.closing(mp.Node(command, log_path=log)) as node:
        node.wait_event("MemberUp")
        node.send("leave")
        node.wait_exit(60)


if __name__ == "__main__":
    mp.clean_up_on_exit()
    sys.exit(cases.main(__doc__))
