// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.11.0, for what was new in it. Frozen: if it fails, fix the library.
//
//     release_7583252f                   uses the API
//     release_7583252f write LOCATION    fills a store; 0.11.0 wrote the saved rows this way
//     release_7583252f read LOCATION     checks such a store
#include "check.hpp"
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/numeric/ublas/vector_sparse.hpp>
#include <boost/uuid/uuid.hpp>
#include <cstdlib>
#include <ctime>
#include <future>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/node/services.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sim/world.hpp>
#include <muster/sim/world/scenario.hpp>
#include <muster/store/open.hpp>
#include <numeric>
#include <queue>
#include <set>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>

using namespace muster;
using namespace std::chrono_literals;
using boost::asio::use_future;

namespace {
std::atomic<std::time_t> wall_clock_shift{0};
} // namespace

/// Replaces the function of the C library, also for muster.
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const auto status = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    if (status == 0 && clock == CLOCK_REALTIME) time->tv_sec += wall_clock_shift;
    return status;
}

namespace {

config::Loaded load_with_defaults(std::vector<std::string> arguments) {
    return config::load(
        {.release_defaults = "0.11"}, std::move(arguments),
        {"MUSTER_LISTEN=127.0.0.1:0", "MUSTER_MANAGEMENT_LISTEN=off", "MUSTER_LOG_LEVEL=error"});
}

config::Config config_of(std::vector<std::string> arguments) {
    return std::get<config::Config>(load_with_defaults(std::move(arguments)));
}

/// tests/compat/run limits the time.
void until(const std::function<bool()>& holds) {
    while (!holds()) std::this_thread::sleep_for(10ms);
}

struct RunningNode {
    explicit RunningNode(config::Config config)
        : service(config::Service::start(std::move(config), {.handles_signals = false}).value()) {}
    ~RunningNode() { stop(); }
    void stop() {
        service.stop();
        exit_code.wait();
    }
    Node& up() const {
        service.node().async_up(use_future).get().value();
        return service.node();
    }

    config::Service service;
    std::shared_future<int> exit_code = std::async(std::launch::async, [this] { return service.run(); });
};

// --- stored rows

struct Add {
    static constexpr auto manifest = "add";
    long amount = 0;
};
struct Begin {
    static constexpr auto manifest = "begin";
    using Reply = long;
};
struct Read {
    static constexpr auto manifest = "read";
    using Reply = long;
};
struct HasValues {
    static constexpr auto manifest = "has-values";
    using Reply = bool;
};

struct Order {
    bool operator()(int left, int right) const { return is_reversed ? left > right : left < right; }
    bool is_reversed = false;
};

boost::uuids::uuid saved_id() {
    boost::uuids::uuid id{};
    std::iota(id.begin(), id.end(), std::uint8_t{240});
    return id;
}

struct Sum : DurableActor<Sum, Add, Begin, Read, HasValues> {
    explicit Sum(bool blocked) : is_blocked(blocked) {}

    long on(Begin /*ask*/) {
        if (!is_blocked) return 0; // a reader must not make up for lost rows
        remind("later", Add{2}, 1s);
        send("b", Add{4});
        state.id = saved_id();
        for (const int number : {2, 1, 3}) state.queue.push(number);
        state.sparse.resize(1'000'000, false);
        state.sparse.insert_element(999, 7);
        return ++state.total;
    }
    result<void> on(const Add& add) {
        if (is_blocked) return application_error(423, "blocked");
        state.total += add.amount;
        return {};
    }
    long on(Read /*ask*/) const { return state.total; }
    bool on(HasValues /*ask*/) const {
        return state.id == saved_id() && state.queue.size() == 3 && state.queue.top() == 1 &&
               state.sparse.size() == 1'000'000 && state.sparse(999) == 7;
    }

    bool is_blocked;
    struct State {
        template <class Archive>
        void serialize(Archive& archive, unsigned /*version*/) {
            archive& total& id& queue& sparse;
        }

