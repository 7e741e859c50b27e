# SPDX-License-Identifier: Apache-2.0
"""Real nodes that are in no cluster: what they say, `muster bootstrap`, and `bootstrap-expect=all`."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import pty
import re
import signal
import socketserver
import subprocess
import threading

import files
import muster_process as mp
from management import TOKEN, ask, jsonschema, muster, prometheus, url_of, wait_until, with_writes
from timing import SHORT_STABLE_AFTER

TESTS = []
PRODUCTION_GUIDE = pathlib.Path(__file__).resolve().parents[2] / "src/doc/operations/deployment.md"


def test(function):
    TESTS.append(function)
    return function


def free_addresses(count):
    return [f"127.0.0.1:{port}" for port in sorted(mp.free_ports(count))]


def listed_in(c, name, addresses):
    """The flags of discovery by a file that lists these nodes."""
    file = pathlib.Path(c.log_dir, name)
    files.replace(file, "".join(f"{address}\n" for address in addresses))
    return "--discovery", f"file:{file}"


def join_wait(c, address):
    return json.loads(ask(url_of(c, address) + "/cluster/why")[1]).get("joinWait", {})


def wait_until_silent(c, address, silent):
    def named():
        return [one["node"].split("@")[1] for one in join_wait(c, address).get("nodes", []) if one["silent"]]
    wait_until(f"{address} waits for {silent}", lambda: named() == silent)


def bootstraps(c, addresses):
    return sum("muster_cluster_join_self_total 1" in ask(url_of(c, address) + "/metrics")[1] for address in addresses)


def bootstrap(c, address, *flags, **options):
    """--json keeps it from asking on the terminal of the test run."""
    return muster(c, "--json", "bootstrap", *flags, urls=[url_of(c, address)], **options)


def bootstrap_on_terminal(c, address, reply):
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, reply.encode())
        program = pathlib.Path(c.options.node).parent / "muster"
        return subprocess.run([program, "--url", url_of(c, address), "bootstrap"],
                              stdin=terminal, capture_output=True, text=True, timeout=60,
                              env={**os.environ, "MUSTER_TOKEN": TOKEN})
    finally:
        os.close(keyboard)
        os.close(terminal)


@test
def a_node_in_no_cluster_names_whom_it_waits_for_and_the_command_that_helps(c):
    waiting, *off = free_addresses(3)
    c.start(waiting, off, "--no-bootstrap", *with_writes(c))
    url = url_of(c, waiting)
    wait_until_silent(c, waiting, off)

    def names_them(text):
        return all(part in text for part in (*off, "muster bootstrap"))

    why, status = (muster(c, command, urls=[url])[1] for command in ("why", "status"))
    assert why.startswith("in no cluster") and names_them(why), why
    assert "converged    no" in status and f"No cluster: {waiting}" in status and names_them(status), status
    wait_until("the log names them", lambda: any(map(names_them, c.log_of(waiting).splitlines())))
    [series] = [family.samples[0].labels for family in prometheus(ask(url + "/metrics")[1])
                if family.name == "muster_join_wait_info"]
    assert series["cause"] == "nodes" and names_them(series["waits_for"] + series["advice"]), series

    document, reply = (json.loads(ask(url + path)[1]) for path in ("/openapi.json", "/cluster/why"))
    jsonschema.validate(reply, {**document, "$ref": "#/components/schemas/Why"})
    assert not reply["converged"] and reply["report"].startswith("not converged"), reply

    assert bootstrap(c, waiting, "--confirm-off", ",".join(off))[0] == 0
    c.agree([waiting])
    assert muster(c, "why", urls=[url])[1].startswith("converged")
    wait_until("the series is gone", lambda: "muster_join_wait_info" not in ask(url + "/metrics")[1])


@test
def a_node_with_the_wrong_secret_is_not_advised_to_bootstrap(c):
    def secret(name):
        file = pathlib.Path(c.log_dir, name)
        file.touch(0o600)
        file.write_text(f"1 {os.urandom(32).hex()}\n")
        return "--tls-secret", str(file)

    [member], [refused] = c.form(1, *secret("right")), free_addresses(1)
    c.start(refused, [member], "--no-bootstrap", *with_writes(c), *secret("wrong"))
    wait_until("it names the cause", lambda: "credentials" in join_wait(c, refused).get("advice", ""), 20)
    assert "muster bootstrap" not in muster(c, "why", urls=[url_of(c, refused)])[1]


@test
def bootstrap_forms_a_cluster_only_once_every_silent_node_is_confirmed_off(c):
    machines = first_seed, other, *running = free_addresses(4)
    flags = ("--bootstrap-expect", "4", *with_writes(c))
    for address in running:
        c.start(address, machines, *flags)
    wait_until_silent(c, running[1], [first_seed, other])

    code, out, err = bootstrap(c, running[1], "--confirm-off", first_seed)
    assert code == 1 and f"--confirm-off {first_seed},{other}" in err, err
    assert [one["node"].split("@")[1] for one in json.loads(out)["silent"]] == [other], out
    declined = bootstrap_on_terminal(c, running[1], "no\n")
    assert declined.returncode == 1 and first_seed in declined.stderr and other in declined.stderr, declined
    assert bootstraps(c, running) == 0

    confirmed = bootstrap_on_terminal(c, running[1], "yes\n")
    assert confirmed.returncode == 0 and f"Formed a cluster on {running[1]}" in confirmed.stdout, confirmed
    c.agree(running)
    for address in (first_seed, other):
        c.start(address, machines, *flags)
    c.agree(machines)
    assert wait_until("the cached metrics expire", lambda: bootstraps(c, machines)) == 1


@test
def bootstrap_starts_a_data_center_that_waits_for_a_machine(c):
    machines = east, west, off = free_addresses(3)
    c.start(east, machines, "--dc", "east", *with_writes(c))
    wait_until_silent(c, east, [west, off])
    code, out, _ = bootstrap(c, east, "--confirm-off", f"{west},{off}")
    assert code == 0 and "delete electors.note" in out, out
    c.agree([east])

    c.start(west, machines, "--dc", "west", *with_writes(c))
    wait_until("it counts the voters", lambda: "2 of 3 voters are here" in muster(c, "why", urls=[url_of(c, west)])[1])
    status = muster(c, "status", urls=[url_of(c, west)])[1]
    assert "Members not Up" in status and "muster bootstrap" in status, status
    code, _, err = bootstrap(c, west)
    assert code == 1 and f"--confirm-off {off}" in err, err
    code, out, _ = bootstrap(c, west, "--confirm-off", off)
    assert code == 0 and f"The data center of {west} starts" in out, out
    c.agree([east, west])


def start_two_machines_of_the_guide(c, machines):
    """Returns the flags of the guide's `muster bootstrap`."""
    guide = PRODUCTION_GUIDE.read_text().replace("/etc/quota", str(c.log_dir))
    for name, text in (("quota.toml", re.search(r"```toml\n(.*?)```", guide, re.S)[1]),
                       ("secret", f"1 {os.urandom(32).hex()}"), ("write-token", TOKEN)):
        file = pathlib.Path(c.log_dir, name)
        file.touch(0o600)
        file.write_text(text)
    for address in machines[:2]:
        c.start(address, machines, "--config", f"{c.log_dir}/quota.toml", "--management-listen", "127.0.0.1:0")
    return re.search(r"`sudo muster bootstrap (.*?)`", guide)[1].split()


