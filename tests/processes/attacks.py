# SPDX-License-Identifier: Apache-2.0
"""Attacks on encrypted clusters of real processes. During each of them tells go on, nobody healthy is accused, and what a node uses stays
within bounds that do not depend on the machine's speed. `run` has these tests beside its own."""

import contextlib
import os
import pathlib
import socket
import threading
import time

import muster_process as mp
import raw_peer
import security
import tls_peer
from machine import need_connections
from timing import LONG_ACCEPTABLE_PAUSE

KIB, MIB = 1024, 1024 * 1024
RESIDENT_GROWTH_MAX = 64 * MIB
RESIDENT_PER_CONNECTION_MAX = 64 * KIB  # unauthenticated_bytes_max; OpenSSL's own are in it
DESCRIPTORS_GROWTH_MAX = 64  # beside one for each attacking connection
CPU_PER_CONNECTION_MAX = 0.005  # s; ten times what a whole handshake takes
CPU_SHARE_MAX = 0.5  # of the time, for everything else
HANDSHAKE_TIMEOUT = 5  # TcpTransportOptions::handshake_timeout


class Stream:
    """Tells between all pairs of nodes, again and again, from a thread of its own. Each of them has to arrive."""

    EVERY, TELLS = 0.1, 20

    def __init__(self, c, addresses):
        self.c = c
        self.told = {(a, b): 0 for a in addresses for b in addresses if a != b}
        self.paused = set()
        self.lock = threading.Lock()
        self.ended = threading.Event()
        self._tell_round()  # an attack may end before the thread's first round
        self.thread = threading.Thread(target=self._tell, daemon=True)
        self.thread.start()

    def _tell(self):
        while not self.ended.wait(self.EVERY):
            self._tell_round()

    def _tell_round(self):
        with self.lock:
            for (a, b) in self.told:
                if not {a, b} & self.paused:
                    self.told[a, b] += self.TELLS
                    self.c.nodes[a].send(f"flood {b} {self.TELLS} 100")

    def pause(self, address):
        """Nothing is told to or by this node from now on, and everything that was has arrived."""
        with self.lock:
            self.paused.add(address)
        self.wait(lambda pair: address in pair)

    def resume(self, address):
        """It is a new process, which has heard nothing yet."""
        with self.lock:
            self.told.update({pair: 0 for pair in self.told if pair[1] == address})
            self.paused.discard(address)

    def wait(self, concerns=lambda pair: True):
        """Until all that was told has arrived: not one less, nor one twice."""
        with self.lock:
            wanted = {pair: count for pair, count in self.told.items() if concerns(pair)}
        for (a, b), count in wanted.items():
            self.c.nodes[b].wait_status(f"{count} tells from {a}", lambda s, a=a, n=count: heard(s, a) >= n)

    def finish(self):
        self.ended.set()
        self.thread.join()
        self._tell_round()  # tells also arrive after the attack
        self.wait()
        for (a, b), count in self.told.items():
            assert heard(self.c.nodes[b].status(), a) == count, f"{b} heard more of {a} than was told"
        return sum(self.told.values())


def heard(status, sender):
    return status["received"].get(sender, {}).get("tells", 0)


class Use:
    """What a process uses of its machine, and the most since the last begin()."""

    def __init__(self, pid):
        self.pid = pid
        self.begin()

    def begin(self):
        self.began = time.monotonic()
        self.before = self.most = self.now()

    def now(self):
        text = pathlib.Path(f"/proc/{self.pid}/status").read_text()
        resident = int(text[text.index("VmRSS:") + 6:].split(None, 1)[0]) * KIB
        ticks = pathlib.Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
        return resident, len(os.listdir(f"/proc/{self.pid}/fd")), sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    def look(self):
        self.most = tuple(map(max, self.most, self.now()))

    def check(self, connections):
        resident, descriptors, cpu = (most - before for most, before in zip(self.most, self.before))
        elapsed = time.monotonic() - self.began
        used = f"{resident / MIB:.1f} MiB, {descriptors} descriptors, {cpu:.2f} s CPU of {elapsed:.1f} s for {connections} connections"
        assert resident <= RESIDENT_GROWTH_MAX + RESIDENT_PER_CONNECTION_MAX * connections, used
        assert descriptors <= DESCRIPTORS_GROWTH_MAX + connections, used
        assert cpu <= CPU_PER_CONNECTION_MAX * connections + CPU_SHARE_MAX * elapsed, used
        return used


