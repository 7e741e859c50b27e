#include <array>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <fstream>
#include <iostream>
#include <muster/atomr_cluster.hpp>
#include <muster/config/service.hpp>
#include <muster/management/server.hpp>
#include <muster/muster.hpp>
#include <muster/net/spawn_blocking.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/singleton.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world.hpp>
#include <muster/sim/world/recorder.hpp>
#include <muster/store/open.hpp>
#include <muster/testing/process.hpp>
extern std::shared_ptr<muster::EntityStore> store;
using namespace std::chrono_literals;

struct Resize {
    static constexpr auto manifest = "resize";
    std::uint32_t width = 0;
};

namespace src_doc_guide_actor_systems_md {
boost::asio::awaitable<void> block_6(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto codec = muster::wire::Codec::shared_empty();

// In the sending actor:
const muster::wire::EncodedValue sent = codec->encode(Resize{640}).value();
const muster::TellResult told = node.tell(to, {.manifest = sent.manifest, .payload = sent.payload.bytes()});
if (told == muster::TellResult::Full) std::cout << "keep `sent`, and suspend the actor\n";

// In the sink, or on the actor's thread with a copy of the manifest and the payload:
const auto receive = [codec](std::string_view manifest, std::span<const std::byte> payload) {
    if (manifest != Resize::manifest) return;
    const muster::result<Resize> resize = codec->decode<Resize>(manifest, payload);
    if (resize) std::cout << resize->width << '\n';
    else std::cerr << resize.error().message() << '\n';
};
    co_return;
    }
}
}

class Holds { // one for each actor
public:
    using Gate = std::shared_ptr<muster::DeliveryGate>;
    explicit Holds(std::string path) : path_(std::move(path)) {} // the target_path of the actor's tells

    // The sink calls this before it queues the message, and stores the result with the message.
    Gate on_arrival(const muster::ReceivedTell& tell) {
        const Gate gate = tell.gate ? *tell.gate : nullptr;
        const std::scoped_lock lock{mutex_};
        const std::uint64_t waiting = ++arrived_ - taken_;
        if (waiting >= full_at && gate && !gate->is_reply_lane()) {
            Hold& hold = holds_[gate];
            if (!hold.token) hold.token = gate->hold_full_mailbox_at(path_, full_at);
            hold.last_message = arrived_;
        }
        return gate;
    }

    // The actor calls this for each message that it takes or discards, in the order of arrival.
    void on_taken(const Gate& gate, std::size_t payload_bytes) {
        const std::scoped_lock lock{mutex_};
        ++taken_;
        if (holds_.contains(gate)) gate->report_progress_at(path_, 1, payload_bytes);
        std::erase_if(holds_, [this](const auto& held) { return held.second.last_message <= taken_; });
    }

private:
    struct Hold {
        std::shared_ptr<void> token;    // destroying it ends the hold
        std::uint64_t last_message = 0; // the number of the gate's last message that found the mailbox full
    };
    static constexpr std::size_t full_at = 1000;

    const std::string path_;
    std::mutex mutex_;
    std::uint64_t arrived_ = 0, taken_ = 0; // messages since the actor's start
    std::map<Gate, Hold> holds_;
};

namespace src_doc_guide_actor_systems_md {
boost::asio::awaitable<void> block_10(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const muster::ActorAddress self = muster::ActorAddress::of_incarnation(node.unique_address(), "/user/17").value();
node.tell(to, {.sender_path = self.text()}); // replies reach this process only
    co_return;
    }
}
}

namespace src_doc_guide_configuration_md {
boost::asio::awaitable<void> block_12(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto report = [&]() -> boost::asio::awaitable<void> {
    for (;;) {
        const muster::result<void> slept = co_await runtime.sleep_for(10s);
        if (!slept) co_return;
        std::cout << node.snapshot().available_members().size() << " members\n";
    }
};
co_spawn(runtime.executor(), report, muster::log_uncaught);
    co_return;
    }
}
}

namespace src_doc_guide_configuration_md {
boost::asio::awaitable<void> block_13(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
std::chrono::milliseconds batch_window = 50ms;
muster::config::Program program{.defaults = {{"cluster", "shop"}}, .takes_arguments = true};
program.settings.add("batch-window", muster::config::duration(batch_window), "Time to collect a batch.").reloadable();
    co_return;
    }
}
}

