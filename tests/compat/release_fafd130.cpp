// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.3.0. Frozen: if it fails, fix the library.
// Its argument is the URL of saved_stores.py, whose CA is pki/ca.pem.
#include "check.hpp"
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <future>
#include <map>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/platform/discovery.hpp>
#include <muster/platform/lease.hpp>
#include <muster/sharding/typed.hpp>
#include <muster/sim/world/scenario.hpp>
#include <muster/tls/watcher.hpp>
#include <thread>

using namespace muster;
using namespace std::chrono_literals;
namespace asio = boost::asio;

namespace {

/// Two members on one thread.
struct Pair {
    asio::io_context context;
    std::unique_ptr<net::Runtime> runtime = make_runtime(context);
    ClusterRemoteAdapter ada = start_node(*runtime, "shop", "127.0.0.1:0").value();
    ClusterRemoteAdapter bob =
        start_node(*runtime, "shop", "127.0.0.1:0", {ada.address().host_port()}).value();

    Pair() {
        until([&] { return ada.snapshot().up_members().size() + bob.snapshot().up_members().size() == 4; });
    }
    void until(const std::function<bool()>& holds) {
        const auto deadline = std::chrono::steady_clock::now() + 60s;
        while (!holds()) {
            if (std::chrono::steady_clock::now() > deadline) throw std::runtime_error{"not within 60 s"};
            context.run_one_for(10ms);
        }
    }
    template <class T>
    T get(std::future<T> future) {
        until([&] { return future.wait_for(0s) == std::future_status::ready; });
        return future.get();
    }
    std::string ask(const Entities& entities, std::string_view key, std::string_view message = "") {
        const result<Answer> reply = get(entities.async_ask(key, text(message), 30s, asio::use_future));
        return reply ? std::string{reply->payload.text()} : "failed: " + reply.error().message();
    }
};

void mailboxes() {
    asio::io_context worker;
    Pair pair;
    std::vector<std::string> seen;
    const auto note = [&](const Delivery& message) { seen.emplace_back(message.text()); };
    const auto patient =
        pair.ada.receive("/user/patient", note, {.executor = worker.get_executor(), .tells_max = 2}).value();
    const MailboxOptions options{worker.get_executor(), 1, 1 << 20, MailboxOverflow::Reject, 1 << 20, 30s};
    const auto strict = pair.ada.receive("/user/strict", note, options).value();

    pair.bob.tell(pair.ada.actor("/user/strict"), text("first"));
    const auto refused =
        pair.get(pair.bob.async_ask(pair.ada.actor("/user/strict"), {}, 30s, asio::use_future));
    check("a full mailbox rejects an ask", !refused && refused.error() == Errc::limit_reached);
    check("a mailbox's handler waits for its executor", seen.empty());
    std::vector<std::string> expected{"first"};
    for (int i = 0; i < 100; ++i)
        pair.bob.tell(pair.ada.actor("/user/patient"), text(expected.emplace_back(std::to_string(i))));
    pair.until([&] {
        worker.restart();
        worker.poll();
        return seen.size() == expected.size();
    });
    check("backpressure keeps all tells in order", seen == expected);

    ActorAddress asker;
    const auto rooms =
        pair.ada.receive_prefix("/user/rooms/", [&](const Delivery& ask) { asker = ask.sender(); }).value();
    auto reply = pair.bob.async_ask(pair.ada.actor("/user/rooms/7"), {}, 30s, asio::use_future);
    pair.until([&] { return !asker.path().empty(); });
    pair.get(pair.ada.async_reply(asker, text("late"), 30s, asio::use_future)).value();
    check("a prefix handler replies later", pair.get(std::move(reply)).value().payload.text() == "late");
}

void watches() {
    Pair pair;
    const auto echo = [](const Delivery& ask) { ask.reply(text("here")); };
    std::optional<Registration> actor = pair.ada.receive("/user/a", echo).value();
    std::optional<ActorFate> ended, missing;
    const auto first = pair.bob.watch(pair.ada.actor("/user/a"), [&](ActorFate fate) { ended = fate; });
    const auto second = pair.bob.watch(pair.ada.actor("/user/b"), [&](ActorFate fate) { missing = fate; });
    const auto sessions = pair.bob.on_session_ended([](const SessionEnd&) {});
    pair.until([&] { return missing.has_value(); });
    check("a watch reports a path without a handler", missing == ActorFate::NoHandler && !ended);
    actor.reset();
    pair.until([&] { return ended.has_value(); });
    check("a watch reports the end of a handler", ended == ActorFate::Ended);
}

class Tally final : public Entity {
public:
    explicit Tally(const EntityStart& start)
        : count_(start.origin == StateOrigin::HandedOver ? std::stol(std::string{start.state}) : 0) {}
    void receive(const Delivery& message) override {
        if (message.text() == "throw") throw std::runtime_error{"as asked"};
        if (message.text() == "passivate") passivate();
        message.reply(text(std::string{key()} + '=' + std::to_string(++count_)));
    }
    std::optional<std::string> save() override { return std::to_string(count_); }
    bool on_idle() override { return false; }

private:
    long count_;
};

asio::awaitable<void> count_call(int& calls) {
    ++calls;
    co_return;
}

void entities() {
    Pair pair;
    int begins = 0, ends = 0;
    bool are_tokens_high = true;
    const FencingToken floor{std::uint64_t{1} << 60, 5};
    const EntityHost host{.create =
                              [&](const EntityStart& start) {
                                  are_tokens_high &= start.token > floor && start.entities.group().shard_of(
                                                                                start.key) == start.shard;
                                  return std::make_unique<Tally>(start);
                              },
                          .idle_timeout = 1h,
                          .entities_max = 1000,
                          .before_begin = [&](std::size_t, FencingToken) { return count_call(begins); },
                          .before_end = [&](std::size_t) { return count_call(ends); },
                          .executor = pair.context.get_executor()};
    const ShardGroupOptions options{
        .name = "counters", .count = 100, .token_floor = floor, .call_timeout = 30s};
    const auto here = Entities::start(pair.ada, options, host).value();
    const auto there = Entities::start(pair.bob, options, host).value();
    check("keys keep their shards", here.group().shard_of("alice") == 39 && here.group().shard_of("") == 63 &&
                                        here.group().shard_of(std::string(300, '\xff')) == 72);
    pair.until(
        [&] { return !here.group().status().running.empty() && !there.group().status().running.empty(); });

    bool holds = true;
    for (int i = 0; i < 50; ++i) {
        const std::string key = std::to_string(i);
        holds &= there.tell(key, text("add")) == TellResult::Queued && pair.ask(there, key) == key + "=2";
    }
    check("an ask follows the tells to its entity", holds);
    check("a leave succeeds", pair.get(pair.ada.async_leave(asio::use_future)).has_value());
    for (int i = 0; i < 50; ++i) holds &= pair.ask(there, std::to_string(i)) == std::to_string(i) + "=3";
    check("entities move with their state", holds);
    pair.until([&] { return there.group().status().running.size() == 100; });
    check("hooks run around each shard", ends > 0 && begins == 100 + ends);
    check("tokens are above the floor", are_tokens_high);
    check("an exception fails only its ask",
          pair.ask(there, "1", "throw").starts_with("failed") && pair.ask(there, "1") == "1=4");
    check("passivation drops the state",
          pair.ask(there, "2", "passivate") == "2=4" && pair.ask(there, "2") == "2=1");
    const ShardGroupStatus status = ShardGroup::statuses(pair.bob).at(0);
    check("the status counts entities", status.name == "counters" && status.is_host && status.entities == 50);
}

struct Mirror final : Entity {
    explicit Mirror(const EntityStart& start)
        : seen(std::string{to_string(start.origin)} + ':' + std::string{start.state}) {}
    void receive(const Delivery& ask) override { ask.reply(text(seen)); }
    std::string seen;
};

/// entities.hex is the state of a shard as the release hands it over.
void saved_entities() {
    std::istringstream hex{read_file("entities.hex")};
    std::string saved;
    for (unsigned byte = 0; hex >> std::hex >> byte;) saved += static_cast<char>(byte);
    Pair pair;
    const ShardGroupOptions options{.name = "saved", .count = 1, .placement = ShardPlacement::Sticky};
    const auto giver =
        ShardGroup::start(pair.ada, options,
                          {.begin = [](const ShardStart&) {}, .end = [&](std::size_t) { return saved; }})
            .value();
    pair.until([&] { return giver.runs(0); });
    const auto create = [](const EntityStart& start) { return std::make_unique<Mirror>(start); };
    const auto taker = Entities::start(pair.bob, options, {.create = create}).value();
    pair.until([&] { return taker.group().status().epoch == giver.status().epoch; });
    pair.get(pair.ada.async_leave(asio::use_future)).value();
    const std::string binary{"\0\xff\n", 3};
    check("handed-over entity states open",
          pair.ask(taker, "alice") == "handed-over:42" && pair.ask(taker, "empty") == "handed-over:" &&
              pair.ask(taker, binary) == "handed-over:" + binary && pair.ask(taker, "new") == "first:");
}

struct Sum final : TypedEntity<Sum, long> {
    using TypedEntity::TypedEntity;
    long on(long amount) { return total += amount; }
    long total = 0;
};

asio::awaitable<long> add_twice(Typed<Entities> sums) {
    sums.tell("alice", 5L).value();
    const result<long> total = co_await sums.async_ask<long>("alice", 6L, 30s, asio::use_awaitable);
    co_return total.value();
}

void typed_entities() {
    Pair pair;
    const auto types = std::make_shared<wire::Codec>();
    types->add<long>("amount").value();
    const auto create = [types](const EntityStart&) { return std::make_unique<Sum>(*types); };
    const auto host = Entities::start(pair.ada, {.name = "sums"}, {.create = create}).value();
    const auto proxy = Entities::start_proxy(pair.bob, {.name = "sums"}).value();
    check("a proxy awaits a typed entity",
          pair.get(asio::co_spawn(pair.context, add_twice(Typed{proxy, types}), asio::use_future)) == 11);
}

asio::awaitable<void> restore(std::array<std::string, 4>& states, ShardStart start) {
    states.at(start.shard) = std::move(start.state);
    co_return;
}
asio::awaitable<std::string> copy_of(std::string state) { co_return state; }

void shard_group() {
    Pair pair;
    std::array<std::string, 4> states;
    const ShardHost host{
        .async_begin = [&](ShardStart start) { return restore(states, std::move(start)); },
        .async_end = [&](std::size_t shard) { return copy_of(states.at(shard)); },
        .receive = [&](std::size_t shard, std::string_view key,
                       const Delivery& message) { message.reply(text(states.at(shard) += key)); }};
    const auto group = ShardGroup::start(pair.ada, {.name = "parts", .count = 4}, host).value();
    const auto proxy = ShardGroup::start_proxy(pair.bob, {.name = "parts", .count = 4}).value();
    proxy.tell(3, "a", {});
    const auto reply = pair.get(proxy.async_ask(3, "b", {}, 30s, asio::use_future));
    check("a numbered shard gets messages", reply && reply->payload.text() == "ab");
    check("only the host runs it", group.runs(3) && group.token(3) && !proxy.runs(3) && proxy.count() == 4);
    std::promise<void> ran;
    check("only the host accepts actions", group.post([&] { ran.set_value(); }) && !proxy.post([] {}));
    pair.get(ran.get_future());
}

void singleton() {
    Pair pair;
    std::array<std::string, 2> journals;
    const auto start = [](ClusterDaemonHandle& node, std::string& journal) {
        return Singleton::start(
                   node, {.name = "journal"},
                   {.begin = [&](const ShardStart& begun) { journal = begun.state; },
                    .end = [&] { return journal; },
                    .receive = [&](const Delivery& entry) { entry.reply(text(journal += entry.text())); }})
            .value();
    };
    const auto first = start(pair.ada, journals[0]);
    pair.until([&] { return first.runs(); });
    const auto second = start(pair.bob, journals[1]);
    second.tell(text("a"));
    pair.get(second.async_ask(text("b"), 30s, asio::use_future)).value();
    check("a singleton runs on the oldest host", journals[0] == "ab" && !second.runs());
    const FencingToken before = first.token().value();
    pair.get(pair.ada.async_leave(asio::use_future)).value();
    const auto reply = pair.get(second.async_ask(text("c"), 30s, asio::use_future));
    check("a singleton moves with its state and a higher token",
          reply && reply->payload.text() == "abc" && second.token() > before && !first.runs());
}

void topics() {
    Pair pair;
    const auto publisher = Topics::start(pair.ada).value();
    auto subscriber =
        Topics::start(pair.bob, MailboxOptions{.executor = pair.context.get_executor()}).value();
    std::string seen;
    const auto news =
        subscriber.subscribe("news", [&](const Delivery& item) { seen += item.text(); }).value();
    pair.until([&] { return publisher.subscribing_nodes("news") == 1; });
    const Topics::Published published = publisher.publish("news", text("a")).value();
    pair.get(publisher.async_publish("news", text("b"), asio::use_future)).value();
    pair.until([&] { return seen.size() == 2; });
    check("publications arrive in order", seen == "ab" && published.queued == 1 && published.dropped == 0);
}

struct Registry final : Discovery {
    std::vector<DiscoveredNode> nodes;
    std::string name() const override { return "registry"; }
    net::Task<Nodes> lookup(net::Runtime& /*runtime*/, Address /*self*/, Instant /*deadline*/) override {
        co_return nodes;
    }
};

void discovery() {
    Pair pair;
    const auto file = platform::make_discovery("file:nodes.txt", {.dns_servers = {}, .port = 0}).value();
    auto lookup = file->lookup(*pair.runtime, pair.ada.address(), pair.runtime->monotonic_now() + 30s);
    std::optional<Discovery::Nodes> listed;
    asio::co_spawn(pair.runtime->executor(), std::move(lookup),
                   [&](const std::exception_ptr&, Discovery::Nodes nodes) { listed = std::move(nodes); });
    pair.until([&] { return listed.has_value(); });
    const std::vector<DiscoveredNode> expected{
        {"127.0.0.1", 2551}, {"::1", 2552, false}, {"localhost", 2553}, {"127.0.0.2", 2554}};
    check("a discovery file opens", listed->value() == expected);
    check("a source keeps its name, by which clusters heal", file->name() == "file:nodes.txt");

    const auto registry = std::make_shared<Registry>();
    RemoteAdapterConfig config;
    config.transport.cluster_name = "found";
    config.daemon.sbr.emplace();
    config.daemon.discovery = registry;
    config.daemon.discovery_join_interval = 50ms;
    config.daemon.cluster.bootstrap_expect = 2;
    const auto one = ClusterRemoteAdapter::start(*pair.runtime, config).value();
    const auto two = ClusterRemoteAdapter::start(*pair.runtime, config).value();
    registry->nodes = {{"127.0.0.1", *one.address().port}, {"127.0.0.1", *two.address().port}};
    pair.until([&] { return one.snapshot().up_members().size() + two.snapshot().up_members().size() == 4; });
    check("nodes bootstrap through the program's discovery", one.snapshot().leader == two.snapshot().leader);
}

LeaseAnswer acquire(const result<std::shared_ptr<Lease>>& lease) {
    const auto answer = std::make_shared<std::promise<LeaseAnswer>>();
    lease.value()->acquire([answer](LeaseAnswer given) { answer->set_value(std::move(given)); });
    return answer->get_future().get();
}

void saved_leases(const std::string& url) {
    using Make = std::function<result<std::shared_ptr<Lease>>(const platform::LeaseOptions&)>;
    const platform::KubernetesOptions kubernetes{url, "token.txt", "pki/ca.pem", "muster-test"};
    const platform::EtcdOptions etcd{.endpoints = {url}, .ca_file = "pki/ca.pem"};
    const std::map<std::string, Make> stores{
        {"Kubernetes", [&](const auto& lease) { return platform::make_kubernetes_lease(lease, kubernetes); }},
        {"etcd", [&](const auto& lease) { return platform::make_etcd_lease(lease, etcd); }}};
    for (const auto& [store, make] : stores) {
        platform::LeaseOptions options{
            .name = SbrSettings::default_lease_name("My_Shop"), .owner = "127.0.0.1:2552", .timeout = 30s};
        const LeaseAnswer other = acquire(make(options));
        check("a lease in " + store + " excludes another node",
              other.outcome != LeaseOutcome::Held && other.watch && other.watch->owner == "127.0.0.1:2551" &&
                  other.watch->time_to_live == 90s);
        options.owner = "127.0.0.1:2551";
        check("a lease in " + store + " keeps its owner",
              acquire(make(options)).outcome == LeaseOutcome::Held);
    }
}

void service() {
    std::chrono::milliseconds window = 50ms;
    std::string greeting = "hello";
    config::Program program{.name = "shop", .defaults = {{"cluster", "shop"}}, .takes_arguments = true};
    program.settings.add("batch-window", config::duration(window), "Time to collect a batch.").reloadable();
    program.settings.add("greeting", config::text(greeting), "Reply to every ask.");
    const config::Loaded refused = config::load(program, {"--batch-window", "soon"}, {});
    check("a bad value is a usage error",
          std::get<config::EarlyExit>(refused).code == config::ExitCode::Usage);

    std::ofstream{"own.toml"} << "batch-window = \"2s\"\n";
    auto loaded = std::get<config::Config>(
        config::load(program, {"--config", "own.toml", "--management-listen", "127.0.0.1:0", "--", "apple"},
                     {"MUSTER_GREETING=hi"}));
    check("a program's settings load",
          window == 2s && greeting == "hi" && loaded.arguments.at(0) == "apple" &&
              loaded.node.transport.cluster_name == "shop" && loaded.bootstraps_alone);
    std::promise<std::string> reloaded;
    const config::ServiceOptions options{
        .handles_signals = false, .on_reloaded = [&](const std::string& name) { reloaded.set_value(name); }};
    auto service = config::Service::start(std::move(loaded), options).value();
    auto exit_code = std::async(std::launch::async, [&] { return service.run(); });
    service.node().async_up(asio::use_future).get().value();
    std::ofstream{"own.toml"} << "batch-window = \"3s\"\n";
    service.reload();
    check("a Service reloads", reloaded.get_future().get() == "batch-window" && window == 3s);
    service.stop();
    check("a Service leaves", exit_code.get() == 0 && service.management() != nullptr);
}

void other_files() {
    const auto runtime = make_runtime().value();
    const auto secrets = tls::Credentials::load_secrets("secrets.txt");
    check("a secret file loads", secrets.has_value());
    tls::CredentialWatcher watcher{*runtime, 100ms};
    watcher.watch(secrets.value());
    check("a scenario with discovery loads",
          sim::Scenario::from_json(read_file("scenario.json")).has_value());
}

} // namespace

int main(int argc, char** argv) {
    if (argc != 2) return 2;
    try {
        for (const auto part : {mailboxes, watches, entities, saved_entities, typed_entities, shard_group,
                                singleton, topics, discovery, service, other_files})
            part();
        saved_leases(argv[1]);
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