@contextlib.contextmanager
def undisturbed(c, addresses, connections):
    """What happens inside disturbs no node of the cluster; `connections`: of the attackers, to one node at most."""
    marks = {x: c.nodes[x].mark() for x in addresses}
    uses = {x: Use(c.nodes[x].process.pid) for x in addresses}
    ended = threading.Event()

    def look():
        while not ended.wait(0.1):
            for use in uses.values():
                use.look()
    watching = threading.Thread(target=look, daemon=True)
    watching.start()
    stream = Stream(c, addresses)
    try:
        yield uses
        assert stream.finish() > 0
    finally:
        stream.ended.set()
        ended.set()
        watching.join()
    for use in uses.values():
        use.look()
        use.check(connections)
    c.agree(addresses)
    for x in addresses:
        events = {line["event"] for line in c.nodes[x].lines[marks[x]:]}
        assert not events & {"UnreachableMember", "MemberJoined", "MemberLeft", "MemberDowned", "MemberRemoved", "end_of_output"}, events


def logged(c, address, code, words, peer):
    """The node says what happened, and at which endpoint."""
    deadline = time.monotonic() + 30
    while not any(code in line and words in line and peer in line for line in c.log_of(address).splitlines()):
        assert time.monotonic() < deadline, (code, words, peer, c.log_of(address)[-3000:])
        time.sleep(0.02)


def counted(c, address, name):
    return security.metrics(c.nodes[address]).get(name, 0)


def uid_of(c, address):
    return c.nodes[address].status()["uid"]


class Attacker:
    """Has credentials of the cluster. Each connection comes from another address, so that each is logged."""

    def __init__(self, c, victim, credentials):
        self.c, self.victim, self.credentials = c, victim, credentials
        self.me = tls_peer.Incarnation()
        self.place = 0

    def connect(self, credentials=None):
        self.place += 1
        return tls_peer.TlsPeer(self.victim, credentials or self.credentials, bound_to=(f"127.0.1.{self.place}", 0))

    def endpoint(self, peer):
        return "%s:%d" % peer.socket.getsockname()

    def says(self, own, uid, signer, *more, to=None):
        """Hello on a new connection, and what it answers up to its end."""
        peer = self.connect()
        peer.send(peer.hello("test", own, uid, to or self.victim, signer), *more)
        return peer, peer.receive_all()

    def is_refused(self, own, uid, signer, why, **words):
        before = counted(self.c, self.victim, "transport.tls.refused")
        peer, answer = self.says(own, uid, signer, **words)
        assert answer == b"", f"it is told something: {answer}"
        # The peer may see the connection end before the node has counted the refusal.
        logged(self.c, self.victim, "transport.handshake.failed", why, self.endpoint(peer))
        assert counted(self.c, self.victim, "transport.tls.refused") == before + 1


def who_has_credentials_speaks_for_itself_alone(c):
    pki = security.make_pki(c)
    name, secret = pathlib.Path(pki, "secret").read_text().split()
    nowhere = f"127.0.0.1:{mp.free_ports(1)[0]}"
    for flags, credentials in (
            (security.certificate_flags(pki), tls_peer.Credentials((f"{pki}/127.0.0.1.pem", f"{pki}/127.0.0.1.key"))),
            (("--tls-secret", f"{pki}/secret"), tls_peer.Credentials(secret=(name, bytes.fromhex(secret))))):
        addresses = c.form(3, *flags, *LONG_ACCEPTABLE_PAUSE)
        a, b, _ = addresses
        thief = Attacker(c, a, credentials)
        with undisturbed(c, addresses, 20):
            # In another's name, in the node's own, without a proof, with that of another connection.
            thief.is_refused(b, uid_of(c, b), thief.me, "sent an invalid proof of its uid")
            thief.is_refused(b, uid_of(c, b), None, "sent no proof of its uid")
            thief.is_refused(a, uid_of(c, a), thief.me, "sent an invalid proof of its uid")
            thief.is_refused(nowhere, 4711, thief.me, "sent an invalid proof of its uid")
            first, second = thief.connect(), thief.connect()
            hello = first.hello("test", nowhere, thief.me.uid, a, thief.me)
            second.send(hello)
            assert second.receive_all() == b"", "a proof is good for one connection"
            first.close()
            # A proven uid at an address that belongs to the node itself, to another member, to nobody.
            peer, answer = thief.says(a, thief.me.uid, thief.me)
            assert answer and b"test" in answer, "who has credentials is told what is wrong"
            logged(c, a, "transport.handshake.refused", "", thief.endpoint(peer))
            for own, code in ((b, "transport.claim.taken"), (nowhere, "transport.claim.unanswered")):
                peer, _ = thief.says(own, thief.me.uid, thief.me, raw_peer.join("test", own, thief.me.uid))
                logged(c, a, code, "", thief.endpoint(peer))
            # In the names of others over a link of its own, which is proven; then under another identity.
            peer = thief.connect()
            peer.send(peer.hello("test", nowhere, thief.me.uid, a, thief.me), raw_peer.join("test", b, uid_of(c, b)),
                      raw_peer.join("test", "127.0.0.1:1", 4713))
            logged(c, a, "transport.frame.foreign", "", thief.endpoint(peer))
            other = tls_peer.Incarnation()
            changed = thief.connect()
            changed.send(changed.hello("test", nowhere, other.uid, a, other))
            thief.is_refused(nowhere, thief.me.uid, other, "sent an invalid proof of its uid")
            peer.close()
            changed.close()
        for address in addresses:
            c.nodes.pop(address).close()