namespace src_doc_guide_configuration_md {
boost::asio::awaitable<void> block_14(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::Logger& log = runtime.log(); // service.runtime().log()
log.warning("bank.request.failed", {}, {{"account", "alice"}}); // the code, an optional peer, and the fields

muster::Counter& requests = runtime.metrics().counter("bank.requests"); // look it up once
requests.add();
    co_return;
    }
}
}

#include <boost/asio/use_future.hpp>
#include <set>
#include <thread>

boost::asio::awaitable<std::size_t> count_of(const std::set<long>& requests) { co_return requests.size(); }

int serve_requests(muster::config::Service& service) {
    std::set<long> open_requests; // the loop's data, without a lock
    boost::asio::thread_pool pool{4};
    // Spawn the coroutines that change open_requests and await the pool.

    std::jthread reporter{[&](std::stop_token stop) {
        while (!stop.stop_requested()) {
            std::this_thread::sleep_for(200ms);
            auto count = co_spawn(service.runtime().executor(), count_of(open_requests), boost::asio::use_future);
            try {
                if (count.wait_for(1s) == std::future_status::ready) std::cout << count.get() << " open\n";
            } catch (const std::future_error&) {
                return; // the node has ended
            }
        }
    }};

    const int code = service.run();
    reporter.request_stop();
    reporter.join();
    pool.join();
    std::cout << open_requests.size() << " left\n"; // safe only after the joins
    return code;
}

namespace src_doc_guide_configuration_md {
boost::asio::awaitable<void> block_18(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
boost::asio::io_context context;
const auto hosted = muster::make_runtime(context); // the thread that runs your io_context (epoll)
const auto own = muster::make_runtime(muster::Backend::Auto).value();
own->start_thread(); // a new thread; own->run() uses the calling thread instead
    co_return;
    }
}
}

namespace src_doc_guide_configuration_md {
boost::asio::awaitable<void> block_19(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::RemoteAdapterConfig config;
config.transport.cluster_name = "shop";
config.transport.listen_host = "0.0.0.0";
config.transport.listen_port = 2551;
config.transport.advertised_host = "shop-0.example.org";
config.transport.tls.mode = muster::Tls::Require;
config.transport.tls.credentials = // or Credentials::load_secrets("secret")
    muster::tls::Credentials::load({.authorities = "ca.pem", .chain = "node.pem", .key = "node.key"}).value();
for (const std::string host : {"shop-0.example.org", "shop-1.example.org"})
    config.daemon.cluster.seed_nodes.push_back(muster::Address::parse("akka.tcp://shop@" + host + ":2551").value());
config.daemon.cluster.bootstrap_expect = 3; // the number of all voters
config.daemon.restarts_when_downed = true;  // only if a supervisor restarts the process
auto shop = muster::Node::start(runtime, std::move(config)).value();
    co_return;
    }
}
}

namespace src_doc_guide_configuration_md {
boost::asio::awaitable<void> block_20(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto ada = muster::start_node(runtime, "demo", "127.0.0.1:2551").value(); // forms the cluster
auto bob = muster::start_node(runtime, "demo", "127.0.0.1:2552", {"127.0.0.1:2551"}).value(); // joins it
    co_return;
    }
}
}

namespace src_doc_guide_entities_md {
struct Interest {
    static constexpr auto manifest = "interest";
};
struct OpenSavings {
    static constexpr auto manifest = "open-savings";
};
struct Savings : muster::DurableActor<Savings, OpenSavings, Interest> {
    struct State {
        long cents = 100;
    } state;

    void on(OpenSavings) { remind_every("interest", Interest{}, std::chrono::hours{24}); }
    void on(Interest) {
        for (auto days = entity_context().ticks(); days > 0; --days) state.cents += state.cents / 100;
    }
};
}