@contextlib.contextmanager
def proxy_without_a_node(address):
    """Accepts each connection, and closes it."""
    host, port = address.split(":")
    with socketserver.TCPServer((host, int(port)), socketserver.BaseRequestHandler) as proxy:
        threading.Thread(target=proxy.serve_forever).start()
        try:
            yield
        finally:
            proxy.shutdown()


@test
def the_settings_of_the_production_guide_allow_its_bootstrap_only_with_the_token(c):
    machines = first, second, off = free_addresses(3)
    flags = start_two_machines_of_the_guide(c, machines)
    wait_until_silent(c, first, [off])
    code, _, err = bootstrap(c, first, "--confirm-off", off, token="")
    assert code == 4 and "--token-file" in err, err
    assert bootstrap(c, first, *flags, "--confirm-off", off, token="")[0] == 0
    c.agree([first, second])


@test
def behind_a_proxy_bootstrap_names_the_option_that_counts_a_close_as_off(c):
    machines = first, second, off = free_addresses(3)
    with proxy_without_a_node(off):
        start_two_machines_of_the_guide(c, machines)
        wait_until("it names the cause", lambda: "proxy" in join_wait(c, first).get("advice", ""))
        code, _, err = bootstrap(c, first, "--confirm-off", off)
        assert code == 1 and "proxy" in err and "--closed-is-off" in err and "another operator" not in err, err
        code, _, err = bootstrap(c, first, "--closed-is-off")
        assert code == 1 and f"--confirm-off {off}" in err, err
        assert ask(url_of(c, first) + "/cluster/bootstrap", "PUT", {"off": off, "closedIsOff": "yes"}, TOKEN)[0] == 400
        assert bootstraps(c, [first, second]) == 0

        assert bootstrap(c, first, "--confirm-off", off, "--closed-is-off")[0] == 0
        c.agree([first, second])


