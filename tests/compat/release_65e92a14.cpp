// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.12.0, for what was new in it. Frozen: if it fails, fix the library.
//
//     release_65e92a14                   uses the API
//     release_65e92a14 write LOCATION    fills a store; 0.12.0 wrote the saved rows this way
//     release_65e92a14 read LOCATION     checks such a store
#include "check.hpp"
#include <algorithm>
#include <atomic>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <future>
#include <map>
#include <muster/atomr_cluster.hpp>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/store/open.hpp>
#include <muster/transport/gossip_adapter.hpp>
#include <muster/wire/gossip_packet.hpp>
#include <mutex>
#include <stop_token>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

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

config::Config config_of(std::vector<std::string> arguments) {
    return std::get<config::Config>(config::load(
        {.release_defaults = "0.11"}, std::move(arguments),
        {"MUSTER_LISTEN=127.0.0.1:0", "MUSTER_MANAGEMENT_LISTEN=off", "MUSTER_LOG_LEVEL=error"}));
}

/// tests/compat/run limits the time.
void until(const std::function<bool()>& holds) {
    while (!holds()) std::this_thread::sleep_for(10ms);
}

struct RunningNode {
    explicit RunningNode(config::Config config, std::shared_ptr<RemoteMessageSink> sink = nullptr)
        : service(
              config::Service::start(std::move(config), {.sink = std::move(sink), .handles_signals = false})
                  .value()) {}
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

/// Declare it after whatever uses the Runtime, so that the loop ends first.
struct RunningLoop {
    explicit RunningLoop(net::Runtime& loop) : runtime(loop) {}
    ~RunningLoop() { runtime.stop(); }

