# SPDX-License-Identifier: Apache-2.0
"""A killed process is removed at once, and a restarting proxy is not taken for one (protocol.md §15.13)."""

import contextlib
import signal
import socket
import struct
import threading
import time

import management
import muster_process as mp
import security

SILENT = "transport.connections.silent"
OVER_TCP = ("--same-host", "off")  # where no pidfd helps
FAILOVER_AFTER = 3


def expect_removal_at_once(c, *flags, is_busy=False):
    addresses = c.form(4, *flags)
    *rest, victim = addresses
    management.wait_until("it has three witnesses", lambda: security.metrics(c.nodes[victim]).get(SILENT) == 3)
    if is_busy:
        for sender in rest:
            c.nodes[sender].send(f"flood {victim} 1000000 100")
        c.nodes[victim].wait_status("tells from all", lambda status: len(status["received"]) == len(rest))

    killed = time.monotonic()
    c.nodes[victim].signal(signal.SIGKILL)
    took = max(c.nodes[other].wait_event("MemberRemoved", victim)["received_at"] for other in rest) - killed
    assert took < FAILOVER_AFTER, took
    management.wait_until("the decision names the exit", lambda: any("have exited" in c.log_of(x) for x in rest))
    return f"removed after {took * 1000:.0f} ms"


def an_idle_node_is_removed_at_once_after_a_kill(c):
    return expect_removal_at_once(c, *OVER_TCP)


def a_busy_node_is_removed_at_once_after_a_kill(c):
    return expect_removal_at_once(c, *OVER_TCP, is_busy=True)


def a_busy_node_with_tls_and_io_loops_is_removed_at_once_after_a_kill(c):
    tls = security.certificate_flags(security.make_pki(c))
    return expect_removal_at_once(c, *OVER_TCP, *tls, "--io-loops", "2", is_busy=True)


def a_node_of_the_same_host_is_removed_at_once_after_a_kill(c):
    return expect_removal_at_once(c)


class Proxies:
    """Forwards each advertised port to its node. As with sidecars, one proxy has all connections of its node."""

    def __init__(self, routes):
        self.routes = routes
        self.listeners = {}
        self.connections = []  # as (the first bytes, both sockets)
        self.stopped = None
        self.lock = threading.Lock()
        for port in routes:
            self.start(port)

    def start(self, port):
        self.stopped = None
        self.listeners[port] = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, args=(self.listeners[port], self.routes[port]), daemon=True).start()

    def stop(self, port):
        """Refuses new connections, and closes the others by FIN."""
        with self.lock:
            self.stopped = port
            ends = [end for hello, pair in self.connections if self.names(hello, port) for end in pair]
        for end in (self.listeners[port], *ends):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        self.listeners.pop(port).close()

    def close(self):
        for port in list(self.listeners):
            self.stop(port)

    @staticmethod
    def names(hello, port):
        """A Hello has the advertised ports of both nodes (wire.md, Frames)."""
        return port is not None and struct.pack("<BH", 251, port) in hello

    def accept(self, listener, target):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(listener.accept()[0], target), daemon=True).start()

    def serve(self, front, target):
        with contextlib.suppress(OSError), front, socket.create_connection(("127.0.0.1", target)) as back:
            hello = front.recv(65536)
            with self.lock:
                if self.names(hello, self.stopped):
                    return
                self.connections.append((hello, (front, back)))
            back.sendall(hello)
            replies = threading.Thread(target=self.forward, args=(back, front), daemon=True)
            replies.start()
            self.forward(front, back)
            replies.join()

    @staticmethod
    def forward(source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)


def a_proxy_that_restarts_for_two_seconds_costs_no_member(c):
    ports = mp.free_ports(8)
    routes = dict(zip(ports[:4], ports[4:]))
    addresses = [f"127.0.0.1:{port}" for port in routes]
    with contextlib.closing(Proxies(routes)) as proxies:
        for address, port in zip(addresses, routes.values()):
            listen = f"127.0.0.1:{port}"
            c.start(listen, addresses[:2], "--advertise", address, "--bootstrap-expect", "4", *OVER_TCP)
            c.nodes[address] = c.nodes.pop(listen)
        c.agree(addresses)
        time.sleep(2)  # in which a node without a proxy opens its silent connections
        assert [security.metrics(node).get(SILENT, 0) for node in c.nodes.values()] == [0] * 4

        observer = c.nodes[addresses[0]]
        mark = observer.mark()
        proxies.stop(ports[3])
        time.sleep(2)
        proxies.start(ports[3])
        observer.wait_event("ReachableMember", addresses[3], since=mark)
        c.agree(addresses)
        assert observer.find(lambda line: line["event"] == "MemberRemoved") is None


TESTS = [an_idle_node_is_removed_at_once_after_a_kill, a_busy_node_is_removed_at_once_after_a_kill,
         a_busy_node_with_tls_and_io_loops_is_removed_at_once_after_a_kill,
         a_node_of_the_same_host_is_removed_at_once_after_a_kill, a_proxy_that_restarts_for_two_seconds_costs_no_member]
