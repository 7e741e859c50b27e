# SPDX-License-Identifier: Apache-2.0
"""Encrypted clusters of real processes, and who tries to get in. `run` has these tests beside its own."""

import pathlib
import signal
import socket
import ssl
import subprocess
import time

import muster_process as mp
import raw_peer
from timing import LONG_ACCEPTABLE_PAUSE

TEST_PKI = pathlib.Path(__file__).resolve().parents[2] / "src" / "tools" / "test_pki"
REFUSAL_BYTES = 7  # an alert that there is TLS: all that a peer without it is told


def make_pki(c, name="pki", hosts=("127.0.0.1",)):
    folder = pathlib.Path(c.log_dir, name)
    subprocess.run([TEST_PKI, folder, *hosts], check=True, capture_output=True)
    return folder


def certificate_flags(pki, host="127.0.0.1"):
    return ("--tls-ca", f"{pki}/ca.pem", "--tls-cert", f"{pki}/{host}.pem", "--tls-key", f"{pki}/{host}.key")


def issue(pki, name, *, days=30, extensions="subjectAltName=IP:127.0.0.1\nextendedKeyUsage=clientAuth,serverAuth"):
    """A further certificate of that authority; with 0 days it expires within a second."""
    files = {kind: pathlib.Path(pki, f"{name}.{kind}") for kind in ("key", "csr", "pem", "ext")}
    files["ext"].write_text(extensions)
    for command in (["req", "-newkey", "ed25519", "-nodes", "-keyout", files["key"], "-out", files["csr"], "-subj", f"/CN={name}"],
                    ["x509", "-req", "-in", files["csr"], "-CA", f"{pki}/ca.pem", "-CAkey", f"{pki}/ca.key", "-CAcreateserial",
                     "-days", str(days), "-out", files["pem"], "-extfile", files["ext"]]):
        subprocess.run(["openssl", *command], check=True, capture_output=True)
    return str(files["pem"]), str(files["key"])


LATER = """[ca]
default_ca = here
[here]
database = {pki}/issued
serial = {pki}/serial
new_certs_dir = {pki}
default_md = default
policy = any
x509_extensions = node
[any]
commonName = supplied
[node]
subjectAltName = IP:127.0.0.1
extendedKeyUsage = clientAuth,serverAuth
"""


def issue_later(pki, name):
    """One that is valid from 2090 on."""
    issue(pki, name)  # for its request
    pathlib.Path(pki, "issued").touch()
    pathlib.Path(pki, "serial").write_text("77\n")
    pathlib.Path(pki, "later.conf").write_text(LATER.format(pki=pki))
    subprocess.run(["openssl", "ca", "-batch", "-notext", "-config", f"{pki}/later.conf", "-cert", f"{pki}/ca.pem", "-keyfile",
                    f"{pki}/ca.key", "-in", f"{pki}/{name}.csr", "-out", f"{pki}/{name}.pem", "-startdate", "20900101000000Z", "-enddate",
                    "20910101000000Z"], check=True, capture_output=True)
    return f"{pki}/{name}.pem", f"{pki}/{name}.key"


def metrics(node):
    mark = node.mark()
    node.send("metrics")
    return node.wait_event("metrics", None, 30, mark)


def await_log(c, address, words, timeout=30):
    """A thread of its own writes the log."""
    deadline = time.monotonic() + timeout
    while words not in c.log_of(address):
        assert time.monotonic() < deadline, (words, c.log_of(address))
        time.sleep(0.02)


def flood(c, sender, recipient, count=1000):
    """Tells that all have to arrive."""
    def told():
        return c.nodes[recipient].status()["received"].get(sender, {}).get("tells", 0)
    before = told()
    c.nodes[sender].send(f"flood {recipient} {count} 100")
    return lambda: c.nodes[recipient].wait_status(
        f"{count} tells", lambda s: s["received"].get(sender, {}).get("tells", 0) == before + count)