        long total = 0;
        boost::uuids::uuid id{};
        std::priority_queue<int, std::vector<int>, Order> queue{Order{.is_reversed = true}};
        boost::numeric::ublas::compressed_vector<int> sparse;
    } state;
};

/// The writer ends as in a crash, with a state, a kept reply, a reminder and a waiting send.
void use_store(const std::string& location, bool writes) {
    constexpr std::time_t reading_time = 1'798'903'200; // half an hour after the rows were written
    if (!writes) wall_clock_shift = reading_time - std::time(nullptr);
    RunningNode running{config_of({})};
    const auto sums =
        Actors<Sum>::start(running.up(),
                           {.name = "sums", .count = 4, .store = open_entity_store(location).value()}, writes)
            .value();
    const long first =
        sums.with_idempotency_key("first").async_ask("a", Begin{}, 60s, use_future).get().value();
    if (writes) std::_Exit(0);

    check("a retry gets the kept reply", first == 1);
    const auto total = [&](std::string_view key) {
        return sums.async_ask(key, Read{}, 60s, use_future).get().value();
    };
    until([&] { return total("a") > 1 && total("b") > 0; });
    check("the reminder adds to the saved state", total("a") == 3);
    check("the waiting send takes effect", total("b") == 4);
    check("a uuid, a queue with a comparator and a sparse vector are restored",
          sums.async_ask("a", HasValues{}, 60s, use_future).get().value());
    running.stop();
}

// --- the set of defaults

void check_set(const std::string& where, const RemoteAdapterConfig& config) {
    check(where + ": fair-queues", config.transport.fair_queues);
    check(where + ": flush-on-leave", config.daemon.flush_on_leave);
    check(where + ": asks-expire", config.daemon.asks_expire.value_or(false));
    check(where + ": bootstrap-expect",
          config.daemon.cluster.bootstrap_expect == ClusterSettings::bootstrap_expect_required);
    const SbrSettings resolver = config.daemon.sbr.value_or(SbrSettings{});
    check(where + ": the resolver", resolver.strategy == "keep-majority" && resolver.stable_after == 20s &&
                                        resolver.yields_to_provider);
    check(where + ": failover-after", resolver.failover_after == SbrSettings::auto_time);
    check(where + ": crash-after", resolver.crash_after == SbrSettings::auto_time);
}

void values_of_the_set() {
    check_set("in code", release_defaults("0.11").value());
    const config::Config loaded = config_of({});
    check_set("loaded", loaded.node);

    std::set<std::string> names;
    for (const config::EffectiveSetting& setting : loaded.settings)
        if (setting.from == "defaults 0.11") names.insert(setting.name);
    check("the set gains no setting",
          names == std::set<std::string>{"asks-expire", "bootstrap-expect", "failover-after", "fair-queues",
                                         "flush-on-leave"});

    sim::Scenario scenario;
    scenario.orchestrated = true; // crash_after needs it
    scenario.apply_defaults("0.11").value();
    check("a scenario gets the set",
          scenario.defaults == "0.11" && scenario.fair_queues && scenario.unstable_guard);
    check("a scenario gets the times of run_service",
          scenario.stable_after == 20s && scenario.failover_after == 3s && scenario.crash_after == 4s);
    check("an unknown set is refused",
          release_defaults("0.10").error() == Errc::invalid_argument && !scenario.apply_defaults("0.10"));
}

void settings_beside_the_set() {
    const RemoteAdapterConfig given = config_of({"--fair-queues=false"}).node;
    check("a given setting wins", !given.transport.fair_queues && given.daemon.flush_on_leave);
    const RemoteAdapterConfig dropped = config_of({"--defaults=off"}).node;
    check("an operator can drop the set", !dropped.transport.fair_queues && !dropped.daemon.flush_on_leave);

    const std::string seeds = "--seed=127.0.0.1:2551,127.0.0.1:2552";
    check("several seeds need a rule for the bootstrap",
          std::get<config::EarlyExit>(load_with_defaults({seeds})).code == config::ExitCode::Usage);
    for (const std::string rule : {"--bootstrap-expect=3", "--bootstrap-expect=0", "--no-bootstrap"})
        check(rule + " is such a rule",
              std::holds_alternative<config::Config>(load_with_defaults({seeds, rule})));
}

// --- clusters with the set, in virtual time

struct Trio {
    explicit Trio(const std::shared_ptr<RemoteMessageSink>& sink = nullptr) : world(options_with(sink)) {
        world.start_all();
        if (!world.run_until_agreed(1min)) throw std::runtime_error{world.disagreement()};
        world.run_for(10s);
    }
    static sim::WorldOptions options_with(const std::shared_ptr<RemoteMessageSink>& sink) {
        sim::WorldOptions options{.nodes = 3, .config = release_defaults("0.11").value()};
        options.links.delay = {.min = 1ms};
        if (sink) options.make_sink = [sink](std::size_t /*node*/) { return sink; };
        return options;
    }
    Node& operator[](std::size_t node) {
        auto& process = world[node].node;
        if (!process) throw std::runtime_error{"a node has stopped"};
        return *process;
    }
    bool reaches(const std::function<bool()>& holds) { return world.run_until(holds, 2min); }
    /// Node 2 sends tells of 1 kB to node 1.
    void send(std::string_view path, int count) {
        const std::string body(1000, 'x');
        for (int sent = 0; sent < count; ++sent)
            (*this)[2].async_tell((*this)[1].actor(path), text(body), [](const result<void>& /*queued*/) {});
    }

