# SPDX-License-Identifier: Apache-2.0
"""Clusters with real nodes of the previous release."""

import itertools
import signal

import actor_checker as rules
import released
from actor_cluster import Postgres, Sqlite
from bank_checker import ACCOUNTS
from catalog import MIXED_SIZES, scenario
from load_node import require, wait_until
from scenarios.bank import Bank
from scenarios.entities import Entities, outlive
from scenarios.resets import reset_with_a_backlog
from scenarios.store_outages import Tallies
from scenarios.stored_actors import GROUPS, KEYS, StoredLists


@scenario()
def resets_lose_no_tell_between_the_releases(c):
    old, new = c.form(2, programs=[released.load_program(c.options)])
    for sender, receiver in (old, new), (new, old):
        c.check_exactly_once([reset_with_a_backlog(c, sender, receiver, resets=10)])
    c.agree()


@scenario("plain", tls=False)
def the_releases_exchange_typed_messages(c):
    """Each release is the sender, the forwarder and the receiver of tells and asks."""
    nodes = c.form(4, programs=[released.load_program(c.options)] * 2)
    totals = dict.fromkeys(nodes, 0)
    for cents, (sender, via, desk) in enumerate(itertools.product(nodes, [None, *nodes], nodes), start=1):
        mark = sender.mark()
        sender.call("order", to=desk.address, via=via and via.address, cents=cents)
        totals[desk] += 2 * cents
        reply = sender.wait_event("total", timeout=30, since=mark)
        assert reply.get("cents") == totals[desk], f"{sender.name} to {desk.name} via {via and via.name}: {reply}"
    for node in nodes:
        for name in "transport.frames.malformed", "node.messages.dropped.misfit":
            assert not node.query("metrics").get(name), f"{node.name} counts {name}"


def load_everything(c):
    """Returns once every node has exchanged tells and asks with every other one, and with the entities."""
    for stream in c.all_to_all(sizes=MIXED_SIZES, per_second=1000):
        stream.wait_delivered(len(MIXED_SIZES))
    for node in c.live():
        node.call("keep_asking", in_flight=4)
        for other in c.live():
            node.ask(other, count=20, reply_bytes=1000, timeout=30)()
        goal = node.call("asks")["replied"] + 200
        wait_until(f"entities reply to {node.name}", lambda: replies_to(node)["replied"] >= goal)


def replies_to(node):
    asks = node.call("asks")
    require(f"asks of {node.name}", asks["failures"])
    return asks


def finish_asks(c, node):
    node.call("keep_asking", in_flight=0)
    wait_until(f"the asks of {node.name} end", lambda: replies_to(node)["in_flight"] == 0, timeout=60)
    c.facts["asks"] = c.facts.get("asks", 0) + replies_to(node)["replied"]


def replace_under_load(c, entities, node, program):
    """Only the asks of the leaver and the tells to its own actors stop first. All other traffic goes on."""
    finish_asks(c, node)
    for stream in c.streams:
        if stream.receiver is node:
            stream.stop()
            stream.drain()
    node.leave()
    c.agree()
    entities.start(node.host, program=program)
    require("asks", entities.settle()[:5])
    load_everything(c)


@scenario("plain", workers=True)
def the_release_upgrades_and_rolls_back_with_entities(c):
    old, new = released.load_program(c.options), c.options.load
    entities = Entities(c, 3, state_bytes=10_000, program=old)
    load_everything(c)
    # Host 0 has the leader, and the oldest node coordinates the shards. Both roles pass in both directions.
    for host, program in (2, new), (0, new), (1, new), (1, old), (2, old), (0, old):
        replace_under_load(c, entities, next(node for node in c.live() if node.host == host), program)
    for node in c.live():
        finish_asks(c, node)
    c.check_exactly_once()
    entities.check()
    c.check_no_alarm()
    for node in c.nodes:
        for name in "transport.frames.malformed", "sharding.protocol.malformed":
            assert not node.query("metrics").get(name), f"{node.name} counts {name}"


@scenario()
def the_release_upgrades_and_rolls_back_on_unix_sockets(c):
    c.same_host = True
    the_release_upgrades_and_rolls_back_with_entities(c)


@scenario("plain")
def the_last_node_of_the_release_is_waited_for_until_its_lease_expires(c):
    """It reaches nobody, but needs no contact. One of its threads keeps calling runs()."""
    entities = Entities(c, 3, first_program=released.load_program(c.options))
    c.stay_healthy(6)  # no takeover is short within a lease of the last join
    victim = c.nodes[0]
    victim.send("block")
    outlive(c, entities, victim, resume=lambda: victim.signal(signal.SIGUSR1))


def replace_stored(lists, host):
    """Restarts a node with `lists.program`. A client first awaits its replies."""
    node = next(node for node in lists.c.live() if node.host == host)
    for group in GROUPS if node.is_client else ():
        node.call("stop", group=group)
    node.leave()
    lists.settle()
    successor = lists.start(host, is_client=node.is_client)
    if node.is_client:
        lists.client = successor
        lists.send(*GROUPS)
    lists.wait_for_all_keys()


def crossings(lists, event, subject):
    """Pairs of programs: the one that last saved a subject, and the one that then has this event for it."""
    pairs, savers = set(), {}
    for record in rules.of(lists.records(), "end", event):
        program = lists.c.nodes[record.process].program
        if record.event == "end":
            savers[subject(record)] = program
        else:
            pairs.add((savers.get(subject(record)), program))
    return pairs


