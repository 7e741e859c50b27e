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
#include <muster/sharding/typed.hpp>
#include <muster/sim/world.hpp>
#include <muster/sim/world/recorder.hpp>
#include <muster/store/open.hpp>
#include <muster/testing/process.hpp>
extern std::shared_ptr<muster::EntityStore> store;
using namespace std::chrono_literals;

struct Resize {
    std::uint32_t width = 0;
};
template <>
inline constexpr bool muster::wire::use_serializer<Resize> = true; // so that it may gain fields

namespace src_doc_guide_actor_systems_md {
boost::asio::awaitable<void> block_6(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto codec = std::make_shared<muster::wire::Codec>();
codec->add<Resize>("resize").value();

// In the sending actor:
const muster::wire::EncodedValue sent = codec->encode(Resize{640}).value();
const muster::TellResult told = node.tell(to, {.manifest = sent.manifest, .payload = sent.payload.bytes()});
if (told == muster::TellResult::Full) std::cout << "keep `sent`, and suspend the actor\n";

// In the sink, or on the actor's thread with a copy of the manifest and the payload:
const auto receive = [codec](std::string_view manifest, std::span<const std::byte> payload) {
    const muster::result<muster::wire::AnyValue> message = codec->decode(manifest, payload);
    if (!message) std::cerr << message.error().message() << '\n';
    else if (const Resize* resize = message->get_if<Resize>()) std::cout << resize->width << '\n';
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

#include <boost/asio.hpp>
#include <iostream>
#include <map>
#include <muster/config/service.hpp>
#include <muster/node/typed.hpp>

namespace asio = boost::asio;
using asio::use_awaitable;
using asio::ip::tcp;
using namespace std::chrono_literals;

struct Take {
    std::string user;
};
struct Quota {
    long left = 100;
};
// With these two lines, a later release may append fields to the structs.
template <> inline constexpr bool muster::wire::use_serializer<Take> = true;
template <> inline constexpr bool muster::wire::use_serializer<Quota> = true;

// Asks the user's owner. If that fails, the ring may have changed, so it looks again.
asio::awaitable<std::string> ask_owner(muster::Node& node, muster::TypedNode& typed, const Take& take) {
    std::string failure = "no member is available";
    for (int attempt = 0; attempt < 10; ++attempt) {
        const std::vector<muster::Member> members = node.snapshot().available_members();
        if (const muster::Member* owner = muster::owner_of(take.user, members)) {
            const auto to = muster::ActorAddress::of(owner->address(), "/user/quota").value();
            const auto quota = co_await typed.async_ask<Quota>(to, take, 2s, {.fail_fast = true}, use_awaitable);
            if (quota) co_return std::to_string(quota->left) + " left, says " + owner->address().host_port();
            failure = quota.error().message();
        }
        asio::steady_timer pause{co_await asio::this_coro::executor, 100ms};
        co_await pause.async_wait(use_awaitable);
    }
    co_return failure;
}

// A client sends a user's name as one line, and gets one line back.
asio::awaitable<void> serve(muster::Node& node, muster::TypedNode& typed, tcp::socket client) {
    Take take;
    boost::system::error_code error; // a client that goes away is no reason to throw
    auto no_throw = asio::redirect_error(use_awaitable, error);
    const auto length = co_await async_read_until(client, asio::dynamic_buffer(take.user, 256), '\n', no_throw);
    if (error) co_return;
    take.user.resize(length - 1);
    std::string answer = co_await ask_owner(node, typed, take);
    answer += '\n';
    co_await async_write(client, asio::buffer(answer), no_throw);
}

asio::awaitable<void> accept_clients(muster::config::Service& service, muster::TypedNode& typed, tcp::acceptor& acceptor) {
    while (acceptor.is_open()) {
        boost::system::error_code error;
        tcp::socket client = co_await acceptor.async_accept(asio::redirect_error(use_awaitable, error));
        if (!error) {
            co_spawn(acceptor.get_executor(), serve(service.node(), typed, std::move(client)), muster::log_uncaught);
        } else { // such as "too many open files", which passes when clients leave
            service.runtime().log().warning("quota.accept.failed", {}, {{"error", error.message()}});
            asio::steady_timer pause{acceptor.get_executor(), 100ms};
            co_await pause.async_wait(use_awaitable);
        }
    }
}

int run_quota(muster::config::Service& service, std::uint16_t client_port) {
    muster::Node& node = service.node();
    const auto types = std::make_shared<muster::wire::Codec>();
    types->add<Take>("take").value();
    types->add<Quota>("quota").value();
    muster::TypedNode typed{node, types};

    std::map<std::string, Quota> quotas; // of the users that this node owns
    const muster::Registration handler = typed.receive<Take>("/user/quota", [&](const Take& take) {
        Quota& quota = quotas[take.user];
        if (quota.left > 0) --quota.left;
        return quota; // the reply
    }).value();

    const auto executor = service.runtime().executor();
    tcp::acceptor acceptor{executor, {asio::ip::make_address(node.address().host.value()), client_port}};
    co_spawn(executor, accept_clients(service, typed, acceptor), muster::log_uncaught);
    return service.run(); // until the node stops
}

int main_11(int argc, char** argv) {
    std::uint16_t client_port = 7000;
    muster::config::Program program{.defaults = {{"cluster", "quota"}}, .release_defaults = "0.14"};
    program.settings.add("client-port", muster::config::integer(client_port, 1, 65535), "Port for clients.");
    return muster::config::run_service(muster::config::load_or_exit(argc, argv, program),
                                       [&](muster::config::Service& service) { return run_quota(service, client_port); });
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
boost::asio::awaitable<void> block_14(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
std::chrono::milliseconds batch_window = 50ms;
muster::config::Program program{.defaults = {{"cluster", "shop"}}, .takes_arguments = true, .release_defaults = "0.14"};
program.settings.add("batch-window", muster::config::duration(batch_window), "Time to collect a batch.").reloadable();
    co_return;
    }
}
}

namespace src_doc_guide_configuration_md {
boost::asio::awaitable<void> block_15(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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

#include <muster/sharding/actors.hpp>
namespace src_doc_guide_durable_md {


struct Pay {
    static constexpr auto manifest = "pay"; // its name on the wire
    using Reply = long;
    std::string to;
    long cents = 0;
};
struct Credit {
    static constexpr auto manifest = "credit";
    std::string from;
    long cents = 0;
};
struct Refund {
    static constexpr auto manifest = "refund";
    long cents = 0;
};
struct GetBalance {
    static constexpr auto manifest = "get-balance";
    using Reply = long;
};

struct Account : muster::DurableActor<Account, Pay, Credit, Refund, GetBalance> {
    struct State {
        long cents = 100;
    } state;

    muster::result<long> on(const Pay& pay) {
        if (pay.cents <= 0 || pay.cents > state.cents) return muster::application_error(402, "cannot pay that");
        state.cents -= pay.cents;
        send<Account>(pay.to, Credit{std::string{key()}, pay.cents});
        return state.cents;
    }
    void on(const Credit& credit) {
        if (state.cents + credit.cents > 1000) // this account is full
            send<Account>(credit.from, Refund{credit.cents});
        else
            state.cents += credit.cents;
    }
    void on(const Refund& refund) { state.cents += refund.cents; }
    long on(GetBalance) const { return state.cents; }
};
}

namespace src_doc_guide_durable_md {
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

boost::asio::awaitable<void> block_19(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto players = muster::Actors<Player>::start(
    node, {.name = "players", .placement = muster::ShardPlacement::Balanced, .asks_expire = true}).value();
players.tell("alice", Score{5}).value();
    co_return;
    }
}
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

boost::asio::awaitable<void> block_20(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_21(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_22(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_23(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_24(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_25(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto removals = node.events().subscribe(muster::EventCategory::Member | muster::EventCategory::Shutdown,
                                              [&node, is_stopping = false](const muster::ClusterEvent& event) mutable {
    if (std::holds_alternative<muster::ClusterShuttingDown>(event)) is_stopping = true;
    const auto* removed = std::get_if<muster::MemberRemoved>(&event);
    if (removed == nullptr || is_stopping) return;
    node.on_removals_settled([gone = removed->member.address()] { std::cout << "take over from " << gone.host_port() << '\n'; });
});
    co_return;
    }
}
}

namespace src_doc_guide_membership_md {
boost::asio::awaitable<void> block_26(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_27(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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

struct Greet {
    std::string name;
};
template <>
inline constexpr bool muster::wire::use_serializer<Greet> = true; // so that it may gain fields

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_30(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto types = std::make_shared<muster::wire::Codec>();
types->add<Greet>("greet").value();
muster::TypedNode typed{node, types};
const auto echo = typed.receive<Greet>("/user/echo", [](const Greet& who) { return Greet{who.name + "!"}; }).value();
const Greet ada{"Ada"}; // named, not inside the co_await: g++ 12 destroys such a value twice
const muster::result<Greet> answer = co_await typed.async_ask<Greet>(to, ada, 2s, boost::asio::use_awaitable);
    co_return;
    }
}
}

class Position {
    friend class boost::serialization::access;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) { archive & x_ & y_; }
    double x_ = 0, y_ = 0;
};

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_32(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_33(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_34(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_35(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_36(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_37(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_38(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto types = std::make_shared<muster::wire::Codec>();
types->add<Greet>("greet").value();
muster::TypedNode typed{node, types};
auto proxy = typed.receive<Greet>("/user/proxy", [&](const Greet& who) -> boost::asio::awaitable<Greet> {
    const auto answer = co_await typed.async_ask<Greet>(to, who, 2s, boost::asio::use_awaitable);
    co_return answer.value(); // an exception fails the ask
}, {.calls_max = 64}).value();
    co_return;
    }
}
}

namespace src_doc_guide_tells_md {
boost::asio::awaitable<void> block_39(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_40(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_41(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_42(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_44(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::sim::World world{{.seed = 7, .nodes = 5, .config = muster::release_defaults("0.14").value(),
                          .application = muster::sim::each_runs<Greeter>()}};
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

namespace src_doc_guide_topics_md {
boost::asio::awaitable<void> block_46(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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

boost::asio::awaitable<void> block_47(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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
boost::asio::awaitable<void> block_48(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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

namespace src_doc_reference_alternatives_md {
boost::asio::awaitable<void> block_49(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const muster::TellRoute route = node.route(to.node());
std::vector<muster::Tell> unsent(100, muster::Tell{.target_path = to.path(), .manifest = "tick"});

const muster::TellBatchResult batch = route.tell_batch(unsent); // batch.last says why it stopped
unsent.erase(unsent.begin(), unsent.begin() + batch.queued);

const std::unique_ptr<muster::Teller> teller = route.teller(); // one for each thread
if (teller->tell({.target_path = to.path()}) == muster::TellResult::Queued) teller->flush();
    co_return;
    }
}
}

namespace src_doc_reference_alternatives_md {
boost::asio::awaitable<void> block_50(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
std::vector<std::shared_ptr<void>> holds; // clear it, on any thread, when the mailbox has room again
const auto on_full_mailbox = [&holds](const muster::ReceivedTell& tell) {
    if (tell.gate) holds.push_back((*tell.gate)->hold());
};
    co_return;
    }
}
}

namespace src_doc_reference_alternatives_md {
boost::asio::awaitable<void> block_51(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto config = muster::release_defaults("0.14").value();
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
config.daemon.sbr->failover_after = 3s;     // if a supervisor restarts a downed node, and otherwise 0s
auto shop = muster::Node::start(runtime, std::move(config)).value();
    co_return;
    }
}
}

namespace src_doc_reference_alternatives_md {
boost::asio::awaitable<void> block_52(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto ada = muster::start_node(runtime, "demo", "127.0.0.1:2551").value(); // forms the cluster
auto bob = muster::start_node(runtime, "demo", "127.0.0.1:2552", {"127.0.0.1:2551"}).value(); // joins it
    co_return;
    }
}
}

namespace src_doc_reference_alternatives_md {
boost::asio::awaitable<void> block_53(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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

namespace src_doc_reference_alternatives_md {
boost::asio::awaitable<void> block_54(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto echo = [](std::unique_ptr<muster::net::Connection> client) -> boost::asio::awaitable<void> {
    for (;;) {
        const muster::result<muster::Slice> bytes = co_await client->receive(); // at least one byte
        if (!bytes) co_return;
        const std::span parts{&*bytes, 1};
        const muster::result<void> sent = co_await client->send(parts);
        if (!sent) co_return;
    }
};
const auto listener = runtime.listen(muster::net::Endpoint::loopback_v4(7000), {}).value();
for (;;) {
    auto client = co_await listener->accept();
    if (client) {
        co_spawn(runtime.executor(), echo(std::move(*client)), muster::log_uncaught);
        continue;
    }
    if (client.error() == muster::Errc::closed || client.error() == muster::Errc::cancelled) break;
    // A lack of descriptors or memory passes when clients leave.
    runtime.log().warning("echo.accept.failed", {}, {{"error", client.error().message()}});
    const muster::result<void> slept = co_await runtime.sleep_for(std::chrono::milliseconds{100});
    if (!slept) break;
}
    co_return;
    }
}
}

#include <muster/sharding/actors.hpp>
#include <muster/store/open.hpp>
namespace src_doc_reference_alternatives_md {



struct Deposit {
    static constexpr auto manifest = "deposit";
    using Reply = long;
    long cents = 0;
};
struct Wallet : muster::Actor<Wallet, Deposit> {
    long state = 0;

    boost::asio::awaitable<long> on(Deposit deposit) {
        state += deposit.cents;
        co_await save(); // returns after the commit, so the reply is durable
        co_return state;
    }
};

boost::asio::awaitable<void> block_55(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto store = muster::open_entity_store("sqlite:wallets.db").value();
auto wallets = muster::Actors<Wallet>::start(node, {.name = "wallets", .placement = muster::ShardPlacement::Balanced,
    .idle_timeout = 2min, .store = store, .asks_expire = true}).value();
    co_return;
    }
}
}

namespace src_doc_reference_alternatives_md {
boost::asio::awaitable<void> block_56(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
std::string journal;
const auto writer = muster::Singleton::start(node, {.name = "journal"}, {
    .begin = [&](const muster::ShardStart& start) { journal = start.state; },
    .end = [&] { return journal; },
    .receive = [&](const muster::Delivery& entry) { journal += entry.text(); },
}).value();
writer.tell(muster::text("an entry")); // from any node
    co_return;
    }
}
}

#include <iostream>
#include <muster/atomr_cluster.hpp>

struct PrintingSink : muster::RemoteMessageSink {
    void deliver(std::string_view target_path, std::string_view /*manifest*/, const muster::Slice& payload,
                 std::optional<std::string_view> /*sender_path*/) override {
        std::cout << target_path << " received: " << payload.text() << '\n';
    }
};

int main_57() {
    const auto runtime = muster::make_runtime().value();

    muster::TcpTransportOptions options; // by default, a free port of 127.0.0.1
    options.cluster_name = "demo";
    const std::shared_ptr ada_tcp = muster::TcpClusterTransport::listen(*runtime, options).value();
    const std::shared_ptr bob_tcp = muster::TcpClusterTransport::listen(*runtime, options).value();

    muster::DaemonConfig config;
    config.cluster.seed_nodes = {ada_tcp->self().address()}; // Ada forms the cluster
    auto ada = muster::spawn_daemon(*runtime, ada_tcp, config, std::make_shared<PrintingSink>()).value();
    auto bob = muster::spawn_daemon(*runtime, bob_tcp, config).value();

    bob.on_member_up([&] {
        std::cout << "bob is up\n";
        muster::Tell greeting = muster::text("hello");
        greeting.target_path = "/user/greeter";
        if (bob_tcp->send_remote(ada.address(), greeting) != muster::TellResult::Queued)
            std::cerr << "the tell was refused\n";
        bob.leave();
    });
    bob.on_stopped([&](muster::ShutdownReason) {
        std::cout << "bob has stopped\n";
        runtime->stop();
    });
    runtime->run();
}

namespace src_doc_reference_atomr_cluster_md {
boost::asio::awaitable<void> block_58(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::DaemonConfig config;
config.sbr = muster::SbrSettings{}; // the split-brain resolver, with keep-majority
config.sbr->failover_after = 3s;    // without it, the resolver waits for 20 s
    co_return;
    }
}
}

#include <iostream>
#include <map>
#include <muster/atomr_cluster.hpp>

struct Carrier : muster::GossipTransport {
    void send(const muster::Destination& to, const muster::ClusterMessage& message) noexcept override {
        if (const auto packet = muster::encode_gossip_packet(to, message)) receive(to.address, packet->bytes());
    }
    void receive(const muster::Address& at, std::span<const std::byte> bytes) {
        const auto packet = muster::decode_gossip_packet(bytes);
        if (const auto adapter = adapters[at].lock(); adapter && packet) adapter->deliver(*packet);
    }
    std::map<muster::Address, std::weak_ptr<muster::GossipTransportAdapter>> adapters;
};

int main_59() {
    const auto runtime = muster::make_runtime().value();
    const auto carrier = std::make_shared<Carrier>();
    muster::DaemonConfig config;
    config.cluster.seed_nodes = {muster::Address::remote("akka", "demo", "ada", 1)};
    config.downing_strategy = std::make_shared<muster::KeepMajorityStrategy>();

    std::map<std::string, muster::ClusterDaemonHandle> daemons;
    for (const char* name : {"ada", "bob", "eve"}) {
        const auto address = muster::Address::remote("akka", "demo", name, 1);
        const auto adapter = muster::GossipTransportAdapter::create(*runtime, address, carrier).value();
        carrier->adapters[address] = adapter;
        daemons[name] = muster::spawn_daemon(*runtime, adapter, config).value();
    }
    daemons["eve"].on_member_up([&] {
        std::cout << "eve is up\n";
        runtime->stop();
    });
    runtime->run();
}

namespace src_doc_reference_atomr_cluster_md {
boost::asio::awaitable<void> block_60(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
const auto peer = muster::Address::parse("akka.tcp://Rust@10.0.0.7:2552").value();
config.atomr.listen_host = "10.0.0.1";
config.atomr.listen_port = 2552; // not the cluster port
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

namespace src_doc_reference_behaviour_md {
boost::asio::awaitable<void> block_61(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto topics = muster::Topics::start(node).value();
const auto bars = topics.make_mailbox("bars", muster::on_worker()).value(); // the name is for the log
std::vector<muster::Registration> subscriptions;
for (const char* topic : {"bars/ACME", "bars/INITECH"})
    subscriptions.push_back(bars.subscribe(topic, [](const muster::Delivery&) {}).value());
    co_return;
    }
}
}

namespace src_doc_reference_behaviour_md {
boost::asio::awaitable<void> block_62(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto topics = muster::Topics::start(node).value();
co_await topics.async_publish("prices", {}, {.skip_unreachable = true}, boost::asio::use_awaitable);
    co_return;
    }
}
}

#include <boost/describe.hpp>
#include <boost/json.hpp>
namespace src_doc_reference_database_md {



struct Balance { long cents = 0; };
BOOST_DESCRIBE_STRUCT(Balance, (), (cents))

struct Account : muster::DurableActor<Account> {
    Balance state;
    static std::string show_state_as_json(const Balance& state) {
        return boost::json::serialize(boost::json::value_from(state));
    }
};
}

namespace src_doc_reference_database_md {
struct Wallet : muster::DurableActor<Wallet> {
    Balance state;
    muster::result<Balance> on_unreadable_state(std::span<const std::byte> bytes) {
        std::string old;
        if (auto ok = muster::Serializer<std::string>::decode(old, bytes); !ok) return ok.error();
        return Balance{std::stol(old)};
    }
};
}

#include <muster/platform/discovery.hpp>

void use_discovery(muster::RemoteAdapterConfig& config) { // before Node::start
    config.daemon.discovery = muster::platform::make_discovery("kubernetes:app=muster").value();
    config.daemon.cluster.bootstrap_expect_all = true;
}

namespace src_doc_reference_downing_md {
boost::asio::awaitable<void> block_67(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
auto config = muster::release_defaults("0.14").value();
config.daemon.sbr->stable_after = 10s;         // decide after this long without changes; default 20 s
config.daemon.sbr->strategy = "static-quorum"; // optional: another strategy
config.daemon.sbr->quorum_size = 3;
    co_return;
    }
}
}

namespace src_doc_reference_management_md {
boost::asio::awaitable<void> block_68(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
    muster::RemoteAdapterConfig config, muster::ActorAddress to) {
    static_cast<void>(other), static_cast<void>(runtime);
    { // a block may declare its own `config`
muster::management::ManagementOptions options; // 127.0.0.1:8558, read-only
auto server = muster::management::ManagementServer::start(runtime, node.daemon(), options).value();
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

#include <muster/sharding/entity_shapes.hpp>

template <class Account>
muster::result<void> fits_the_last_release() {
    return muster::check_entity_shapes<Account>("accounts.json");
}

template <class Account>
muster::result<void> fits_the_database(muster::EntityStore& store) { // from open_entity_store
    return muster::check_entity_shapes<Account>(store, {"bank", "default", "accounts"}); // cluster, data center, type;
}

namespace src_doc_reference_simulator_md {
boost::asio::awaitable<void> block_71(muster::ClusterRemoteAdapter& node, muster::ClusterRemoteAdapter& other, muster::net::Runtime& runtime,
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

