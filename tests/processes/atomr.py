# SPDX-License-Identifier: Apache-2.0
"""muster-node and a mock of atomr-cluster 0.9.2 over real sockets. `run` has these tests beside its own."""

import signal
import socket
import struct
import subprocess

import muster_process as mp
import security


def tell_frame(target, manifest, payload, sender):
    """ClusterFrame::RemoteTell in bincode, for fields below 251 bytes."""
    def field(text):
        return bytes([len(text)]) + text.encode()

    body = b"\1" + field(target) + field(manifest) + field(payload) + b"\1" + field(sender)
    return struct.pack(">I", len(body)) + body


def start_with_links(c, peer_socket, *flags):
    """Returns the node, its atomr-cluster address, and the address of the mock."""
    peer = f"akka.tcp://Rust@127.0.0.1:{peer_socket.getsockname()[1]}"
    address = f"127.0.0.1:{mp.free_ports(1)[0]}"
    node = c.start(address, [], "--atomr-listen", "127.0.0.1:0", "--atomr-peer", peer, *flags)
    return node, node.wait_event("listening")["atomr"], peer


def atomr_tells_pass_in_both_directions(c):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(30)
        node, listener, peer = start_with_links(c, server, "--atomr-connections-max", "4")
        at = ("127.0.0.1", int(listener.rpartition(":")[2]))
        frame = tell_frame(f"{listener}/user/echo", "flood", "x" * 64, f"{peer}/user/me")
        # The crate opens a connection for each tell until one is established, and then reuses that one.
        for count in [1] * 100 + [900]:
            with socket.create_connection(at, 30) as connection:
                connection.sendall(frame * count)
        totals = {peer.partition("@")[2]: {"tells": 1000, "bytes": 64_000}}
        status = node.wait_status("1000 tells", lambda s: s["received"] == totals)
        assert len(status["members"]) == 1, status

        node.send(f"flood {peer} 20000 64")
        flooded = node.wait_event("flooded")
        assert flooded["queued"] == 20_000, flooded
        node.signal(signal.SIGTERM)
        connection, _ = server.accept()
        connection.settimeout(30)
        with connection, connection.makefile("rb") as stream:
            received = stream.read()
        expected = tell_frame(f"{peer}/system/flood", "flood", "x" * 64, f"{listener}/system/flood")
        assert received == expected * 20_000, len(received)
        assert node.wait_exit() == 0


def atomr_links_beside_required_tls_cause_a_warning(c):
    with socket.create_server(("127.0.0.1", 0)) as server:
        node, _, _ = start_with_links(c, server, *security.certificate_flags(security.make_pki(c)))
        node.signal(signal.SIGTERM)
        assert node.wait_exit() == 0
    assert "transport.atomr.bypasses_tls" in c.log_of(next(iter(c.nodes)))


def bad_atomr_flags_are_refused_by_name(c):
    for flag, value in [("--atomr-listen", "name:1"), ("--atomr-peer", "127.0.0.1:1"), ("--atomr-peer", "akka://Rust"),
                        ("--atomr-path-prefix", "/temp/"), ("--atomr-frame-timeout", "0")]:
        listen = [] if flag == "--atomr-listen" else ["--atomr-listen", "127.0.0.1:0"]
        run = subprocess.run([c.options.node, "--check-config", *listen, flag, value], capture_output=True, text=True,
                             timeout=30)
        assert run.returncode == 2 and flag in run.stderr, run


TESTS = [atomr_tells_pass_in_both_directions, atomr_links_beside_required_tls_cause_a_warning,
         bad_atomr_flags_are_refused_by_name]
