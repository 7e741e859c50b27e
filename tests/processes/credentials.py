# SPDX-License-Identifier: Apache-2.0
"""What a node may do with its credentials, how a cluster changes them, and sockets in a private directory. `run` has these tests beside its own."""

import os
import pathlib
import re
import signal
import subprocess

import muster_process as mp
import security

SECURITY_MD = pathlib.Path(__file__).resolve().parents[2] / "src" / "doc" / "operations" / "security.md"
EXIT_BAD_FLAG, EXIT_CANNOT_START, EXIT_JOIN_UNSUCCESSFUL, EXIT_INCOMPATIBLE = 2, 3, 5, 6


def issued(pki, name, *names):
    """Flags for a certificate of that authority with further names."""
    pem, key = security.issue(pki, name, extensions=f"subjectAltName={','.join(('IP:127.0.0.1', *names))}\nextendedKeyUsage=clientAuth,serverAuth")
    return ("--tls-ca", f"{pki}/ca.pem", "--tls-cert", pem, "--tls-key", key)


def newcomer(c, seeds, *flags):
    """A node that is not expected to get in. Its address."""
    address = f"127.0.0.1:{mp.free_ports(1)[0]}"
    c.start(address, seeds, *flags)
    return address


def refused_at_start(c, *flags):
    """What a node says that does not even start, and its exit code."""
    done = subprocess.run([c.options.node, "--backend", c.options.backend, *flags], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=60)
    assert len(done.stderr.splitlines()) == 1, done
    return done.returncode, done.stderr


def a_joiner_has_the_roles_and_the_data_center_of_its_certificate(c):
    pki = security.make_pki(c)
    asks = ("--tls-role-uri", "muster-role:{role}", "--tls-dc-uri", "muster-dc:{dc}")
    web = issued(pki, "web", "URI:muster-role:web", "URI:muster-role:team%20a", "URI:muster-dc:eu")
    addresses = c.form(3, *web, *asks, "--role", "web", "--role", "team a", "--dc", "eu")
    for claim, named in ((("--role", "admin", "--dc", "eu"), "muster-role:admin"), (("--role", "web", "--dc", "us"), "muster-dc:us"),
                         (("--role", "web"), "muster-dc:default")):
        code, said = refused_at_start(c, *web, *asks, *claim)
        assert code == EXIT_BAD_FLAG and named in said, (code, said)
        # One that does not look at its own certificate learns it from the member that it asks.
        thief = newcomer(c, addresses[:1], *web, *claim)
        assert c.nodes[thief].wait_exit(60) == EXIT_JOIN_UNSUCCESSFUL
        security.await_log(c, thief, named)
        assert "cluster.join.refused" in c.log_of(thief), c.log_of(thief)
        security.await_log(c, addresses[0], named)
        c.nodes.pop(thief).close()
    c.agree(addresses)
    assert security.metrics(c.nodes[addresses[0]])["transport.tls.joins.refused"] >= 3


def a_certificate_need_not_tell_the_clusters_name(c):
    pki = security.make_pki(c)
    command = re.search(r"^ *(hash=\S+\(.*\)) ", SECURITY_MD.read_text(), re.MULTILINE)[1]
    told = subprocess.run(["bash", "-c", f"cluster=test; {command}; printf %s $hash"], check=True, capture_output=True, text=True).stdout
    addresses = [f"127.0.0.1:{port}" for port in mp.free_ports(2)]
    pattern = ("--tls-uri", "muster://{cluster-hash}/{host}:{port}")
    for address in addresses:
        c.start(address, addresses, *issued(pki, address.replace(":", "-"), f"URI:muster://{told}/{address}"), *pattern)
    c.agree(addresses)
    assert b"test" not in subprocess.run(["openssl", "x509", "-in", f"{pki}/{addresses[0].replace(':', '-')}.pem", "-noout", "-ext", "subjectAltName"],
                                         check=True, capture_output=True).stdout