    net::Runtime& runtime;
    std::jthread thread{[this] { runtime.run(); }};
};

// --- stored rows

constexpr std::chrono::sys_seconds writing_time{1'798'977'600s};

struct Begin {
    static constexpr auto manifest = "begin";
    using Reply = long;
};
struct Tick {
    static constexpr auto manifest = "tick";
};
struct Read {
    static constexpr auto manifest = "read";
    using Reply = long;
};

std::atomic<bool> is_start_fatal{false};

/// Counts ticks. In the writer they all fail, so their reminders stay.
struct Meter : DurableActor<Meter, Begin, Tick, Read> {
    explicit Meter(bool writes) : is_writer(writes) {}

    void on_start(StartReason /*reason*/) const {
        if (is_start_fatal && key() == "once") std::_Exit(0);
    }
    long on(Begin /*ask*/) {
        if (key() == "hourly") entity_context().remind_every("tick", Tick{}, 1h, writing_time - 10h - 30min);
        if (key() == "once") remind("tick", Tick{}, 1min);
        passivate();
        return state.ticks = 100;
    }
    result<void> on(Tick /*tick*/) {
        if (is_writer) return application_error(423, "blocked");
        state.ticks += static_cast<long>(entity_context().ticks());
        return {};
    }
    long on(Read /*ask*/) const { return state.ticks; }

    bool is_writer;
    struct State {
        long ticks = 0;
    } state;
};

/// The writer leaves a beat that names it, a periodic reminder that began in the past, and a reminder with
/// the mark of an unfinished start. The reader runs three hours later.
void use_store(const std::string& location, bool writes) {
    const std::chrono::sys_seconds now = writing_time + (writes ? 0h : 3h);
    wall_clock_shift = now.time_since_epoch().count() - std::time(nullptr);
    RunningNode running{config_of({})};
    const auto meters =
        Actors<Meter>::start(running.up(),
                             {.name = "meters", .count = 4, .store = open_entity_store(location).value()},
                             writes)
            .value();
    if (writes) {
        for (const char* const key : {"hourly", "once"})
            meters.async_ask(key, Begin{}, 60s, use_future).get().value();
        std::this_thread::sleep_for(2s); // "once" stops
        is_start_fatal = true;
        wall_clock_shift += 120; // a start for a late reminder is marked
        until([] { return false; });
    }

    const auto ticks = [&](std::string_view key) {
        return meters.async_ask(key, Read{}, 60s, use_future).get().value();
    };
    until([&] { return ticks("hourly") > 100 && ticks("once") > 100; });
    check("a turn stands for the ticks that were missed since the reminder was set", ticks("hourly") == 104);
    check("a reminder whose start has ended the process runs once", ticks("once") == 101);
    running.stop();
}

// --- the API of atomr-cluster

Address address_of(const char* host) { return Address::remote("akka", "frozen", host, 1); }

struct Carrier final : GossipTransport {
    void send(const Destination& to, const ClusterMessage& message) noexcept override {
        const result<Slice> bytes = encode_gossip_packet(to, message);
        const result<GossipPacket> packet = bytes ? decode_gossip_packet(bytes->bytes()) : bytes.error();
        if (const auto adapter = adapters[to.address].lock(); adapter && packet) adapter->deliver(*packet);
    }

    std::map<Address, std::weak_ptr<GossipTransportAdapter>> adapters;
};

void gossip_packets() {
    const Slice bytes = encode_gossip_packet(address_of("ada"), InitJoinNack{address_of("bob")}).value();
    const GossipPacket packet = decode_gossip_packet(bytes.bytes()).value();
    check("a packet has its receiver and its message",
          packet.to.address == address_of("ada") &&
              std::get<InitJoinNack>(packet.message).from == address_of("bob"));
    check("a cut packet is malformed",
          decode_gossip_packet(bytes.bytes().first(bytes.size() - 1)).error() == Errc::malformed);
}

/// Each daemon names keep-majority in another way.
void own_transport() {
    DaemonConfig common;
    common.cluster.seed_nodes = {address_of("ada")};
    std::map<std::string, DaemonConfig> configs{{"ada", common}, {"bob", common}, {"eve", common}};
    configs["ada"].sbr = SbrSettings{};
    configs["bob"].downing_strategy = std::make_shared<KeepMajorityStrategy>();
    configs["eve"].downing_provider =
        std::make_shared<SplitBrainResolver>(std::make_shared<KeepMajorityStrategy>(), SbrSettings{});

    const auto runtime = make_runtime().value();
    const auto carrier = std::make_shared<Carrier>();
    std::map<std::string, ClusterDaemonHandle> daemons;
    for (const auto& [name, config] : configs) {
        const Address self = address_of(name.c_str());
        const auto adapter = GossipTransportAdapter::create(*runtime, self, carrier).value();
        carrier->adapters[self] = adapter;
        daemons[name] = spawn_daemon(*runtime, adapter, config).value();
    }
    check("an adapter needs a carrier",
          GossipTransportAdapter::create(*runtime, address_of("joe"), nullptr).error() ==
              Errc::invalid_argument);
    check("a daemon needs a transport", spawn_daemon(*runtime, nullptr, common).has_error());

    const RunningLoop loop{*runtime};
    for (const char* const name : {"ada", "bob", "eve"})
        check(std::string{name} + " is Up on the adapter",
              daemons[name].async_up(use_future).get().has_value());
    const ActorAddress actor = ActorAddress::of(address_of("ada"), "/user/a").value();
    check("the adapter has no route for a tell",
          daemons["bob"].tell(actor, text("a")) == TellResult::NoRoute);
    check("the adapter supports no ask",
          daemons["bob"].async_ask(actor, text("a"), 60s, use_future).get().error() == Errc::not_supported);
    check("a daemon leaves over the adapter", daemons["eve"].async_leave(use_future).get().has_value());
}

void in_process_without_daemons() {
    const auto runtime = make_runtime().value();
    const auto registry = InProcessRegistry::create();
    const auto ada =
        InProcessClusterTransport::create(registry, *runtime, {address_of("ada"), Uid{1}}).value();
    const auto bob =
        InProcessClusterTransport::create(registry, *runtime, {address_of("bob"), Uid{2}}).value();
    const auto sink = std::make_shared<RecordingSink>();
    std::atomic<int> statuses{0};
    const auto inbox = [&](const GossipPdu& pdu) { statuses += std::holds_alternative<GossipStatus>(pdu); };
    bob->start_with_inbox(inbox, sink).value();
    check("a transport starts once", bob->start_with_inbox(inbox, sink).error() == Errc::invalid_argument);

    ada->send_pdu(address_of("bob"), GossipStatus{.from = ada->self(), .to = bob->self()});
    check("send_remote queues a tell",
          ada->send_remote(address_of("bob"), {.target_path = "/user/a"}) == TellResult::Queued);
    const RunningLoop loop{*runtime};
    until([&] { return !sink->empty(); });
    check("the inbox gets the gossip, and the sink the tell",
          statuses == 1 && sink->records().at(0).target_path == "/user/a");
}

void in_process_backpressure() {
    const auto runtime = make_runtime().value();
    const auto registry = InProcessRegistry::create();
    DaemonConfig config;
    config.cluster.seed_nodes = {address_of("ada")};
    const auto spawn = [&](const char* name, Uid uid) {
        auto transport =
            InProcessClusterTransport::create(registry, *runtime, {address_of(name), uid}).value();
        return spawn_daemon(*runtime, std::move(transport), config).value();
    };
    boost::asio::thread_pool pool{1};
    ClusterDaemonHandle ada = spawn("ada", Uid{1});
    ClusterDaemonHandle bob = spawn("bob", Uid{2});
    std::atomic<int> handled{0};
    const auto slow = [&](const Delivery& /*tell*/) {
        std::this_thread::sleep_for(2ms);
        ++handled;
    };
    const Registration mailbox =
        ada.receive("/user/slow", slow,
                    {.executor = pool.get_executor(), .bytes_max = 20'000, .reserve_bytes_max = 50'000})
            .value();
    const RunningLoop loop{*runtime};
    bob.async_up(use_future).get().value();

    const ActorAddress actor = ActorAddress::of(address_of("ada"), "/user/slow").value();
    const std::string body(10'000, 'x');
    int queued = 0;
    for (int sent = 0; sent < 200; ++sent)
        queued += bob.async_tell(actor, text(body), use_future).get().has_value();
    until([&] { return handled == queued; });
    check("an awaited tell waits for a mailbox that is beyond its reserve", queued == 200);
}

// --- sinks and services

/// Holds its one recipient from the first tell on.
class ReportingSink final : public RemoteMessageSink {
public:
    static constexpr std::size_t payload_bytes = 100'000;

    void deliver(std::string_view /*target*/, std::string_view /*manifest*/, const Slice& /*payload*/,
                 std::optional<std::string_view> /*sender*/) override {}
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        const std::scoped_lock lock{mutex_};
        if (!hold_) {
            gate_ = *tells.front().gate;
            path_ = tells.front().target_path;
            hold_ = gate_->hold_recipient_at(path_);
        }
        waiting_ += tells.size();
    }
    /// Takes the tells that wait, and returns how many it has taken so far.
    std::size_t take() {
        const std::scoped_lock lock{mutex_};
        if (waiting_ != 0) gate_->report_progress_at(path_, waiting_, waiting_ * payload_bytes);
        return taken_ += std::exchange(waiting_, 0);
    }

private:
    std::mutex mutex_;
    std::shared_ptr<DeliveryGate> gate_;
    std::string path_;
    std::shared_ptr<void> hold_;
    std::size_t waiting_ = 0;
    std::size_t taken_ = 0;
};

/// The tells are several times the burst of a held recipient.
void reported_progress() {
    constexpr std::size_t tells = 600;
    const auto sink = std::make_shared<ReportingSink>();
    const RunningNode receiver{config_of({}), sink};
    const ActorAddress held = receiver.up().actor("/user/held");
    const RunningNode sender{config_of({"--seed", receiver.up().address().host_port()})};
    Node& node = sender.up();
    const std::string body(ReportingSink::payload_bytes, 'x');
    std::size_t sent = 0;
    until([&] {
        while (sent < tells && node.tell(held, text(body)) == TellResult::Queued) ++sent;
        return sink->take() >= tells;
    });
    check("a held recipient that reports its progress keeps receiving", sink->take() == tells);
}

void stop_token() {
    const auto serve = [](const std::stop_token& stop, std::atomic<bool>& has_begun) {
        const auto application = [&](config::Service& service) {
            has_begun = true;
            return service.run();
        };
        return config::run_service(config_of({}), application,
                                   {.handles_signals = false, .stop_token = stop});
    };
    std::stop_source source;
    std::atomic<bool> has_begun{false};
    auto exit_code = std::async(std::launch::async, [&] { return serve(source.get_token(), has_begun); });
    until([&] { return has_begun.load(); });
    source.request_stop();
    check("a stop token ends run_service on another thread", exit_code.get() == 0);
    check("a request before the start counts too", serve(source.get_token(), has_begun) == 0);
}

} // namespace

int main(int argc, char** argv) {
    try {
        if (argc > 2) {
            use_store(argv[2], std::string_view{argv[1]} == "write");
            return 0;
        }
        gossip_packets();
        own_transport();
        in_process_without_daemons();
        in_process_backpressure();
        reported_progress();
        stop_token();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