def what_was_recorded_is_worth_nothing(c):
    pki = security.make_pki(c)
    addresses = c.form(3, *security.certificate_flags(pki), *LONG_ACCEPTABLE_PAUSE)
    a = addresses[0]
    thief = Attacker(c, a, tls_peer.Credentials((f"{pki}/127.0.0.1.pem", f"{pki}/127.0.0.1.key")))
    nowhere = f"127.0.0.1:{mp.free_ports(1)[0]}"
    with undisturbed(c, addresses, 10):
        recorded = thief.connect()
        recorded.send(recorded.hello("test", nowhere, thief.me.uid, a, thief.me))
        assert recorded.receive(), "it is good, so it is answered"
        # The whole connection once more, word for word.
        before = counted(c, a, "transport.handshakes.failed")
        with socket.create_connection(a.rsplit(":", 1), timeout=10, source_address=("127.0.2.1", 0)) as again:
            again.sendall(recorded.said)
            with contextlib.suppress(ConnectionError):
                while again.recv(65536):
                    pass
        logged(c, a, "transport.handshake.failed", "", "127.0.2.1:")
        assert counted(c, a, "transport.handshakes.failed") > before
        # One record a second time, and one that was sealed for another connection.
        for foreign in (False, True):
            peer, other = thief.connect(), thief.connect()
            for one in (peer, other):
                one.send(one.hello("test", nowhere, thief.me.uid, a, thief.me))
                assert one.receive()
            sealed = (other if foreign else peer).seal(raw_peer.goodbye(0))
            peer.send_sealed(sealed if foreign else sealed + sealed)
            peer.receive_all()
            other.close()
        recorded.close()


def credentials_that_are_not_good_let_nobody_in(c):
    """Those that the tests of security.py leave out, because Python's ssl cannot say them."""
    pki = security.make_pki(c)
    name, secret = pathlib.Path(pki, "secret").read_text().split()
    good = (f"{pki}/127.0.0.1.pem", f"{pki}/127.0.0.1.key")
    kinds = {
        "certificates": (security.certificate_flags(pki), (
            ("not valid yet", tls_peer.Credentials(security.issue_later(pki, "later"))),
            ("a secret in place of a certificate", tls_peer.Credentials(secret=(name, bytes.fromhex(secret)))),
            ("TLS 1.2", tls_peer.Credentials(good, newest=tls_peer.TLS_1_2)))),
        "secret": (("--tls-secret", f"{pki}/secret"), (
            ("an unknown id", tls_peer.Credentials(secret=("who", bytes.fromhex(secret)))),
            ("another secret", tls_peer.Credentials(secret=(name, bytes(32)))),
            ("a certificate in place of a secret", tls_peer.Credentials(good)),
            ("TLS 1.2", tls_peer.Credentials(secret=(name, bytes.fromhex(secret)), newest=tls_peer.TLS_1_2)))),
    }
    for flags, refused in kinds.values():
        (a,) = c.form(1, *flags)
        thief = Attacker(c, a, None)
        for what, credentials in refused:
            before = counted(c, a, "transport.tls.refused")
            try:
                peer = thief.connect(credentials)
                peer.send(peer.hello("test", "127.0.0.1:1", thief.me.uid, a, thief.me))
                assert peer.receive_all() == b"", what
            except (tls_peer.Refused, ConnectionError):
                pass
            logged(c, a, "transport.handshake.failed", "", f"127.0.1.{thief.place}:")
            assert counted(c, a, "transport.tls.refused") == before + 1, what
        c.nodes.pop(a).close()


