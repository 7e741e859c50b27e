# SPDX-License-Identifier: Apache-2.0
"""Starts the nodes of an Erlang program in peers/, on loopback and with a cookie of their own."""

import json
import os
import secrets
import select
import subprocess
import tempfile
from pathlib import Path
from typing import Sequence

from .programs import RUN_SECONDS_MAX, told_by
from .rounds import Failed

FLAGS = (
    "-start_epmd", "false", "-epmd_module", "erlang_port", "-kernel", "inet_dist_use_interface", "{127,0,0,1}",
    "+P", "2000000",  # the limit on processes
)


def run_alone(modules: Path, tuning: Sequence[str], words: Sequence[str], module: str) -> dict[str, float]:
    """As run(), but only the sender, without distribution."""
    return told_by(["erl", "-noinput", "-env", "ERL_CRASH_DUMP_SECONDS", "0", "-pa", str(modules.resolve()), *FLAGS,
                    *tuning, "-run", module, "sender", *words], RUN_SECONDS_MAX)


def _tls_flags(folder: Path) -> list[str]:
    """TLS 1.3 with muster's cipher. The handshake is not measured, so the certificate is signed by itself."""
    key, certificate, settings = (folder / name for name in ("key.pem", "certificate.pem", "tls.conf"))
    made = subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                           "-subj", "/CN=bench", "-keyout", str(key), "-out", str(certificate)],
                          capture_output=True, text=True)
    if made.returncode != 0:
        raise Failed(f"openssl made no certificate: {made.stderr.strip()[-300:]}")
    common = """{versions, ['tlsv1.3']}, {ciphers, "TLS_AES_128_GCM_SHA256"}, {verify, verify_none}"""
    settings.write_text(f'[{{server, [{common}, {{certfile, "{certificate}"}}, {{keyfile, "{key}"}}]}}, '
                        f"{{client, [{common}]}}].\n", encoding="utf-8")
    return ["-proto_dist", "inet_tls", "-ssl_dist_optfile", str(settings)]


def run(modules: Path, tuning: Sequence[str], words: Sequence[str], module: str = "erlang_actors",
        has_tls: bool = False) -> dict[str, float]:
    """Returns the sender's result. `modules` is the directory of the compiled modules, and `tuning` has erl flags."""
    def command(role: str, *flags: str) -> list[str]:
        return ["erl", "-noshell", "-pa", str(modules.resolve()), *FLAGS, *tuning, *tls, "-name",
                f"{role}@127.0.0.1", *flags, "-run", module, role, *words]

    with tempfile.TemporaryDirectory() as home:
        tls = _tls_flags(Path(home)) if has_tls else []
        cookie = Path(home, ".erlang.cookie")
        cookie.write_text(secrets.token_hex(16), encoding="ascii")
        cookie.chmod(0o400)
        environment = {**os.environ, "HOME": home, "ERL_CRASH_DUMP_SECONDS": "0"}
        with subprocess.Popen(command("receiver"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                              env=environment) as receiver:
            try:
                assert receiver.stdout
                has_printed = select.select([receiver.stdout], [], [], RUN_SECONDS_MAX)[0]
                port = receiver.stdout.readline().strip() if has_printed else "no output"
                if not port.isdigit():
                    raise Failed(f"the Erlang receiver did not start: {port[:300]}")
                sender = subprocess.run(command("sender", "-dist_listen", "false", "-peer_port", port),
                                        stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environment,
                                        timeout=RUN_SECONDS_MAX)
            except subprocess.TimeoutExpired:
                raise Failed(f"the Erlang sender had no result within {RUN_SECONDS_MAX} s") from None
            finally:
                receiver.kill()
    if sender.returncode != 0 or not sender.stdout:
        raise Failed(f"the Erlang sender ended with status {sender.returncode}: "
                     f"{(sender.stdout + sender.stderr).strip()[:300]}")
    result: dict[str, float] = json.loads(sender.stdout.splitlines()[-1])
    return result
