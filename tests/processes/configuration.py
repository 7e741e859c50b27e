# SPDX-License-Identifier: Apache-2.0
"""Settings and addresses as operators write them, against real nodes."""

import os
import pathlib
import socket
import subprocess
import tomllib

import management
import muster_process as mp
import security

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMMAND_LINES = [
    "", "--failure-detection wan --acceptable-pause 9s", "--strategy off --no-join --no-death-evidence",
    "--seed a:1 --seed akka.tcp://muster@[::1]:3 --bootstrap-expect 3 --role x --role y --advertise h",
    "--strategy static-quorum --quorum-size 3 --weight web=2 --role-min-members web=2",
    "--strategy lease-majority --lease-file lease --listen 127.0.0.1:2551",
    "--management-drain 9s --phase-timeout service-stop=7s --leave-timeout 2m", "--failover-after 2s --rejoin=false"]


def node_output(c, *flags, env=None):
    done = subprocess.run(
        [c.options.node, *flags], capture_output=True, text=True, timeout=30,
        env={**os.environ, **(env or {})}, check=False)
    assert done.returncode == 0, done
    return done


def printed(c, *flags, env=None):
    return tomllib.loads(node_output(c, "--print-config", *flags, env=env).stdout)


def printed_keys_and_variables_mean_what_the_flags_mean(c):
    file = pathlib.Path(c.log_dir, "node.toml")
    for flags in map(str.split, COMMAND_LINES):
        expected = printed(c, *flags)
        file.write_text(node_output(c, "--print-config", *flags).stdout)
        assert printed(c, "--config", str(file)) == expected, flags
        variables = {
            "MUSTER_" + name.upper().replace("-", "_"): ",".join(value) if isinstance(value, list) else str(value)
            for name, value in expected.items() if value != ""}  # an empty variable for a credential is an error
        assert printed(c, env=variables) == expected, flags


def the_settings_page_is_current(c):
    page = ROOT / "src" / "doc" / "reference" / "all-settings.md"
    assert page.read_text() == node_output(c, "--settings-page").stdout, f"run muster-node --settings-page > {page}"


def members_are_found_in_any_spelling(c):
    (address,) = c.form(1, "--management-listen", "127.0.0.1:0")
    url = management.url_of(c, address)
    for name in (f"test@{address}", f"AKKA.TCP://Test@{address}", address.replace(":", ":0")):
        assert management.ask(f"{url}/cluster/members/{name}")[0] == 200, name
    assert management.ask(f"{url}/cluster/members/other@{address}")[0] == 404
    for name, code in ((f"test@{address}", 5), (f"other@{address}", 2), ("127.0.0.1", 2), ("127.0.0.1:1", 0)):
        done = management.muster(c, "--wait-for", f"gone={name}", "--timeout", "100ms", "members", urls=[url])
        assert done[0] == code, (name, done)


def probes_are_served_without_management(c):
    (address,) = c.form(1, "--management-listen", "off", "--management-probe-listen", "127.0.0.1:0")
    listening = c.nodes[address].wait_event("listening")
    assert "management" not in listening, listening
    url = "http://" + listening["probes"]
    assert [management.ask(url + path)[0] for path in ("/alive", "/ready", "/cluster/members")] == [200, 200, 404]


def a_tcp_health_check_is_counted_without_a_warning(c):
    for flags in ((), ("--tls-secret", f"{security.make_pki(c)}/secret")):
        address = f"127.0.0.1:{mp.free_ports(1)[0]}"
        node = c.start(address, [address], "--log-level", "warning", *flags)
        node.wait_event("MemberUp")
        socket.create_connection(address.rsplit(":", 1)).close()
        management.wait_until("it is counted", lambda: security.metrics(node).get("transport.handshakes.empty"))
        with socket.create_connection(address.rsplit(":", 1)) as talker:
            talker.sendall(b"\x16")  # the first byte of a TLS record, or of a frame's length
        security.await_log(c, address, "transport.handshake.failed")
        assert c.log_of(address).count("transport.handshake.failed") == 1, c.log_of(address)
        assert security.metrics(node)["transport.handshakes.empty"] == 1


TESTS = [
    printed_keys_and_variables_mean_what_the_flags_mean,
    the_settings_page_is_current, members_are_found_in_any_spelling, probes_are_served_without_management,
    a_tcp_health_check_is_counted_without_a_warning]