class Path:
    """Somebody between a node and everybody who dials it, who can do what he likes with the bytes. It advertises his address."""

    def __init__(self, to):
        self.to = to
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        self.meddle = None  # bytes -> bytes, once, then it is None again
        self.plain = False  # answers itself, as a node without TLS would
        self.connections = 0
        self.carries = set()  # sockets of open connections
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                here, _ = self.listener.accept()
                self.connections += 1
                if self.plain:
                    threading.Thread(target=self._answer, args=(here,), daemon=True).start()
                    continue
                try:
                    there = socket.create_connection(self.to.rsplit(":", 1))
                except OSError:
                    here.close()
                    continue
                for one, other in ((here, there), (there, here)):
                    threading.Thread(target=self._pass, args=(one, other), daemon=True).start()

    def _pass(self, one, other):
        self.carries.add(one)
        with contextlib.suppress(OSError):
            while said := one.recv(65536):
                meddle = self.meddle
                if meddle and len(said) > 20:
                    self.meddle = None
                    said = meddle(said)
                other.sendall(said)
        self.carries.discard(one)
        for end in (one, other):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def _answer(self, here):
        with contextlib.suppress(OSError):
            here.recv(65536)
            here.sendall(raw_peer.hello("test", self.address, 1, self.address))
            here.recv(65536)
            here.close()

    def close(self):
        self.listener.close()


def changed(said):
    return said[:-1] + bytes([said[-1] ^ 1])


def somebody_on_the_path_breaks_connections_and_nothing_else(c):
    pki = security.make_pki(c)
    flags = (*security.certificate_flags(pki), "--same-host", "off")
    paths = [Path(f"127.0.0.1:{port}") for port in mp.free_ports(3)]
    addresses = [path.address for path in paths]
    for path in paths:
        c.start(path.to, addresses[:1], *flags, "--advertise", path.address)
        c.nodes[path.address] = c.nodes.pop(path.to)
    c.agree(addresses)
    marks = {x: c.nodes[x].mark() for x in addresses}
    stream = Stream(c, addresses)
    try:
        for how in (changed, lambda said: said + said, lambda said: said[:-7], lambda said: b"\0\0\0\1x", lambda said: said[::-1]):
            for path in paths:
                path.meddle = how
            deadline = time.monotonic() + 30
            # Until something has passed. One connection serves both nodes of a pair, so it may be that nobody has dialled one of the three.
            while all(path.meddle for path in paths) or any(path.meddle and path.carries for path in paths):
                assert time.monotonic() < deadline, "nothing goes through the paths"
                time.sleep(0.02)
            for path in paths:
                path.meddle = None
            # What is told from now on arrives over other connections.
            for x, y in stream.told:
                mark = c.nodes[y].mark()
                while not c.nodes[y].find(lambda line, x=x: line["event"] == "received" and line["from"] == x, mark):
                    c.nodes[x].send(f"tell {y} /user/still-there yes")
                    assert time.monotonic() < deadline + 30, (x, y)
                    time.sleep(0.05)
        c.agree(addresses)
        for x in addresses:
            events = {line["event"] for line in c.nodes[x].lines[marks[x]:]}
            assert not events & {"MemberDowned", "MemberRemoved", "end_of_output"}, events
    finally:
        stream.ended.set()
        stream.thread.join()
    # Who answers without TLS is not believed, and no word of the cluster is said to him.
    paths[0].plain = True
    late = f"127.0.0.1:{mp.free_ports(1)[0]}"
    c.start(late, addresses[:1], *flags, name="late")
    security.await_log(c, late, "its tls setting is off")
    assert not c.nodes[late].status()["joined"]
    for path in paths:
        path.close()


def two_thousand_slow_handshakes_hold_up_nobody(c):
    strangers_count = 2000
    need_connections(strangers_count)
    pki = security.make_pki(c)
    addresses = c.form(3, "--tls-secret", f"{pki}/secret", *LONG_ACCEPTABLE_PAUSE)
    host, port = addresses[0].rsplit(":", 1)
    hello = client_hello(pki)
    strangers = []
    try:
        with undisturbed(c, addresses, strangers_count) as uses:
            descriptors_before = uses[addresses[0]].now()[1]
            strangers += [socket.create_connection((host, int(port)), timeout=30) for _ in range(strangers_count)]
            began = time.monotonic()
            for second in range(HANDSHAKE_TIMEOUT + 1):
                for stranger in strangers:
                    with contextlib.suppress(ConnectionError):
                        stranger.sendall(hello[second:second + 1])
                time.sleep(max(0.0, began + second + 1 - time.monotonic()))
            deadline = time.monotonic() + 30
            while uses[addresses[0]].now()[1] > descriptors_before + DESCRIPTORS_GROWTH_MAX:
                assert time.monotonic() < deadline, "the handshakes do not end at their time-out"
                time.sleep(0.1)
        while (ended := counted(c, addresses[0], "transport.handshakes.timed_out")) < strangers_count:
            assert time.monotonic() < deadline, f"{ended} of {strangers_count} handshakes were given up"
            time.sleep(0.1)
        logged(c, addresses[0], "transport.handshake.timed_out", "", "127.0.0.1:")
    finally:
        for stranger in strangers:
            stranger.close()


