# SPDX-License-Identifier: Apache-2.0
"""Credentials of running nodes: the documented recipes, reloads and revocation. `run` includes these tests."""

import contextlib
import http.client
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import urllib.parse
from typing import Any

import files
import management
import muster_process as mp
import security

OPERATIONS = management.ROOT / "src" / "doc" / "operations"
OLD_TOKEN, NEW_TOKEN = "the-old-read-token", "the-new-read-token"
EXPIRY = "transport.tls.certificate.expiry_timestamp_seconds"


def openssl(folder: pathlib.Path, *arguments: str) -> None:
    done = subprocess.run(["openssl", *arguments], cwd=folder, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, (arguments, done.stdout, done.stderr)


def write_crl(pki: pathlib.Path, *revoked: str) -> str:
    (pki / "index").touch()
    (pki / "crl.conf").write_text("[ca]\ndefault_ca = c\n[c]\ndatabase = index\ndefault_md = default\n")
    ca = ("ca", "-config", "crl.conf", "-cert", "ca.pem", "-keyfile", "ca.key")
    for certificate in revoked:
        openssl(pki, *ca, "-revoke", certificate)
    openssl(pki, *ca, "-gencrl", "-crldays", "1", "-out", "crl.new")
    return str((pki / "crl.new").replace(pki / "crl.pem"))


def https_flags(pki: pathlib.Path) -> tuple[str, ...]:
    return ("--management-listen", "127.0.0.1:0", "--management-tls-cert", f"{pki}/127.0.0.1.pem",
            "--management-tls-key", f"{pki}/127.0.0.1.key")


def connect(url: str, context: ssl.SSLContext, session: ssl.SSLSession | None = None) -> ssl.SSLSocket:
    plain = socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(url).port), timeout=30)
    return context.wrap_socket(plain, server_hostname="127.0.0.1", session=session)