def answer_to(address, said=b"", certificate=None, protocols=("muster/1",), timeout=10):
    """What a stranger with TLS gets to hear after `said`: everything up to the end of the connection."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    if protocols:
        context.set_alpn_protocols(list(protocols))
    if certificate:
        context.load_cert_chain(*certificate)
    host, port = address.rsplit(":", 1)
    heard = b""
    try:
        with socket.create_connection((host, int(port)), timeout=timeout) as plain, context.wrap_socket(plain) as secured:
            secured.sendall(said)
            while more := secured.recv(65536):
                heard += more
    except (ssl.SSLError, ConnectionError):
        pass
    return heard


def plain_answer_to(address, said):
    host, port = address.rsplit(":", 1)
    heard = b""
    try:
        with socket.create_connection((host, int(port)), timeout=10) as plain:
            plain.sendall(said)
            while more := plain.recv(65536):
                heard += more
    except ConnectionError:
        pass
    return heard


def nodes_with_certificates_or_a_secret_are_one_cluster(c):
    pki = make_pki(c)
    for flags in (certificate_flags(pki), ("--tls-secret", f"{pki}/secret")):
        addresses = c.form(3, *flags)
        for wait in [flood(c, a, b) for a in addresses for b in addresses if a != b]:
            wait()
        for address in addresses:
            seen = metrics(c.nodes[address])
            assert seen.get("transport.tls.refused", 0) == 0, seen
        for address in addresses:
            c.nodes.pop(address).close()


def nobody_without_credentials_learns_anything_or_disturbs_anybody(c):
    pki = make_pki(c)
    foreign = make_pki(c, "foreign")
    addresses = c.form(3, *certificate_flags(pki), *LONG_ACCEPTABLE_PAUSE)
    a, b, _ = addresses
    marks = {x: c.nodes[x].mark() for x in addresses}
    uid = c.nodes[b].status()["uid"]
    # As a member, as the node itself, as nobody.
    hellos = [raw_peer.hello("test", b, uid, a), raw_peer.hello("test", a, c.nodes[a].status()["uid"], a),
              raw_peer.hello("test", "127.0.0.1:1", 1, a)]
    expired = issue(pki, "expired", days=0)
    time.sleep(1.1)  # its last second has to be over
    certificates = {
        "none": None,
        "of a foreign authority": (f"{foreign}/127.0.0.1.pem", f"{foreign}/127.0.0.1.key"),
        "self-signed": (f"{foreign}/ca.pem", f"{foreign}/ca.key"),
        "expired": expired,
        "for servers only": issue(pki, "server", extensions="subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth"),
        "of another host": issue(pki, "other", extensions="subjectAltName=IP:10.0.0.1\nextendedKeyUsage=clientAuth"),
        "good, but without a proof of the uid": (f"{pki}/127.0.0.1.pem", f"{pki}/127.0.0.1.key"),
    }
    before = metrics(c.nodes[a]).get("transport.tls.refused", 0)
    for name, certificate in certificates.items():
        for hello in hellos:
            heard = answer_to(a, hello + raw_peer.join("test", "127.0.0.1:1", 1), certificate)
            assert heard == b"", (name, heard)
    for hello in hellos:
        heard = plain_answer_to(a, hello)
        assert len(heard) <= REFUSAL_BYTES, heard
    assert answer_to(a, hellos[0], certificates["good, but without a proof of the uid"], protocols=()) == b""
    # A peer may see its connection end before the node has counted the refusal.
    expected, deadline = len(hellos) * (len(certificates) + 1) + 1, time.monotonic() + 30
    while (refused := metrics(c.nodes[a])["transport.tls.refused"] - before) < expected:
        assert time.monotonic() < deadline, f"{refused} of {expected} refusals are counted"
    assert refused == expected, refused
    # On a node of its own each, since the log has a rate limit for one peer.
    answer_to(b, hellos[0], certificates["good, but without a proof of the uid"])
    plain_answer_to(b, hellos[0])
    for node, reasons in ((a, ("did not return a certificate", "certificate is refused")),
                          (b, ("sent no proof of its uid", "which this node requires"))):
        for reason in reasons:
            await_log(c, node, reason)
    for wait in [flood(c, x, y) for x in addresses for y in addresses if x != y]:
        wait()
    c.agree(addresses)
    for x in addresses:
        events = [line["event"] for line in c.nodes[x].lines[marks[x]:]]
        assert "UnreachableMember" not in events and "MemberLeft" not in events, events


def a_killed_node_is_removed_under_tls_too(c):
    pki = make_pki(c)
    addresses = c.form(4, *certificate_flags(pki), *LONG_ACCEPTABLE_PAUSE)  # so that silence alone takes over 2 s
    marks = {x: c.nodes[x].mark() for x in addresses}
    c.nodes[addresses[2]].signal(signal.SIGKILL)
    killed = time.monotonic()
    rest = [x for x in addresses if x != addresses[2]]
    for x in rest:
        noticed = c.nodes[x].wait_event("UnreachableMember", addresses[2], 60, marks[x])["received_at"]
        assert noticed - killed < 2, "its connections did not tell, only its silence did"
    c.agree(rest)


def files_that_do_not_fit_are_named_at_start(c):
    pki = make_pki(c)
    other = make_pki(c, "other")
    good = dict(zip(*[iter(certificate_flags(pki))] * 2))
    expired = issue(pki, "expired", days=0)
    time.sleep(1.1)  # as above
    short = pathlib.Path(c.log_dir, "short")
    short.write_text("id 1234\n")
    short.chmod(0o600)
    open_key = pathlib.Path(c.log_dir, "open.key")
    open_key.write_bytes(pathlib.Path(good["--tls-key"]).read_bytes())
    open_key.chmod(0o644)
    for changed, code, words in (
            ({"--tls-key": f"{other}/127.0.0.1.key"}, 2, ("127.0.0.1.key", "key does not match")),
            ({"--tls-key": str(open_key)}, 2, ("open.key", "0644")),
            ({"--tls-ca": f"{other}/ca.pem"}, 2, ("127.0.0.1.pem", "CAs do not accept")),
            ({"--tls-ca": c.log_dir}, 2, (c.log_dir, "directory")),
            ({"--tls-cert": expired[0], "--tls-key": expired[1]}, 3, ("expired.pem", "clock")),
            ({"--tls-secret": str(short)}, 2, ("--tls-secret", "one kind")),
            (None, 2, ("short", "32")),
            ({"--tls-ca": ""}, 2, ("--tls-ca",))):
        flags = {"--tls-secret": str(short)} if changed is None else {**good, **changed}
        flags["--backend"] = c.options.backend
        done = subprocess.run([c.options.node, *(part for flag in flags.items() for part in flag)], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=60)
        assert done.returncode == code, (changed, done)
        assert len(done.stderr.splitlines()) == 1 and all(word in done.stderr for word in words), (changed, done.stderr)


TESTS = [nodes_with_certificates_or_a_secret_are_one_cluster, nobody_without_credentials_learns_anything_or_disturbs_anybody,
         a_killed_node_is_removed_under_tls_too, files_that_do_not_fit_are_named_at_start]
