# SPDX-License-Identifier: Apache-2.0
"""Where tests publish node addresses for discovery: dnsmasq, pods in kube-apiserver, or a file."""

import os
import shutil
import signal
import socket
import struct
import threading

import servers

PORT = 2551
NAME = "nodes.muster.test"


class Dnsmasq(servers.Server):
    """A name server for the zone `test`, without upstream servers."""

    def __init__(self, folder, flags=(), port=None):
        super().__init__(folder, "127.0.0.1", tls=False)
        self.port = port or self.port
        program = shutil.which("dnsmasq", path=f"{os.environ['PATH']}:/usr/sbin")
        assert program, "dnsmasq is missing; run src/tools/setup test"
        self.url = f"{self.host}:{self.port}"
        self.hosts = self.folder / "hosts"
        self.hosts.write_text("")
        self.command = [program, "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/test/",
                        "--bind-interfaces", f"--listen-address={self.host}", f"--port={self.port}",
                        f"--addn-hosts={self.hosts}", *flags]

    def is_ready(self):
        assert self.process.poll() is None, f"dnsmasq ended: {(self.folder / 'log').read_text()[-2000:]}"
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(0.2)
            client.sendto(struct.pack(">6H", 1, 0, 1, 0, 0, 0) + b"\4test\0\0\1\0\1", (self.host, self.port))
            try:
                return bool(client.recv(512))
            except OSError:
                return False

    def set_hosts(self, lines):
        replace(self.hosts, lines)
        self.process.send_signal(signal.SIGHUP)

    def filter_packets(self, action):
        super().filter_packets(action)
        servers.run("iptables", "-w", action, "INPUT", "-p", "udp", "--dport", self.port, "-j", "DROP")


class FailingNameServer:
    """Answers every query with SERVFAIL."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 0))
        self.address = self.socket.getsockname()
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self):
        while True:
            query, client = self.socket.recvfrom(4096)
            if not query:
                return
            self.socket.sendto(query[:2] + b"\x81\x82" + query[4:], client)

    def close(self):
        self.socket.sendto(b"", self.address)
        self.thread.join()
        self.socket.close()


def replace(path, lines):
    fresh = path.with_suffix(".new")
    fresh.write_text("".join(f"{line}\n" for line in lines))
    fresh.replace(path)


class ListRegistry:
    """A registry that cannot mark an address as terminating."""

    def __init__(self):
        self.addresses = set()

    def write(self):
        raise NotImplementedError

    def publish(self, *addresses):
        self.addresses.update(addresses)
        self.write()

    def terminate(self, address):
        pass

    def withdraw(self, *addresses):
        self.addresses.difference_update(addresses)
        self.write()


class DnsRegistry(ListRegistry):
    def __init__(self, server):
        super().__init__()
        self.server = server
        self.flags = ["--discovery", f"dns:{NAME}:{PORT}", "--discovery-dns-server", server.url]

    def write(self):
        self.server.set_hosts(f"{address} {NAME}" for address in self.addresses)


class FileRegistry(ListRegistry):
    def __init__(self, path):
        super().__init__()
        self.path = path
        self.flags = ["--discovery", f"file:{path}"]

    def write(self):
        replace(self.path, (f"{address}:{PORT}" for address in self.addresses))


class PodRegistry:
    """Plays the kubelet: it gives pods their addresses and finishes their deletion."""

    def __init__(self, server, label="discovered"):
        self.server = server
        self.label = label
        self.flags = self.flags_with(server.token_file)

    def flags_with(self, token_file):
        return ["--discovery", f"kubernetes:app={self.label}", *self.server.node_flags(token_file)]

    def path(self, address):
        return self.server.path("pods", f"pod-{address.replace('.', '-')}")

    def publish(self, *addresses):
        for address in addresses:
            collection, name = self.path(address).rsplit("/", 1)
            # Only a pod that is bound to a node terminates gracefully.
            self.server.call("POST", collection, {
                "metadata": {"name": name, "labels": {"app": self.label}},
                "spec": {"nodeName": "machine", "containers": [{"name": "node", "image": "muster"}]}})
            status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}]}
            self.server.call("PATCH", f"{self.path(address)}/status", {"status": status},
                             "application/merge-patch+json")

    def terminate(self, address):
        assert self.server.call("DELETE", self.path(address))["metadata"]["deletionTimestamp"]

    def withdraw(self, *addresses):
        for address in addresses:
            self.server.call("DELETE", f"{self.path(address)}?gracePeriodSeconds=0")