    sim::World world;
};

struct CountingHandler {
    CountingHandler(ClusterDaemonHandle& node, std::string path)
        : registration(node.receive(std::move(path), [this](const Delivery& /*tell*/) { ++count; }).value()) {
    }

    int count = 0;
    Registration registration;
};

void failover() {
    Trio trio;
    trio.world.pause(2, 2s);
    trio.world.run_for(30s);
    check("a pause of 2 s costs no node", trio.world[2].running() && trio.world.agreed());
    const NodeServices services{trio[0]};
    check("a healthy cluster has no silent member", services.silent_members().empty());
    trio.world.power_off(2);
    check("a lost node is removed before stable-after", trio.world.run_until_agreed(19s));
}

void typed_tells() {
    Trio trio;
    const auto codec = std::make_shared<wire::Codec>();
    codec->add<Add>("add").value();
    long total = 0;
    const auto inbox = TypedNode{trio[1], codec}
                           .receive<Add>("/user/sum", [&](const Add& add) { total += add.amount; })
                           .value();
    const TypedNode sender{trio[2], codec};
    const ActorAddress to = trio[1].actor("/user/sum");
    int queued = 0;
    int unregistered = 0;
    const auto count = [&](const result<void>& sent) {
        if (sent)
            ++queued;
        else if (sent.error() == Errc::not_found)
            ++unregistered;
    };
    sender.async_tell(to, Add{1}, count);
    sender.async_tell(to, Add{2}, trio[2].actor("/user/sender"), count);
    sender.async_tell(to, Read{}, count);
    check("typed tells can be awaited", trio.reaches([&] { return queued == 2 && total == 3; }));
    check("an unregistered type fails its tell", trio.reaches([&] { return unregistered == 1; }));
    check("a typed tell goes to the members",
          sender.tell_members("/user/sum", Add{4}).value() == 3 && trio.reaches([&] { return total == 7; }));
    check("a role selects the members", sender.tell_members("/user/sum", Add{8}, "absent").value() == 0);
}

void backlog_and_leave() {
    std::optional<result<void>> left;
    Trio trio;
    const CountingHandler busy{trio[1], "/user/busy"};
    const CountingHandler quiet{trio[1], "/user/quiet"};
    trio.world.links().set_bandwidth(trio.world.host(2), 1'000'000);
    const Instant began = trio.world.now();
    trio.send("/user/busy", 5000);
    trio.send("/user/quiet", 1);
    check("a tell passes the backlog of another recipient",
          trio.reaches([&] { return quiet.count == 1; }) && busy.count < 2500);

    trio[2].async_leave([&](const result<void>& outcome) { left = outcome; });
    trio.reaches([&] { return left.has_value(); });
    check("a leave delivers its queued tells", left && left->has_value() && busy.count == 5000);
    check("a host's bandwidth is limited", trio.world.now() - began >= 5s);
}

void leave_with_unconfirmed_tells() {
    std::optional<result<void>> left;
    Trio trio;
    const CountingHandler busy{trio[1], "/user/busy"};
    trio.world.links().set_bandwidth(trio.world.host(2), 100'000);
    trio.send("/user/busy", 7000);
    trio.world.run_for(1s);
    trio[2].async_leave([&](const result<void>& outcome) { left = outcome; });
    trio.reaches([&] { return left.has_value(); });
    check("a leave fails if it cannot deliver its tells",
          left && left->has_error() && left->error() == Errc::timed_out && busy.count < 7000);
}

/// Holds the recipient of its first tell.
struct HoldingSink final : RemoteMessageSink {
    void deliver(std::string_view /*target*/, std::string_view /*manifest*/, const Slice& /*payload*/,
                 std::optional<std::string_view> /*sender*/) override {}
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells)
            if (++count == 1) hold = (*tell.gate)->hold_recipient_at(tell.target_path);
    }

