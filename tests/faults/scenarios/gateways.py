# SPDX-License-Identifier: Apache-2.0
"""Non-voting members: their loss costs the hosts nothing, and they keep apart from older releases."""

import released
from catalog import scenario
from load_node import require, wait_until

HOSTS = 3
GATEWAYS = 20
SHARDS = 30


class Gateways:
    """Hosts that keep asking their entities, and gateways that start the same entities."""

    def __init__(self, c):
        self.c = c
        self.stable_after_ms = c.pick(5000, 20_000)
        c.make_hosts(HOSTS + GATEWAYS, namespaces=True)
        self.hosts = [self.start(host, voting=True) for host in range(HOSTS)]
        c.agree()
        wait_until("every shard runs", lambda: sum(node.call("shards")["running"] for node in self.hosts) == SHARDS)
        for node in self.hosts:
            node.alarms_since = node.mark()
            node.call("keep_asking", in_flight=1)

    def start(self, host, voting):
        node = self.c.start(host, seeds=self.c.addresses[:HOSTS], voting=voting, stable_after_ms=self.stable_after_ms)
        node.call("host", sender=self.c.nodes.index(node), shards=SHARDS, state_bytes=0, per_second=10)
        return node

    def gain(self):
        gateways = [self.start(host, voting=False) for host in range(HOSTS, HOSTS + GATEWAYS)]
        self.c.agree()
        for node in gateways:
            mark = node.mark()
            node.call("ask_entities")
            require(f"asks of {node.name}", node.wait_event("answers", timeout=60, since=mark)["failures"][:5])
            assert node.call("shards")["running"] == 0, f"{node.name} runs shards"
        return gateways

    def check_hosts(self):
        for node in self.hosts:
            asks = node.call("asks")
            require(f"asks of {node.name}", asks["failures"])
            assert asks["replied"] > 0, f"{node.name} got no reply"
            assert not node.query("metrics").get("cluster.sbr.decisions"), f"the resolver of {node.name} has acted"
            self.c.facts["asks"] = self.c.facts.get("asks", 0) + asks["replied"]


@scenario("plain")
def three_hosts_lose_and_regain_twenty_gateways(c):
    cluster = Gateways(c)
    for node in cluster.gain():
        node.kill()
    c.agree()

    gateways = cluster.gain()
    c.network.prepare_cuts((range(HOSTS), range(HOSTS, HOSTS + GATEWAYS)))()
    for node in gateways:
        reason = node.wait_event("stopped", timeout=60)["reason"]
        node.ended = True
        assert reason == "downed", f"{node.name} stopped with reason '{reason}'"
    c.agree()
    c.network.heal()

    cluster.gain()
    cluster.check_hosts()


def expect_refusal(c, node, text):
    node.wait_event("stopped", timeout=30)
    node.ended = True
    node.wait_exit()
    log = (c.log_dir / f"{node.name}.log").read_text(errors="replace")
    assert "cluster.join.refused" in log and text in log, f"{node.name} does not log '{text}'"


def refuse_each_other(c, version):
    program = released.load_program(c.options.build, version)
    c.make_hosts(3)
    old = c.start(0, program)
    c.agree()
    host = c.start(1)
    c.agree()
    for seed in old, host:
        gateway = c.start(2, seeds=[seed.address], voting=False)
        expect_refusal(c, gateway, f"{old.address} runs a release before 0.4.0")
    old.leave()
    gateway = c.start(2, voting=False)
    c.agree()
    expect_refusal(c, c.start(0, program), f"non-voting member {gateway.address}")
    c.agree()


@scenario()
def gateways_and_release_0_2_refuse_each_other(c):
    refuse_each_other(c, "0.2.0")


@scenario()
def gateways_and_release_0_3_refuse_each_other(c):
    refuse_each_other(c, "0.3.0")