def a_running_cluster_changes_from_a_secret_to_certificates_and_back(c):
    pki = security.make_pki(c)
    secret, certificates = ("--tls-secret", f"{pki}/secret"), security.certificate_flags(pki)
    steps = [(*secret, *certificates, "--tls-also-takes", "certificates"), (*secret, *certificates, "--tls-also-takes", "secret"), certificates]
    addresses = c.form(3, *secret)
    for step in [*steps, steps[1], steps[0], secret]:
        for address in addresses:
            x, y = (other for other in addresses if other != address)
            waits = [security.flood(c, x, y), security.flood(c, y, x)]
            c.nodes[address].send("leave")
            assert c.nodes[address].wait_exit() == 0
            c.nodes[address].close()
            c.start(address, addresses[:2], *step)
            c.agree(addresses)
            for wait in waits + [security.flood(c, address, x), security.flood(c, x, address)]:
                wait()
        if step is certificates:
            a_secret_is_no_certificate(c, addresses, secret, pki)


def a_secret_is_no_certificate(c, addresses, secret, pki):
    """What was good for months is good for nothing when the cluster has changed."""
    thief = newcomer(c, addresses[:1], *secret)
    security.await_log(c, addresses[0], "accepts only certificates")
    security.await_log(c, thief, "presented a certificate")
    c.nodes.pop(thief).close()
    identity, key = pathlib.Path(pki, "secret").read_text().split()
    said = subprocess.run(["openssl", "s_client", "-connect", addresses[0], "-tls1_3", "-alpn", "muster/1", "-ciphersuites", "TLS_AES_128_GCM_SHA256",
                           "-psk_identity", identity, "-psk", key], input="", capture_output=True, text=True, timeout=60).stdout
    assert "Reused" not in said, said
    c.agree(addresses)


def nodes_with_other_credentials_are_named_while_links_are_plain(c):
    pki = security.make_pki(c)
    addresses = c.form(2, "--tls-secret", f"{pki}/secret", "--tls", "accept")
    other = newcomer(c, addresses[:1], *security.certificate_flags(pki), "--tls", "accept")
    assert c.nodes[other].wait_exit(60) == EXIT_INCOMPATIBLE
    for node in (other, addresses[0]):
        security.await_log(c, node, "transport.tls.takes-")
    code, said = refused_at_start(c, "--tls-secret", f"{pki}/secret", "--tls-also-takes", "certificates")
    assert code == EXIT_BAD_FLAG and "--tls-also-takes" in said, (code, said)


def nodes_of_one_host_meet_in_a_private_directory(c):
    directory = pathlib.Path(c.log_dir, "sockets")
    directory.mkdir(mode=0o700)
    flags = ("--same-host-directory", str(directory))
    addresses = c.form(3, *flags)
    for wait in [security.flood(c, a, b) for a in addresses for b in addresses if a != b]:
        wait()
    assert sum(security.metrics(c.nodes[a])["transport.links.same_host"] for a in addresses) >= 2
    before = set(directory.iterdir())
    assert len(before) == 3 and all(file.is_socket() for file in before), before
    c.nodes[addresses[2]].signal(signal.SIGKILL)
    c.nodes[addresses[2]].wait_exit()
    for file in before:
        os.utime(file, (0, 0))  # as if it had been left a while ago
    c.nodes[addresses[2]].close()
    c.start(addresses[2], addresses[:2], *flags)
    c.agree(addresses)
    after = set(directory.iterdir())
    assert len(after) == 3 and len(after & before) == 2, (before, after)
    # A node with another setting is a member like others, over TCP.
    abstract = newcomer(c, addresses[:1])
    c.agree([*addresses, abstract])
    security.flood(c, abstract, addresses[0])()
    for address in addresses:
        c.nodes[address].send("leave")
    for address in addresses:
        assert c.nodes[address].wait_exit(60) == 0
    assert not list(directory.iterdir())


def a_directory_that_is_not_private_is_named_at_start(c):
    folder = pathlib.Path(c.log_dir)
    (folder / "open").mkdir()
    (folder / "open").chmod(0o755)
    (folder / "link").symlink_to(folder)
    (folder / "file").write_text("")
    for name, why in (("missing", "mkdir -m 0700"), ("open", "0755"), ("link", "symbolic link"),
                      ("file", "not a directory")):
        code, said = refused_at_start(c, "--same-host-directory", f"{folder}/{name}")
        assert code == EXIT_CANNOT_START and f"{folder}/{name}" in said and why in said, (code, said)


TESTS = [a_joiner_has_the_roles_and_the_data_center_of_its_certificate, a_certificate_need_not_tell_the_clusters_name,
         a_running_cluster_changes_from_a_secret_to_certificates_and_back, nodes_with_other_credentials_are_named_while_links_are_plain,
         nodes_of_one_host_meet_in_a_private_directory, a_directory_that_is_not_private_is_named_at_start]