#include <boost/asio/thread_pool.hpp>
#include <muster/net/spawn_blocking.hpp>
namespace src_doc_guide_entities_md {


using boost::asio::awaitable;

struct Import {
    static constexpr auto manifest = "import";
    using Reply = std::string;
    std::string path;
};
struct Note : muster::DurableActor<Note, Import> {
    using Read = std::function<awaitable<std::string>(std::string path)>;
    explicit Note(Read reader) : read(std::move(reader)) {}
    Read read;
    std::string state;

    awaitable<std::string> on(Import import) {
        state = co_await read(import.path); // only this key waits
        co_return state;
    }
};
std::string first_line(const std::string& path) { // blocks
    std::string line;
    if (!getline(std::ifstream{path}, line)) throw std::runtime_error{"cannot read " + path}; // fails the turn
    return line;
}

boost::asio::awaitable<void> block_24(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto pool = std::make_unique<boost::asio::thread_pool>(4); // must outlive `notes`
const Note::Read read = [&](std::string path) {
    return muster::spawn_blocking(*pool, [path] { return first_line(path); }, boost::asio::use_awaitable);
};
const auto notes = muster::Actors<Note>::start(node, {.name = "notes", .store = store}, read).value();
    co_return;
    }
}
}

#include <muster/sharding/actors.hpp>
namespace src_doc_guide_entities_md {


struct Score {
    static constexpr auto manifest = "score";
    static constexpr bool interleaves = true;
    using Reply = long;
    long points = 0;
};
struct LeadOver {
    static constexpr auto manifest = "lead-over";
    using Reply = long;
    std::string rival;
};

struct Player : muster::Actor<Player, Score, LeadOver> {
    long state = 0; // moves with the entity

