#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs muster-postgres-tests against a private PostgreSQL and PgBouncer, and disturbs the server on request.

    postgres.py PROGRAM [--gtest_filter=PATTERN]
"""

import contextlib
import os
import socket
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(__file__), "..", "checks"))

import not_run  # noqa: E402
import postgres_server as pg  # noqa: E402
import tls_front  # noqa: E402


def enter_namespaces():
    """Restarts this program with a network and mounts of its own. False if the machine forbids that."""
    if pg.INSIDE in os.environ:
        pg.run("ip", "link", "set", "lo", "up")
        return True
    unshare = ["unshare", "--net", "--mount"]
    if subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode != 0:
        return False
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, pg.INSIDE: "1"})


def commands_of(server, bouncer, cleanup):
    def repair():
        server.reconnect()
        if server.is_running():
            server.resume()
        else:
            server.start()

    def small_disk():
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="muster-small-disk-"))
        pg.run("mount", "-t", "tmpfs", "-o", f"size=4m,mode=700,uid={pg.NOBODY}", "tmpfs", folder)
        cleanup.callback(pg.run, "umount", "--lazy", folder)
        return folder

    return {"url": lambda: server.url, "bouncer-url": lambda: bouncer.url,
            "admin-url": lambda: f"postgresql:///{pg.DATABASE}?host={server.folder}&port={server.port}&user=postgres",
            "tls-front-url": lambda: cleanup.enter_context(tls_front.serving(server)),
            "stop": server.stop, "kill": server.kill, "pause": server.pause, "cut-off": server.cut_off,
            "cut-off-replies": lambda: server.cut_off(only_replies=True), "repair": repair, "small-disk": small_disk}


def main():
    command = sys.argv[1:]
    if not command:
        sys.exit(__doc__)
    if not enter_namespaces():
        not_run.report("*AsRoot.*", not_run.Cause.NETNS, "unshare is not permitted")
        command.insert(1, "--gtest_filter=-*AsRoot.*")
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with pg.Postgres() as server, pg.PgBouncer(server) as bouncer, contextlib.ExitStack() as cleanup:
        commands = commands_of(server, bouncer, cleanup)
        environment = {**pg.clean_environment(), "MUSTER_TEST_CONTROL": str(theirs.fileno())}
        with subprocess.Popen(command, env=environment, pass_fds=[theirs.fileno()]) as tests, ours:
            theirs.close()
            while name := ours.recv(256).decode():
                ours.send(f"={commands[name]() or ''}".encode())  # an empty message would look like the end
        return tests.returncode


if __name__ == "__main__":
    sys.exit(main())