def upgrade_with_a_store(c, database):
    old, new = released.load_program(c.options, folder="actor_load"), c.options.actor_load
    lists = StoredLists(c, database, entity_type="reminded-lists", program=old)
    # Host 3 is the client, so clients of both releases meet hosts of both.
    for program, hosts in (new, (2, 0, 3, 1)), (old, (1, 2, 3, 0)):
        lists.program = program
        for host in hosts:
            replace_stored(lists, host)
    for group in GROUPS:
        lists.client.call("stop", group=group)
    lists.check(rules.nothing_fails)
    lists.check(rules.items_are_kept, lists.read("busy", KEYS) | lists.read("quiet", KEYS), ("told", "acknowledged"))

    # After a crash of all nodes, each release finds the rows and reminders as the other one has left them.
    lists.program = new
    lists.restart_all()
    lists.send(*GROUPS)
    lists.program = old
    lists.audit()
    wait_until("every reminder fires", lambda: not rules.reminders_fire(lists.records()), timeout=60, interval=0.5)
    lists.count("reminded")
    both_ways = {(old, new), (new, old)}
    assert both_ways <= crossings(lists, "start", lambda r: r.key), "states have not crossed in both directions"
    assert both_ways <= crossings(lists, "reminded", lambda r: r.values[0]), "reminders have not crossed likewise"


@scenario(tls=False)
def the_release_upgrades_and_rolls_back_on_one_sqlite_file(c):
    upgrade_with_a_store(c, Sqlite)


@scenario("workers")
def the_release_upgrades_and_rolls_back_on_one_postgres(c):
    upgrade_with_a_store(c, Postgres)


@scenario(tls=False)
def the_release_runs_no_tell_twice_that_it_inherits_with_an_unsettled_commit(c):
    """It drops the tells of that commit, so their former host fails its leave. The later ones run."""
    tallies = Tallies(c, program=released.load_program(c.options, folder="actor_load"))
    tallies.program = c.options.actor_load
    tallies.hosts()[0].leave()
    victim = tallies.start(0)
    tallies.wait_for_commits()
    assert tallies.stop_without_database(victim, "replies") != 0, "the leave has not reported the tells"
    stored = tallies.stored()
    log = (c.log_dir / f"{victim.name}.log").read_text()
    assert "host of 0.15.0" in log, "the leaver has not logged the tells"
    c.facts.update(lost=len(set(tallies.tells("told")) - stored), rerun=len(tallies.rerun() & stored))
    assert c.facts["rerun"] > 0, "the tells behind that commit have not moved"


def roll_back_after_pruning(c, database):
    old, new = released.load_program(c.options, folder="actor_load"), c.options.actor_load
    lists = StoredLists(c, database, entity_type="reminded-lists", program=old)
    keys = [f"erased-{i}" for i in range(200)]

    def erased_rows():
        return sum(key.startswith("erased-") for key in lists.database.rows())

    def replace(program, *hosts):
        lists.program = program
        for host in hosts:
            replace_stored(lists, host)

    def erase_and_await_pruning():
        lists.client.call("add", keys=keys, item=1)
        lists.client.call("erase", keys=keys)
        wait_until("the erased keys are pruned", lambda: erased_rows() == 0, timeout=60, interval=0.5)

    # Keys are pruned by the old release, by hosts of both, and by the new release.
    for hosts in (), (2, 3), (0, 1):
        replace(new, *hosts)
        erase_and_await_pruning()

    replace(old, 1, 2, 3, 0)
    for item in 2, 3:
        lists.client.call("add", keys=keys, item=item)
    lists.audit()
    assert lists.read("erased", len(keys)) == dict.fromkeys(keys, [2, 3])


@scenario("plain", tls=False)
def the_release_rolls_back_after_keys_were_pruned_in_sqlite(c):
    roll_back_after_pruning(c, Sqlite)


@scenario(tls=False)
def the_release_rolls_back_after_keys_were_pruned_in_postgres(c):
    roll_back_after_pruning(c, Postgres)


def replace_in_bank(bank, host):
    """Restarts a node with `bank.program`. The client first awaits its replies."""
    node = next(node for node in bank.c.live() if node.host == host)
    if node.is_client:
        node.call("stop", group="account")
    node.leave()
    bank.settle()
    successor = bank.start(host, is_client=node.is_client)
    if node.is_client:
        bank.client = successor
        bank.send()
    bank.wait_for_payments()


def upgrade_a_bank(c, database):
    """The client repeats payments throughout, so each release also answers from the other one's kept replies."""
    old, new = released.load_program(c.options, folder="actor_load"), c.options.actor_load

    def upgrade_and_roll_back(bank):
        for program, hosts in (new, (2, 0, 3, 1)), (old, (1, 2, 3, 0)):
            bank.program = program
            for host in hosts:
                replace_in_bank(bank, host)
        if c.options.long:  # the short set shares its machine, where an ask may time out
            bank.check(rules.nothing_fails)

    def crash_into_each_release(bank):
        """Each release finds the failed sends, those behind them and the reminders that the other one has left."""
        hold = bank.journal.with_suffix(".holds-credits")
        for program in new, old:
            bank.program = program
            hold.touch()
            bank.wait_for_records("held", keys=ACCOUNTS // 2)
            bank.restart_all()
            hold.unlink()
            bank.send()

    Bank(c, database, program=old).endure(upgrade_and_roll_back, crash_into_each_release)


@scenario("plain", tls=False)
def a_bank_upgrades_and_rolls_back_on_one_sqlite_file(c):
    upgrade_a_bank(c, Sqlite)


@scenario(tls=False, workers=True)
def a_bank_upgrades_and_rolls_back_on_one_postgres(c):
    upgrade_a_bank(c, Postgres)