@test
def two_operators_who_bootstrap_at_once_form_one_cluster(c):
    machines = off, *running = free_addresses(4)
    for address in running:
        c.start(address, machines, "--no-bootstrap", *with_writes(c))
    for address in running:
        wait_until_silent(c, address, [off])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        outcomes = list(pool.map(lambda address: bootstrap(c, address, "--confirm-off", off), running[1:]))
    assert sorted(code for code, _, _ in outcomes) == [0, 1], outcomes
    c.agree(running)
    assert bootstraps(c, running) == 1


@test
def bootstrap_refuses_a_member_a_bad_address_and_a_client_without_write_access(c):
    member, read_only, off = free_addresses(3)
    c.start(member, [member], *with_writes(c))
    c.start(read_only, [off], "--no-bootstrap", "--management-listen", "127.0.0.1:0")
    c.agree([member])

    code, _, err = bootstrap(c, member)
    assert code == 1 and "HTTP 409" in err and "this node is in a cluster" in err, err
    assert bootstrap(c, member, token="")[0] == 4
    code, _, err = bootstrap(c, read_only, "--confirm-off", off)
    assert code == 4 and "management-writes" in err, err
    assert bootstrap(c, member, "--confirm-off", "no port")[0] == 2
    assert bootstrap(c, member, "--watch")[0] == 2
    assert ask(url_of(c, member) + "/cluster/bootstrap", "PUT", {"off": f"{off},no port"}, TOKEN)[0] == 400
    assert bootstraps(c, [read_only]) == 0


@test
def with_expect_all_a_cluster_forms_and_returns_once_every_listed_node_runs(c):
    addresses = free_addresses(3)
    flags = (*listed_in(c, "nodes", addresses), "--bootstrap-expect", "all", *SHORT_STABLE_AFTER, *with_writes(c))
    for address in addresses[:2]:
        c.start(address, [], *flags)
    for address in addresses[:2]:
        wait_until_silent(c, address, addresses[2:])
    c.start(addresses[2], [], *flags)
    c.agree(addresses)
    assert bootstraps(c, addresses) == 1

    for address in addresses[:2]:
        c.nodes[address].signal(signal.SIGSTOP)  # or the second could help to remove the first
    for address in addresses[:2]:
        c.nodes[address].signal(signal.SIGKILL)
        c.nodes[address].close()
    c.await_downing(addresses[2])
    for address in addresses[:2]:
        c.start(address, [], *flags)
    c.agree(addresses)


@test
def a_rollout_changes_no_bootstrap_to_expect_all_with_another_source_and_back(c):
    """Each new node joins before an old one leaves."""
    addresses = free_addresses(7)
    earlier = {"node": c.options.earlier_node}

    def joining_only(listed):
        return *listed_in(c, "old", listed), "--no-bootstrap"

    def expecting_all(listed):
        return *listed_in(c, "new", listed), "--bootstrap-expect", "all"

    running = addresses[:1]
    c.start(running[0], [], *listed_in(c, "old", running), "--bootstrap-expect", "1", **earlier)
    c.agree(running)
    steps = [(joining_only, earlier)] * 2 + [(expecting_all, {})] * 2 + [(joining_only, earlier)] * 2
    for joiner, (settings, release) in zip(addresses[1:], steps):
        running.append(joiner)
        for source in ("old", "new"):
            listed_in(c, source, running)
        c.start(joiner, [], *settings(running), **release)
        c.agree(running)
        if len(running) == 3:
            leaver = c.nodes[running.pop(0)]
            leaver.signal(signal.SIGTERM)
            assert leaver.wait_exit(60) == 0
            c.agree(running)
