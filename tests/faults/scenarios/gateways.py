# SPDX-License-Identifier: Apache-2.0
"""Non-voting members: their loss costs the hosts nothing."""

from catalog import scenario
from load_node import require, wait_until

HOSTS = 3
GATEWAYS = 20
SHARDS = 30


class Gateways:
    """Hosts that keep asking their entities, and gateways that start the same entities."""

    def __init__(self, c):
        self.c = c
        self.stable_after_ms = c.pick(5000, 20_000)  # the short set shortens the default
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