def client_hello(pki):
    """The first flight of somebody who has the secret, so that the other side begins to calculate."""
    name, secret = pathlib.Path(pki, "secret").read_text().split()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        def hang_up():
            connection, _ = listener.accept()
            connection.recv(1)
            connection.close()
        threading.Thread(target=hang_up, daemon=True).start()
        recorded = bytearray()

        class Recorder(tls_peer.TlsPeer):
            def send_sealed(self, sealed):
                recorded.extend(sealed)
                super().send_sealed(sealed)
        with contextlib.suppress(tls_peer.Refused):
            Recorder("127.0.0.1:%d" % listener.getsockname()[1], tls_peer.Credentials(secret=(name, bytes.fromhex(secret))))
    return bytes(recorded)


def a_flood_of_handshakes_costs_what_it_costs_and_leaves_nothing(c):
    pki = security.make_pki(c)
    addresses = c.form(3, "--tls-secret", f"{pki}/secret", *LONG_ACCEPTABLE_PAUSE)
    host, port = addresses[0].rsplit(":", 1)
    hello = client_hello(pki)
    warm_up, handshakes = 200, 100_000 if c.options.long else 1000

    def knock(count):
        for _ in range(count):
            with contextlib.suppress(OSError), socket.create_connection((host, int(port)), timeout=30) as stranger:
                stranger.sendall(hello)
                stranger.recv(65536)  # the other side has calculated its answer

    with undisturbed(c, addresses, warm_up + handshakes) as uses:
        knock(warm_up)
        resident_before = uses[addresses[0]].now()[0]
        knocking = [threading.Thread(target=knock, args=(handshakes // 4,), daemon=True) for _ in range(4)]
        for thread in knocking:
            thread.start()
        joining = f"127.0.0.1:{mp.free_ports(1)[0]}"
        c.start(joining, [], "--tls-secret", f"{pki}/secret", "--no-join", name="joining")
        mark = c.nodes[joining].mark()
        c.nodes[joining].wait_event("listening")
        c.nodes[addresses[0]].send(f"tell {joining} /user/echo hello")  # what a node dials itself waits for no stranger
        c.nodes[joining].wait_event("received", since=mark)
        for thread in knocking:
            thread.join()
        grown = uses[addresses[0]].now()[0] - resident_before
        assert grown < 16 * MIB, f"{handshakes} handshakes left {grown / MIB:.1f} MiB"
    return f"{grown / MIB:.1f} MiB more after {handshakes} handshakes"


def a_cluster_of_five_goes_from_plain_links_to_tls_and_loses_no_tell(c):
    """Not counted is only what would be told to or by a node from its leave until it is Up again."""
    pki = security.make_pki(c)
    flags = security.certificate_flags(pki)
    addresses = c.form(5)
    stream = Stream(c, addresses)
    try:
        for step in ("accept", "prefer", "require"):
            for address in addresses:
                stream.pause(address)
                c.nodes[address].send("leave")
                assert c.nodes[address].wait_exit() == 0
                c.nodes[address].close()
                c.start(address, [x for x in addresses if x != address][:2], *flags, "--tls", step)
                c.agree(addresses)
                stream.resume(address)
        assert stream.finish() > 0
    finally:
        stream.ended.set()
    plain = f"127.0.0.1:{mp.free_ports(1)[0]}"
    c.start(plain, addresses[:1], name="plain")
    security.await_log(c, plain, "the peer requires TLS")
    assert not c.nodes[plain].status()["joined"]
    c.agree(addresses)


TESTS = [who_has_credentials_speaks_for_itself_alone, what_was_recorded_is_worth_nothing, credentials_that_are_not_good_let_nobody_in,
         somebody_on_the_path_breaks_connections_and_nothing_else, two_thousand_slow_handshakes_hold_up_nobody,
         a_flood_of_handshakes_costs_what_it_costs_and_leaves_nothing, a_cluster_of_five_goes_from_plain_links_to_tls_and_loses_no_tell]
