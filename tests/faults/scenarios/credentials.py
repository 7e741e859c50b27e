# SPDX-License-Identifier: Apache-2.0
"""Credentials are replaced in their files while the nodes run."""

import pathlib
import secrets
from typing import Any

import security
from catalog import MIXED_SIZES, scenario
from load_node import wait_until

RELOADS = "node.credentials.reloads.done"
DISTRUSTED = "transport.tls.distrusted"
RENEWED = "transport.links.renewed"


def publish(volume: pathlib.Path, files: dict[str, str]) -> None:
    """Replaces the files as the kubelet does, by one swap of the symlink ..data."""
    version = volume / f"..{secrets.token_hex(4)}"
    version.mkdir(parents=True)
    for name, text in files.items():
        (version / name).write_text(text)
        (version / name).chmod(0o400)
        if not (volume / name).is_symlink():
            (volume / name).symlink_to(f"..data/{name}")
    (volume / "..next").symlink_to(version.name)
    (volume / "..next").rename(volume / "..data")


def identity(pki: pathlib.Path, name: str) -> dict[str, str]:
    certificate, key = security.issue(pki, name)
    return {"127.0.0.1.pem": pathlib.Path(certificate).read_text(), "127.0.0.1.key": pathlib.Path(key).read_text()}


@scenario("tls")
def rotating_certificates_ca_and_secret_under_a_flood_loses_nothing(c: Any) -> None:
    """Three nodes present certificates and two a secret. All accept both, so both kinds of link exist."""
    old_pki, new_pki = security.make_pki(c, "old"), security.make_pki(c, "new")
    old_ca, new_ca = ((pki / "ca.pem").read_text() for pki in (old_pki, new_pki))
    old_secret, new_secret = (f"{name} {secrets.token_hex(32)}\n" for name in ("old", "new"))
    volumes = [c.log_dir / f"volume{host}" for host in range(5)]
    files = [{"ca.pem": old_ca, "secret": old_secret, **identity(old_pki, f"first{host}")} for host in range(5)]
    c.make_hosts(5)
    for host, volume in enumerate(volumes):
        publish(volume, files[host])
        c.start(host, pki=str(volume), presents="secret" if host % 2 else "certificate")
        c.agree()
    c.tolerate_alarms(0)
    c.all_to_all(sizes=MIXED_SIZES, per_second=200)
    for sender, receiver in zip(c.nodes, [*c.nodes[1:], c.nodes[0]]):
        c.stream(sender, receiver)

    def total(metric: str) -> int:
        return sum(node.query("metrics").get(metric, 0) for node in c.nodes)

    def step(changes: list[dict[str, str]]) -> int:
        """Changes the nodes one after the other. Returns how many links were closed."""
        closed = total(DISTRUSTED)
        for node, volume, own, change in zip(c.nodes, volumes, files, changes):
            reloads = node.metric(RELOADS)
            own.update(change)
            publish(volume, own)
            wait_until(f"{node.name} reloads", lambda: node.metric(RELOADS) > reloads)
        for stream in c.streams:
            stream.wait_delivered()
        c.check_no_alarm()
        return total(DISTRUSTED) - closed

    assert step([identity(old_pki, f"second{host}") for host in range(5)]) == 0
    wait_until("links are replaced", lambda: total(RENEWED))
    assert step([{"ca.pem": old_ca + new_ca}] * 5) == 0
    assert step([identity(new_pki, f"third{host}") for host in range(5)]) == 0
    c.facts["closed_for_ca"] = step([{"ca.pem": new_ca}] * 5)
    assert step([{"secret": old_secret + new_secret}] * 5) == 0
    assert step([{"secret": new_secret + old_secret}] * 5) == 0
    c.facts["closed_for_secret"] = step([{"secret": new_secret}] * 5)
    c.facts["renewed"] = total(RENEWED)
    assert c.facts["closed_for_secret"], c.facts  # most links of the old CA were replaced before its removal
    assert total("node.credentials.reloads.failed") == total("transport.tls.refused") == 0
    c.check_unharmed()
