# SPDX-License-Identifier: Apache-2.0
"""Settings and addresses as operators write them, against real nodes."""

import json
import os
import pathlib
import re
import shlex
import socket
import subprocess
import tomllib

import management
import muster_process as mp
import security

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASED = ROOT / "tests" / "compat" / "5f064bc"


def node_output(c, *flags, env=None):
    done = subprocess.run(
        [c.options.node, *flags], capture_output=True, text=True, timeout=30,
        env={**os.environ, **(env or {})}, check=False)
    assert done.returncode == 0, done
    return done


def printed(c, *flags, env=None):
    return tomllib.loads(node_output(c, "--print-config", *flags, env=env).stdout)


def released_cases():
    """Yields (flags, all settings) as the release has printed them."""
    defaults, *cases = (RELEASED / "settings.txt").read_text().split("\n> ")
    yield [], tomllib.loads(defaults)
    for case in cases:
        flags, _, changed = case.partition("\n")
        yield shlex.split(flags), tomllib.loads(defaults) | tomllib.loads(changed)


def same_meaning(released, now):
    """The release echoed some values as they were written, and durations without their unit."""
    spellings = {"010": 8, "0x100000": 1 << 20, "off": False, "2m": "120000ms"}
    return now in (released, f"{released}ms", spellings.get(str(released)))


def released_flags_keep_their_meaning(c):
    for flags, released in released_cases():
        now = printed(c, *flags)
        for name, value in released.items():
            if name == "exit-deadline" and "--exit-deadline" not in flags:
                # The release derived it from only some of the shutdown phases.
                assert int(now[name].removesuffix("ms")) > int(value.removesuffix("ms")), (flags, value, now[name])
                continue
            assert same_meaning(value, now[name]), (flags, name, value, now[name])
    listed = set(re.findall(r"--[\w-]+", node_output(c, "--help-all").stdout))
    assert set(re.findall(r"(?m)^muster-node (--\S+)", (RELEASED.parent / "names/flags.txt").read_text())) <= listed


def released_keys_and_variables_mean_what_the_flags_mean(c):
    file = pathlib.Path(c.log_dir, "node.toml")
    for flags, released in released_cases():
        expected = printed(c, *flags)
        file.write_text("".join(f"{name} = {json.dumps(value)}\n" for name, value in released.items()))
        from_file = printed(c, "--config", str(file))
        variables = {
            "MUSTER_" + name.upper().replace("-", "_"): ",".join(value) if isinstance(value, list) else str(value)
            for name, value in released.items()}
        from_variables = printed(c, env=variables)
        # The file states the deadline that the release derived.
        expected["exit-deadline"] = released["exit-deadline"]
        for name in released:
            assert from_file[name] == expected[name], (flags, name, from_file[name])
            has_comma = isinstance(expected[name], list) and "," in "".join(expected[name])
            assert has_comma or from_variables[name] == expected[name], (flags, name, from_variables[name])


def the_settings_page_is_current(c):
    page = ROOT / "src" / "doc" / "reference" / "all-settings.md"
    assert page.read_text() == node_output(c, "--settings-page").stdout, f"run muster-node --settings-page > {page}"


def the_settings_page_has_both_values_of_what_the_recommended_defaults_change(c):
    page = node_output(c, "--settings-page").stdout
    release = re.search(r"`--defaults (\S+)` chooses", page)[1]
    assert f" {release}, off | off |" in page, "it is not the newest set"
    printed = node_output(c, "--defaults", release, "--print-config").stdout
    changed = set(re.findall(rf"(?m)^([\w-]+) = .*# defaults {release}$", printed))
    assert set(re.findall(r"(?m)^\| \**`([\w-]+)`.*\(without `defaults`: ", page)) == changed
    assert "| `fair-queues` | BOOL | true (without `defaults`: false) |" in page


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
    released_flags_keep_their_meaning, released_keys_and_variables_mean_what_the_flags_mean,
    the_settings_page_has_both_values_of_what_the_recommended_defaults_change,
    the_settings_page_is_current, members_are_found_in_any_spelling, probes_are_served_without_management,
    a_tcp_health_check_is_counted_without_a_warning]