    int count = 0;
    std::shared_ptr<void> hold;
};

/// How much a held recipient still receives is left open.
void held_recipient() {
    const auto sink = std::make_shared<HoldingSink>();
    Trio trio{sink};
    const CountingHandler quiet{trio[1], "/user/quiet"};
    const ActorAddress held = trio[1].actor("/user/held");
    const std::string body(100'000, 'x');
    constexpr int tells_max = 2000;
    int accepted = 0;
    while (accepted < tells_max && trio[2].tell(held, text(body)) == TellResult::Queued) {
        ++accepted;
        trio.world.run_for(20ms);
    }
    check("a held recipient is paused at its sender", accepted > 0 && accepted < tells_max);
    trio.send("/user/quiet", 1);
    check("its lane goes on", trio.reaches([&] { return quiet.count == 1; }));
    trio.send("/user/held", 1);
    sink->hold.reset();
    check("it resumes without a loss", trio.reaches([&] { return sink->count == accepted + 1; }));
}

void full_mailbox() {
    boost::asio::io_context stalled;
    Trio trio;
    const CountingHandler quiet{trio[1], "/user/quiet"};
    const auto full = trio[1]
                          .receive("/user/full", [](const Delivery& /*tell*/) {},
                                   {.executor = stalled.get_executor(), .tells_max = 4})
                          .value();
    trio.send("/user/full", 100);
    trio.world.run_for(1s);
    trio.send("/user/quiet", 1);
    trio.world.run_for(5s);
    check("a full mailbox delays no other recipient", quiet.count == 1);
}

void saved_scenario() {
    const sim::Scenario saved = sim::Scenario::from_json(read_file("scenario.json")).value();
    check("the saved scenario has its settings", saved.defaults == "0.11" && saved.defaults_mixed &&
                                                     saved.fair_queues && saved.fair_queues_mixed &&
                                                     saved.slow_recipients);
    check("the saved scenario has its narrow host",
          saved.faults.at(0).kind == sim::Fault::Kind::NarrowHost && saved.faults.at(0).amount == 10'000'000);
    check("the saved scenario has its shortage of CPU", saved.faults.at(1).kind == sim::Fault::Kind::Starve &&
                                                            Duration{saved.faults.at(1).amount} == 400ms);
}

} // namespace

int main(int argc, char** argv) {
    try {
        if (argc > 2) {
            use_store(argv[2], std::string_view{argv[1]} == "write");
            return 0;
        }
        values_of_the_set();
        settings_beside_the_set();
        failover();
        typed_tells();
        backlog_and_leave();
        leave_with_unconfirmed_tells();
        held_recipient();
        full_mailbox();
        saved_scenario();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