    long on(Score score) { return state += score.points; }
    boost::asio::awaitable<muster::result<long>> on(LeadOver lead) {
        const auto theirs = co_await actors<Player>().ask(lead.rival, Score{0});
        if (!theirs) co_return theirs.error();
        co_return state - *theirs;
    }
};

boost::asio::awaitable<void> block_25(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto players = muster::Actors<Player>::start(node, {.name = "players", .placement = muster::ShardPlacement::Balanced}).value();
players.tell("alice", Score{5}).value();
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_26(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const muster::DaemonSnapshot now = node.snapshot(); // immutable and cheap; any thread
for (const muster::Member& worker : now.available_members("worker")) std::cout << worker.address().to_string() << '\n'; // by age
const std::optional<muster::Member> oldest = now.oldest("worker");
const std::optional<muster::Member> who = now.find(to.node()); // its roles(), app_version(), data_center(), status()
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_27(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const std::vector<muster::Member> members = node.snapshot().available_members("worker");
if (const muster::Member* owner = muster::owner_of("account-4711", members)) // points into `members`; null if that is empty
    std::cout << owner->address().host_port() << '\n';
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_28(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const std::vector<muster::Member> workers = node.snapshot().available_members("worker");
for (const muster::Member& holder : muster::owners_of("account-4711", 2, workers)) // fewer if there are fewer workers
    std::cout << holder.address().host_port() << '\n';
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_29(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const muster::SubscriptionHandle events = node.events().subscribe(muster::EventCategory::Member, [](const muster::ClusterEvent& event) {
    if (const auto* up = std::get_if<muster::MemberUp>(&event)) std::cout << up->member.address().to_string() << " is Up\n";
});
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_30(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto events = node.events().read(muster::EventCategory::Member);
while (const auto event = co_await events.next()) std::cout << name_of(*event) << '\n';
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_32(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto removals = node.events().subscribe(muster::EventCategory::Member, [&node](const muster::ClusterEvent& event) {
    const auto* removed = std::get_if<muster::MemberRemoved>(&event);
    if (removed == nullptr || removed->member.address() == node.address()) return;
    node.on_removals_settled([gone = removed->member.address()] { std::cout << "take over from " << gone.host_port() << '\n'; });
});
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_33(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
node.set_metadata({{"http-port", "8080"}, {"load", "0.4"}}).value(); // keeps other keys; an empty value removes its key
const muster::MemberMetadata known = node.metadata_of(other.unique_address());
const auto changes = node.on_metadata([](const muster::MetadataChanged& event) {
    if (const auto port = event.metadata.find("http-port"); port != event.metadata.end())
        std::cout << event.member.address().host_port() << " serves HTTP on " << port->second << '\n';
});
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_34(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
node.add_shutdown_task(muster::ShutdownPhase::ClusterExiting, "hand-over", [](muster::UniqueFunction<void()> done) {
    done(); // the leave waits for this call, up to the phase's timeout
});
co_await node.async_leave(boost::asio::use_awaitable);
    co_return;
    }
}
}

struct Award {
    long points = 0;
    bool doubled = false; // since version 1
    template <class Archive>
    void serialize(Archive& archive, unsigned version) {
        archive & points;
        if (version >= 1) archive & doubled;
    }
};
BOOST_CLASS_VERSION(Award, 1) // outside of any namespace

namespace src_doc_guide_persistence_md {
struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = long;
    std::string to;
    long cents = 0;
    std::string note; // new
};
struct Freeze { // new
    static constexpr auto manifest = "freeze";
};

struct Account : muster::DurableActor<Account, Pay, Freeze> { // and the other messages
    struct State {
        long cents = 100;
        long payments = 0;      // new
        bool is_frozen = false; // new
    } state;

    muster::result<long> on(const Pay& pay) {
        if (state.is_frozen) return muster::application_error(403, "the account is frozen");
        ++state.payments;
        return state.cents -= pay.cents; // and the rest, as before
    }
    void on(Freeze) { state.is_frozen = true; }
};
}

#include <muster/sharding/entity_shapes.hpp>

template <class Account>
muster::result<void> fits_the_last_release() {
    return muster::check_entity_shapes<Account>("accounts.json");
}

template <class Account>
muster::result<void> fits_the_database(muster::EntityStore& store) { // from open_entity_store
    return muster::check_entity_shapes<Account>(store, {"bank", "default", "accounts"}); // cluster, data center, type;
}

namespace src_doc_guide_porting_md {
boost::asio::awaitable<void> block_40(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::DaemonConfig config;
config.sbr = muster::SbrSettings{}; // keep-majority, which decides after 20 s
config.restarts_when_downed = true; // shortens that to 3 s
    co_return;
    }
}
}

namespace src_doc_guide_porting_md {
boost::asio::awaitable<void> block_42(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto peer = muster::Address::parse("akka.tcp://Rust@10.0.0.7:2552").value();
config.atomr.listen_host = "10.0.0.1";
config.atomr.listen_port = 2552; // not the cluster port
config.atomr.insecure = true;    // only behind a firewall
config.atomr.peers = {peer};
auto bridge = muster::Node::start(runtime, config).value();

const auto echo = bridge.receive("/user/echo", [&](const muster::Delivery& message) {
    bridge.tell(message.sender(), {.manifest = message.manifest(), .payload = message.payload()});
}).value();
bridge.tell(muster::ActorAddress::of(peer, "/user/greeter").value(), muster::text("hi"));
    co_return;
    }
}
}

struct Greet {
    static constexpr auto manifest = "greet";
    std::string name;
};

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_44(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::TypedNode typed{node};
const auto echo = typed.receive<Greet>("/user/echo", [](const Greet& who) { return Greet{who.name + "!"}; }).value();
const Greet ada{"Ada"}; // named, not inside the co_await: g++ 12 destroys such a value twice
const muster::result<Greet> answer = co_await typed.async_ask<Greet>(to, ada, 2s, boost::asio::use_awaitable);
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_45(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto greeter = node.receive("/user/greeter", [](const muster::Delivery& request) {
    if (request.manifest() == "text") request.reply(muster::text("hello"));
}).value();
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_46(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
switch (node.tell(to, muster::text("hi"))) { // or {.manifest = "image", .payload = bytes}
case muster::TellResult::Queued: break; // delivered once and in order, unless the session ends
case muster::TellResult::Full: break;   // the receiver is behind: wait (async_tell), or drop
default: break;                         // no route, or too large
}
const muster::result<void> queued = co_await node.async_tell(to, {}, boost::asio::use_awaitable); // waits for room
node.tell_members("/user/news", muster::text("hi, all"), "worker"); // Up members of this data center with that role
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_47(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
node.async_ask(to, muster::text("how are you?"), 2s, [](const muster::result<muster::Answer>& answer) {
    if (answer) std::cout << answer->payload.text() << '\n';
});
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_48(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto bank = node.receive("/user/bank", [](const muster::Delivery& request) {
    request.fail(muster::application_error(402, "the balance is too low"));
}).value();
const muster::result<muster::Answer> paid = co_await node.async_ask(to, {}, 2s, boost::asio::use_awaitable);
if (!paid && paid.error().application_code() == 402) std::cout << paid.error().advice << '\n';
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_49(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const muster::Tell question = muster::text("how many keys?");
const auto replies = co_await node.async_ask_members("/user/cache", question, 2s, "store", boost::asio::use_awaitable); // the role is optional
for (const auto& [member, reply] : replies.value())
    std::cout << member.address().host_port() << ": " << (reply ? std::string{reply->payload.text()} : reply.error().message()) << '\n';
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_50(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
node.async_ask(to, muster::text("job"), 30s, {.fail_fast = true}, [](const muster::result<muster::Answer>& answer) {
    if (!answer && answer.error() == muster::Errc::unreachable) std::cout << "it has not run, so ask elsewhere\n";
});
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_51(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::TypedNode typed{node};
auto proxy = typed.receive<Greet>("/user/proxy", [&](const Greet& who) -> boost::asio::awaitable<Greet> {
    const auto answer = co_await typed.async_ask<Greet>(to, who, 2s, boost::asio::use_awaitable);
    co_return answer.value(); // an exception fails the ask
}, {.calls_max = 64}).value();
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_52(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto store = node.receive("/user/store", [&](const muster::Delivery& request) -> boost::asio::awaitable<void> {
    co_await runtime.sleep_for(1ms); // stands for a database
    request.reply(muster::text("stored"));
}, {.calls_max = 64}).value();

const auto front = node.receive("/user/front", [&](const muster::Delivery& request) -> boost::asio::awaitable<void> {
    const std::vector<muster::Member> members = node.snapshot().available_members();
    const muster::Member* const owner = muster::owner_of(request.text(), members);
    if (owner == nullptr) throw std::runtime_error{"no member is available"};
    const auto at_owner = muster::ActorAddress::of(owner->address(), "/user/store").value();
    const muster::Tell key = muster::text(request.text());
    const auto answer = co_await node.async_ask(at_owner, key, request.time_left().value_or(2s), boost::asio::use_awaitable);
    request.reply(muster::text(answer.value().payload.text()));
}, {.calls_max = 64}).value();
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_53(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
boost::asio::thread_pool pool{4};
const auto files = node.receive("/user/files", [&](const muster::Delivery& request) -> boost::asio::awaitable<void> {
    const auto read_first_line = [path = std::string{request.text()}] { // named: g++ 12 miscompiles a temporary in a co_await
        std::string line;
        if (!getline(std::ifstream{path}, line)) throw std::runtime_error{"cannot read " + path};
        return line;
    };
    const std::string line = co_await muster::spawn_blocking(pool, read_first_line, boost::asio::use_awaitable);
    request.reply(muster::text(line));
}, {.calls_max = 4}).value();
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_54(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
boost::asio::thread_pool pool{4};
const muster::MailboxOptions mailbox{.executor = pool.get_executor(), .tells_max = 1000};
const auto store = node.receive("/user/store", [](const muster::Delivery& request) {
    request.reply(muster::text("stored")); // runs on the pool, and may block
}, mailbox).value();
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_55(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
std::vector<float> samples(1'000'000);
node.tell(to, muster::zero_copy_tell("samples", std::move(samples))); // or a moved std::string

const auto image = std::make_shared<const std::vector<std::byte>>(1 << 20); // any shared_ptr, with a span that it keeps alive
const muster::Tell tile = muster::zero_copy_tell("tile", image, std::span{*image}.first(65'536));
node.tell_members("/user/tiles", tile); // all queues share the one buffer
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_56(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto watch = node.watch(to, [](muster::ActorFate fate) {
    if (fate == muster::ActorFate::Ended) std::cout << "it has stopped\n";
});
    co_return;
    }
}
}

struct Greeter { // your program on one node
    explicit Greeter(muster::Node& node)
        : inbox(node.receive("/user/greeter", [this](const muster::Delivery&) { ++greeted; }).value()) {}
    int greeted = 0;
    muster::Registration inbox;
};

namespace src_doc_guide_testing_md {
boost::asio::awaitable<void> block_58(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::sim::World world{{.seed = 7, .nodes = 5, .application = muster::sim::each_runs<Greeter>()}};
world.start_all();
world.run_until_agreed(30s);
world[0].node->tell_members("/user/greeter", muster::text("hello"));
world.run_until([&] { return world[4].program<Greeter>().greeted == 1; }, 1s);
world.partition({0, 1});                                       // 2 | 3
world.run_until([&] { return world.running().size() == 3; }, 60s); // the two have stopped themselves
world.heal();
world.start(0); // a World restarts no node by itself
world.start(1);
world.run_until_agreed(30s);
    co_return;
    }
}
}

namespace src_doc_guide_testing_md {
boost::asio::awaitable<void> block_59(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::sim::World world{{.seed = 7, .nodes = 5}};
world.record(std::make_shared<muster::sim::Recorder>()); // from <muster/sim/world/recorder.hpp>
world.start_all();
world.run_until_agreed(30s);
std::ofstream out("out.html");
world.write_timeline(out);
    co_return;
    }
}
}

namespace src_doc_guide_topics_md {
boost::asio::awaitable<void> block_61(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto topics = muster::Topics::start(node).value();
const auto news = topics.subscribe("news", [](const muster::Delivery& message) {
    std::cout << message.text() << '\n';
}).value();
const auto published = topics.publish("news", muster::text("hello")).value(); // .queued and .dropped count nodes
co_await topics.async_publish("news", {}, boost::asio::use_awaitable); // waits for room instead
    co_return;
    }
}
}

namespace src_doc_guide_topics_md {
struct Price {
    static constexpr auto manifest = "price";
    long cents = 0;
};

boost::asio::awaitable<void> block_62(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto topics = muster::Topics::start(node).value();
const auto prices = topics.subscribe<Price>("prices").value(); // ignores other manifests
topics.publish_value("prices", Price{120}).value();
const muster::result<Price> price = co_await prices.next(5s); // the timeout is optional
    co_return;
    }
}
}

namespace src_doc_guide_topics_md {
struct Trade {
    static constexpr auto manifest = "trade";
    long shares = 0;
};

boost::asio::awaitable<void> block_63(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto topics = muster::Topics::start(node).value();
const auto buys = topics.subscribe<Trade>("buys").value();
const auto sales = topics.subscribe<Trade>("sales").value();
const auto next = co_await muster::next_of(5s, buys, sales);
if (!next) std::cout << next.error().message(); // timed_out
else if (next->index() == 0) std::cout << "bought " << std::get<0>(*next).value().shares;
else std::cout << "sold " << std::get<1>(*next).value().shares;
    co_return;
    }
}
}

namespace src_doc_guide_topics_md {
boost::asio::awaitable<void> block_64(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto topics = muster::Topics::start(node).value();
const auto prices = topics.subscribe("prices", [](const muster::Delivery&) {}).value();
const muster::result<void> known = co_await topics.async_subscribed("prices", 5s, boost::asio::use_awaitable);
if (known) co_await node.async_ask(to, {}, 2s, boost::asio::use_awaitable); // the snapshot
    co_return;
    }
}
}

#include <boost/describe.hpp>
#include <boost/json.hpp>
namespace src_doc_operations_entity_store_md {



struct Balance { long cents = 0; };
BOOST_DESCRIBE_STRUCT(Balance, (), (cents))

struct Account : muster::DurableActor<Account> {
    Balance state;
    static std::string show_state_as_json(const Balance& state) {
        return boost::json::serialize(boost::json::value_from(state));
    }
};
}

namespace src_doc_operations_entity_store_md {
struct Wallet : muster::DurableActor<Wallet> {
    Balance state;
    muster::result<Balance> on_unreadable_state(std::span<const std::byte> bytes) {
        std::string old;
        if (auto ok = muster::Serializer<std::string>::decode(old, bytes); !ok) return ok.error();
        return Balance{std::stol(old)};
    }
};
}