def get(connection: socket.socket, path: str, token: str = "") -> http.client.HTTPResponse:
    connection.sendall(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {token}\r\n\r\n".encode())
    response = http.client.HTTPResponse(connection)
    response.begin()
    return response


def expect_end(connection: socket.socket) -> None:
    """Reads until the node closes the connection. The timeout is below an event stream's comment interval."""
    connection.settimeout(8)
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        while connection.recv(65536):
            pass


def the_documented_recipes_pass_strict_verification(c: Any) -> None:
    for page, purposes in (("security.md", ("sslclient", "sslserver")), ("operations.md", ("sslserver",))):
        recipes = re.findall(r"^    openssl req -x509.*?(?=^    muster-node)", (OPERATIONS / page).read_text(),
                             re.MULTILINE | re.DOTALL)
        assert len(recipes) == 1, (page, recipes)
        folder = pathlib.Path(c.log_dir, page)
        folder.mkdir()
        subprocess.run(["bash", "-euc", recipes[0]], cwd=folder, check=True, capture_output=True, timeout=60)
        for purpose in purposes:
            openssl(folder, "verify", "-x509_strict", "-purpose", purpose, "-verify_ip", "10.0.0.1",
                    "-CAfile", "ca.pem", "node.pem")


def metrics_pass_promtool_with_tls(c: Any) -> None:
    pki = security.make_pki(c)
    (address,) = c.form(1, *security.certificate_flags(pki), *https_flags(pki), "--management-metrics-of-peers")
    code, text, error = management.muster(c, "--ca-file", f"{pki}/ca.pem", "metrics",
                                          urls=[management.url_of(c, address)])
    assert code == 0, error
    for name in re.findall(r"muster_\w+_(?:certificate|credentials)_\w+", (OPERATIONS / "alerts.yml").read_text()):
        assert f"\n{name} " in text, name
    if tool := management.promtool():
        done = subprocess.run([tool, "check", "metrics"], input=text, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done


def sighup_reloads_certificates_and_keeps_the_old_ones_when_the_new_do_not_fit(c: Any) -> None:
    pki = security.make_pki(c)
    (address,) = c.form(1, *security.certificate_flags(pki), *https_flags(pki), "--credentials-reload-interval", "0")
    node = c.nodes[address]
    before = security.metrics(node)[EXPIRY]
    certificate, key = security.issue(pki, "renewed", days=10)
    files.copy(certificate, pki / "127.0.0.1.pem")
    node.signal(signal.SIGHUP)
    security.await_log(c, address, "node.credentials.reload_failed")
    assert "key does not match" in c.log_of(address) and security.metrics(node)[EXPIRY] == before
    files.copy(key, pki / "127.0.0.1.key")
    node.signal(signal.SIGHUP)
    management.wait_until("the reload", lambda: security.metrics(node)["node.credentials.stale"] == 0)
    management.wait_until("the new expiry", lambda: security.metrics(node)[EXPIRY] < before)
    with connect(management.url_of(c, address), ssl.create_default_context(cafile=pki / "ca.pem")) as connection:
        assert "renewed" in str(connection.getpeercert())


def sighup_follows_new_file_names(c: Any) -> None:
    pki = security.make_pki(c)
    settings = pki / "node.toml"

    def configure(name: str, days: int, token: str) -> None:
        certificate, key = pki / f"{name}.pem", pki / f"{name}.key"
        for new, watched in zip(security.issue(pki, "staged", days=days), (certificate, key)):
            files.copy(new, watched)
        files.replace(pki / f"{name}.token", token)
        files.replace(settings, f'tls-cert = "{certificate}"\ntls-key = "{key}"\n'
                                f'management-read-token-file = "{pki}/{name}.token"\n')

    configure("first", 20, OLD_TOKEN)
    (address,) = c.form(1, "--config", str(settings), "--tls-ca", f"{pki}/ca.pem", "--management-listen", "127.0.0.1:0",
                        "--credentials-reload-interval", "20ms")
    node, url = c.nodes[address], management.url_of(c, address)
    before = security.metrics(node)[EXPIRY]
    configure("second", 10, NEW_TOKEN)
    node.signal(signal.SIGHUP)
    security.await_log(c, address, "muster_node.config.reloaded")
    assert "needs_restart" not in c.log_of(address) and security.metrics(node)[EXPIRY] < before
    assert [management.ask(url + "/cluster/members", token=token)[0] for token in (OLD_TOKEN, NEW_TOKEN)] == [401, 200]
    configure("second", 40, NEW_TOKEN)
    management.wait_until("the new files are watched", lambda: security.metrics(node)[EXPIRY] > before)


def check_config_reports_a_certificate_for_another_host(c: Any) -> None:
    flags = security.certificate_flags(security.make_pki(c))
    done = subprocess.run([c.options.node, "--check-config", "--listen", "127.0.0.2:2551", *flags],
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 3 and "does not cover 127.0.0.2: it has IP:127.0.0.1" in done.stderr, done


def a_removed_token_ends_its_event_stream(c: Any) -> None:
    tokens = pathlib.Path(c.log_dir, "tokens")
    tokens.write_text(f"\ufeff{OLD_TOKEN} \r\n{NEW_TOKEN}\r\n", encoding="utf-8")
    (address,) = c.form(1, "--management-listen", "127.0.0.1:0", "--management-read-token-file", str(tokens),
                        "--credentials-reload-interval", "20ms")
    url = management.url_of(c, address)
    at = ("127.0.0.1", urllib.parse.urlsplit(url).port)
    with socket.create_connection(at, timeout=30) as ends, socket.create_connection(at, timeout=30) as stays:
        streams = [get(ends, "/cluster/domain-events", OLD_TOKEN), get(stays, "/cluster/domain-events", NEW_TOKEN)]
        assert [stream.status for stream in streams] == [200, 200]
        files.replace(tokens, "short\n")
        security.await_log(c, address, f"({tokens})")
        assert management.muster(c, "members", urls=[url], token=f"{OLD_TOKEN}\r\n")[0] == 0
        files.replace(tokens, NEW_TOKEN)
        expect_end(ends)
        assert management.muster(c, "members", urls=[url], token=OLD_TOKEN)[0] == 4
        assert management.muster(c, "members", urls=[url], token=f"{NEW_TOKEN}\rHost: x")[0] == 2
        c.nodes[address].send("leave")
        assert any(b"MemberLeft" in line for line in streams[1])


def a_revoked_https_client_is_closed_and_cannot_resume_its_session(c: Any) -> None:
    pki = security.make_pki(c)
    (address,) = c.form(1, *https_flags(pki), "--management-tls-client-ca", f"{pki}/ca.pem",
                        "--management-tls-client-crl", write_crl(pki), "--credentials-reload-interval", "20ms")
    url = management.url_of(c, address)
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        client = security.issue(pki, version.name)
        context = ssl.create_default_context(cafile=pki / "ca.pem")
        context.maximum_version = version
        context.load_cert_chain(*client)
        with connect(url, context) as first:
            assert get(first, "/alive").read() == b"OK\n"
            session = first.session
            with connect(url, context, session) as second:
                assert not second.session_reused
            write_crl(pki, client[0])
            expect_end(first)
        with contextlib.suppress(ConnectionError, ssl.SSLError), connect(url, context, session) as third:
            raise AssertionError(f"a revoked client gets status {get(third, '/alive').status}")
    security.await_log(c, address, "management.tls.distrusted")


def a_revoked_member_is_cut_off(c: Any) -> None:
    pki = security.make_pki(c)
    identities = [security.issue(pki, f"node{i}") for i in range(3)]
    addresses = c.form(3, "--tls-ca", f"{pki}/ca.pem", "--tls-crl", write_crl(pki), "--tls-wildcards",
                       "--credentials-reload-interval", "20ms",
                       per_node=lambda i: ("--tls-cert", identities[i][0], "--tls-key", identities[i][1]))
    write_crl(pki, identities[2][0])
    for address in addresses[:2]:
        security.await_log(c, address, "certificate revoked (CN=node2")
    security.await_log(c, addresses[2], "node.credentials.reload_failed")
    security.flood(c, addresses[0], addresses[1])()


def a_member_is_cut_off_when_its_renewed_certificate_is_revoked(c: Any) -> None:
    pki = security.make_pki(c)
    identities = [security.issue(pki, f"node{i}") for i in range(3)]
    addresses = c.form(3, "--tls-ca", f"{pki}/ca.pem", "--tls-crl", write_crl(pki),
                       "--credentials-reload-interval", "20ms",
                       per_node=lambda i: ("--tls-cert", identities[i][0], "--tls-key", identities[i][1]))

    def has_both_links() -> bool:
        metrics = security.metrics(c.nodes[addresses[2]])
        return bool(metrics["transport.links.inbound"] + metrics["transport.links.outbound"] == 2)

    management.wait_until("both links use the first certificate", has_both_links)
    renewed = security.issue(pki, "renewed")
    for new, old in zip(renewed, identities[2]):
        files.copy(new, old)
    management.wait_until("the links are replaced",
                          lambda: security.metrics(c.nodes[addresses[2]])["transport.links.renewed"] >= 2)
    write_crl(pki, renewed[0])
    for address in addresses[:2]:
        security.await_log(c, address, "certificate revoked (CN=renewed")


def a_node_that_has_not_joined_says_so(c: Any) -> None:
    address, seed = (f"127.0.0.1:{port}" for port in mp.free_ports(2))
    token = pathlib.Path(c.log_dir, "token")
    token.write_text(NEW_TOKEN)
    c.start(address, [seed], "--management-listen", "127.0.0.1:0", "--management-read-token-file", str(token))
    url = management.url_of(c, address)
    shown = [management.muster(c, command, urls=[url], token=NEW_TOKEN)[1] for command in ("members", "status")]
    shown += [management.ask(url + "/ready", token=NEW_TOKEN)[1], c.nodes[address].status()["note"]]
    assert all("not joined" in text and "Removed" not in text for text in shown), shown
    assert c.nodes[address].status()["self_status"] == "Removed", "programs rely on the released value"


TESTS = [the_documented_recipes_pass_strict_verification, metrics_pass_promtool_with_tls,
         sighup_reloads_certificates_and_keeps_the_old_ones_when_the_new_do_not_fit,
         sighup_follows_new_file_names, check_config_reports_a_certificate_for_another_host,
         a_removed_token_ends_its_event_stream, a_revoked_https_client_is_closed_and_cannot_resume_its_session,
         a_revoked_member_is_cut_off, a_member_is_cut_off_when_its_renewed_certificate_is_revoked,
         a_node_that_has_not_joined_says_so]
