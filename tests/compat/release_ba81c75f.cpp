// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.5.0. Frozen: if it fails, fix the library.
//
//     release_ba81c75f                   uses the API
//     release_ba81c75f write LOCATION    fills a store and customer.hex; 0.5.0 wrote the saved ones this way
//     release_ba81c75f read LOCATION     checks such a store
//     release_ba81c75f serve FLAG..      runs a Service with durable entities
#include "check.hpp"
#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <ctime>
#include <future>
#include <map>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/node/services.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world/entity_kit.hpp>
#include <muster/store/open.hpp>
#include <sys/syscall.h>
#include <unistd.h>
#include <variant>

using namespace muster;
using namespace std::chrono_literals;
namespace asio = boost::asio;
using asio::awaitable;

namespace {

std::time_t wall_clock_shift = 0; // set before any thread starts

/// A reply is kept for an hour, so the saved stores are read shortly after the time at which they were
/// written.
void set_wall_clock(std::chrono::minutes after_writing) {
    constexpr std::time_t written = 1'600'000'000;
    wall_clock_shift = written + std::chrono::seconds{after_writing}.count() - std::time(nullptr);
}

} // namespace

/// Replaces the function of the C library, also for muster.
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const auto status = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    if (status == 0 && clock == CLOCK_REALTIME) time->tv_sec += wall_clock_shift;
    return status;
}

enum Channel { Post, Phone };
enum class Rights : std::uint8_t { Read = 1, Write = 4 };
enum class Rating : int { Poor = -3, Good = 700 };

struct Residence {
    std::string city;
    std::optional<int> floor;
    bool operator==(const Residence&) const = default;
};

/// A plain struct with each kind of field that 0.5.0 has added.
struct Customer {
    std::string name;
    Residence home;
    std::vector<Residence> former_homes;
    std::map<std::string, std::variant<long, Residence>> notes;
    std::chrono::milliseconds notice{};
    std::chrono::sys_seconds since{};
    std::chrono::year_month_day born{};
    Channel channel = Post;
    Rights rights = Rights::Read;
    Rating rating = Rating::Good;
    bool operator==(const Customer&) const = default;
};

/// Residence with an appended field.
struct LongerResidence {
    std::string city;
    std::optional<int> floor;
    long rooms = 3;
};

namespace {

using Entries = std::vector<std::string>;

Customer sample() {
    return {.name = std::string{"\0\xff'", 3},
            .home = {"Oslo", -1},
            .former_homes = {{std::string(130, 'x'), std::nullopt}, {"", 7}},
            .notes = {{"limit", 1L << 40}, {"office", Residence{"Bern", 2}}},
            .notice = -1500ms,
            .since = std::chrono::sys_seconds{1'234'567'890s},
            .born = std::chrono::year{1969} / 7 / 20,
            .channel = Phone,
            .rights = static_cast<Rights>(5),
            .rating = Rating::Poor};
}

struct Books {
    long cents = 100;
    Entries credits; ///< their notes
    std::optional<Customer> owner;
};
struct Receipt {
    long left = 0;
    std::string note;
    bool operator==(const Receipt&) const = default;
};

struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = Receipt;
    std::string to; ///< empty: the vault
    long cents = 0;
    std::string note;
};
struct Credit {
    static constexpr auto manifest = "credit";
    long cents = 0;
    std::string note;
};
struct Assign {
    static constexpr auto manifest = "assign";
    Customer owner;
};
struct Statement {
    static constexpr auto manifest = "statement";
    using Reply = Books;
};
struct Order {
    static constexpr auto manifest = "order";
    std::string what;
};
struct Announce {
    static constexpr auto manifest = "announce";
    using Reply = bool; ///< whether the ask has a deadline
    std::string text;
};

/// Shared by the entities of a process.
struct Branch {
    std::string blocked = "nobody"; ///< the account that fails every credit
    std::atomic<int> failed{0};
    std::atomic<int> committed{0}; ///< credits
};

struct Vault : DurableActor<Vault, Credit, Statement> {
    explicit Vault(Branch& own) : branch(own) {}

    void on(const Credit& credit) {
        state.cents += credit.cents;
        state.credits.push_back(credit.note);
        entity_context().after_commit([&count = branch.committed] { ++count; });
    }
    Books on(Statement) const { return state; }

    Branch& branch;
    Books state;
};

struct Account : DurableActor<Account, Pay, Credit, Assign, Statement, Order> {
    explicit Account(Branch& own) : branch(own) {}

    /// It checks last, so that a declined payment has to be undone.
    result<Receipt> on(const Pay& pay) {
        state.cents -= pay.cents;
        if (pay.to.empty())
            send<Vault>("", Credit{pay.cents, pay.note});
        else
            send(pay.to, Credit{pay.cents, pay.note});
        if (state.cents < 0) return application_error(402, "not enough money");
        return Receipt{state.cents, pay.note};
    }
    result<void> on(const Credit& credit) {
        if (key() == branch.blocked) {
            ++branch.failed;
            return application_error(423, "the account is blocked");
        }
        state.cents += credit.cents;
        state.credits.push_back(credit.note);
        entity_context().after_commit([&count = branch.committed] { ++count; });
        return {};
    }
    awaitable<void> on(Assign assign) {
        co_await sleep(1ms);
        state.owner = std::move(assign.owner);
    }
    Books on(Statement) const { return state; }
    void on(const Order& order) {
        if (order.what == "reminders") {
            remind("after", Credit{1, "after"}, 5min);
            remind("at", Credit{2, "at"}, entity_context().now() + 6min);
            remind("far", Credit{4, "far"}, entity_context().now() + 3650 * 24h);
            remind_every("often", Credit{8, "often"}, 9min);
            remind("never", Credit{16, "never"}, 1min);
            cancel_reminder("never");
        } else if (order.what == "erase") {
            erase();
        } else {
            passivate();
        }
    }
    static std::string show_state_as_json(const Books& books) {
        return R"({"cents":)" + std::to_string(books.cents) + '}';
    }

    Branch& branch;
    Books state;
};

/// An Actor whose state was a text in an earlier version of the program.
struct Wallet : Actor<Wallet, Statement, Announce> {
    explicit Wallet(Topics& own) : topics(own) {}

    result<Books> on_unreadable_state(std::span<const std::byte> bytes) {
        return Books{.cents = std::stol(std::string{Slice{bytes}.text()})};
    }
    Books on(Statement) const { return state; }
    bool on(const Announce& announce) {
        entity_context().log(LogLevel::Debug, "bank.announced", {{"text", announce.text}});
        entity_context().publish(topics, "news", announce);
        return entity_context().time_left().has_value();
    }

    Topics& topics;
    Books state;
};

void entity_kit() {
    Branch branch;
    sim::EntityKit kit{{.nodes = 3, .configure = [](std::size_t /*node*/, RemoteAdapterConfig& config) {
                            config.daemon.sbr->failover_after = 1500ms;
                        }}};
    kit.start_singleton<Vault>({.name = "vault"}, std::ref(branch));
    kit.start<Account>({.name = "accounts",
                        .count = 8,
                        .role = "",
                        .placement = ShardPlacement::Balanced,
                        .weight = 1,
                        .idle_timeout = 1h,
                        .turn_timeout = 30s,
                        .entities_max = 100,
                        .asks_expire = true},
                       std::ref(branch));
    const auto pay = [&](const Pay& order) {
        return kit.ask<Account>("alice", order, {.timeout = 30s, .idempotency_key = order.note});
    };
    const Receipt first = pay({"bob", 5, "a"}).value();
    check("a failed turn is undone",
          pay({"bob", 500, "b"}).error().application_code() == 402 && pay({"", 1, "c"}).value().left == 94);
    kit.crash_host_of<Account>("alice");
    check("a retry after a crash gets the kept reply", pay({"bob", 5, "a"}).value() == first);
    kit.advance(10s);
    check("sends take effect once", kit.ask<Account>("bob", Statement{}).value().credits == Entries{"a"} &&
                                        kit.ask_singleton<Vault>(Statement{}).value().cents == 101);
    kit.actors<Account>().tell("sleeper", Order{"reminders"}).value();
    kit.advance(1s);
    kit.skip(7min);
    kit.advance(10s);
    check("reminders take effect once", kit.ask<Account>("sleeper", Statement{}).value().cents == 103);
    const StoreScope scope{.cluster = "sim", .data_center = "default", .type = "accounts"};
    check("the kit shows hosts and rows", kit.host_of<Account>("bob") < kit.world().running().size() &&
                                              kit.store().row(scope, "bob").has_value());

    const auto topics = kit.on_each_node([](Node& node) { return Topics::start(node).value(); });
    kit.start<Wallet>({.name = "wallets", .count = 2, .asks_expire = true}, topics);
    const auto news = kit.on(0, topics).subscribe<Announce>("news", 16).value();
    kit.advance(5s);
    check("a turn knows its deadline", kit.ask<Wallet>("w", Announce{"of an entity"}).value());
    kit.advance(1s);
    kit.on(1, topics).publish_value("news", Announce{"of a node"}).value();
    Entries texts;
    for (int i = 0; i < 2; ++i) {
        news.async_next(5s, [&](const result<Announce>& item) { texts.push_back(item ? item->text : ""); });
        kit.advance(6s);
    }
    check("topics carry typed messages", texts == Entries{"of an entity", "of a node"});
}

/// Runs a node on this thread.
struct Bank {
    explicit Bank(std::shared_ptr<EntityStore> database) : store(std::move(database)) {
        node.join(node.address());
        get(node.async_up(asio::use_future)).value();
    }

    static RemoteAdapterConfig settings() {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "bank";
        config.daemon.sbr.emplace();
        return config;
    }
    Actors<Account> start_accounts() {
        return Actors<Account>::start(node, {.name = "accounts", .store = store}, std::ref(branch)).value();
    }
    SingletonActor<Vault> start_vault() {
        return SingletonActor<Vault>::start(node, {.name = "vault", .store = store}, std::ref(branch))
            .value();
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
    template <class Self, class Message>
    ReplyOf<Message> ask(const ActorsRef<Self>& to, std::string_view key, const Message& message) {
        return get(to.async_ask(key, message, 30s, asio::use_future)).value();
    }
    /// The note is the idempotency key.
    Receipt pay(const ActorsRef<Account>& accounts, std::string_view from, const Pay& order) {
        return ask(accounts.with_idempotency_key(order.note), from, order);
    }
    Entries keys(const ActorsRef<Account>& accounts, std::string_view prefix) {
        auto listing = asio::co_spawn(context, accounts.list_stored_keys(prefix), asio::use_future);
        const StoredKeyPage page = get(std::move(listing)).value();
        Entries found;
        for (const StoredKeyPage::Entry& entry : page.keys) found.push_back(entry.key);
        return found;
    }
    void leave() { get(node.async_leave(asio::use_future)).value(); }

    Branch branch;
    asio::io_context context;
    std::unique_ptr<net::Runtime> runtime = make_runtime(context);
    std::shared_ptr<EntityStore> store;
    Node node = Node::start(*runtime, settings()).value();
};

/// Implements the functions that 0.5.0 has, and no others.
struct OwnStore final : EntityStore {
    MemoryEntityStore rows;

    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        rows.generation(cluster, identity, std::move(done));
    }
    void identify_database(std::uint64_t proposal, Done<std::uint64_t> done) override {
        rows.identify_database(proposal, std::move(done));
    }
    void load(KeyClaim claim, Done<StoredState> done) override { rows.load(claim, std::move(done)); }
    void load_in_shard(KeyClaim claim, std::uint64_t shard, Done<StoredState> done) override {
        if (claim.key == "unreadable") return done(StoredState{.version = 1, .state = "42"});
        rows.load_in_shard(claim, shard, std::move(done));
    }
    void load_unclaimed(KeyClaim claim, Done<StoredState> done) override {
        rows.load_unclaimed(claim, std::move(done));
    }
    void release_claim(KeyClaim claim, std::uint64_t shard, Done<void> done) override {
        rows.release_claim(claim, shard, std::move(done));
    }
    void save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        rows.save(claim, version, state, std::move(done));
    }
    void erase(KeyClaim claim, std::uint64_t version, Done<void> done) override {
        rows.erase(claim, version, std::move(done));
    }
    bool commits_turns() const noexcept override { return true; }
    void commit_turns(KeyClaim claim, std::uint64_t version, TurnChanges given, Done<void> done) override {
        TurnChanges kept{.state = given.state, .erases = given.erases};
        for (const ReminderChange& one : given.reminders)
            kept.reminders.push_back({.scope = one.scope,
                                      .key = one.key,
                                      .name = one.name,
                                      .due = one.due,
                                      .wake_at = one.wake_at,
                                      .message = one.message});
        rows.commit_turns(claim, version, kept, std::move(done));
    }
    void list_stored_keys(std::shared_ptr<const StoreScope> scope, StoredKeyQuery query,
                          Done<StoredKeyPage> done) override {
        rows.list_stored_keys(scope,
                              {.prefix = query.prefix, .from = query.from, .count_max = query.count_max},
                              std::move(done));
    }
    void set_reminder(KeyClaim claim, StoredReminder reminder, Done<void> done) override {
        rows.set_reminder(claim, reminder, std::move(done));
    }
    void clear_reminder(KeyClaim claim, std::string name, std::uint64_t sequence, Done<void> done) override {
        rows.clear_reminder(claim, name, sequence, std::move(done));
    }
    void reminders_of(KeyClaim claim, WallTime due_by, Done<std::vector<StoredReminder>> done) override {
        rows.reminders_of(claim, due_by, std::move(done));
    }
    void take_due(std::shared_ptr<const StoreScope> scope, WallTime now, WallTime retry_at,
                  std::size_t count_max, Done<std::vector<std::string>> done) override {
        rows.take_due(scope, now, retry_at, count_max, std::move(done));
    }
};

void own_store() {
    Bank bank{std::make_shared<OwnStore>()};
    const auto vault = bank.start_vault();
    const auto accounts = bank.start_accounts();
    bank.pay(accounts, "alice", {"bob", 5, "a"});
    bank.until([&] { return bank.branch.committed == 1; });
    check("the program's store commits turns", bank.ask(accounts, "bob", Statement{}).cents == 105);
    check("the program's store lists keys", bank.keys(accounts, "") == Entries{"alice", "bob"});

    auto topics = Topics::start(bank.node).value();
    const auto wallets =
        Actors<Wallet>::start(bank.node, {.name = "wallets", .store = bank.store}, std::ref(topics)).value();
    check("a hook converts an unreadable state", bank.ask(wallets, "unreadable", Statement{}).cents == 42);

    const TopicSubscription<Announce> news = topics.subscribe<Announce>("news").value();
    bank.get(topics.async_publish_value("news", Announce{"a"}, asio::use_future)).value();
    check("a coroutine awaits a topic",
          bank.get(asio::co_spawn(bank.context, news.next(30s), asio::use_future)).value().text == "a");
    bank.leave();
}

template <class T>
std::string hex_of(const T& value) {
    wire::PayloadSink sink;
    Serializer<T>::encode(value, sink).value();
    const Slice encoded = sink.finish();
    std::string hex;
    for (const std::byte byte : encoded.bytes())
        for (const int shift : {4, 0}) hex += "0123456789abcdef"[std::to_integer<int>(byte >> shift) & 15];
    return hex + '\n';
}

template <class T>
T value_of(const std::string& hex) {
    std::vector<std::byte> bytes;
    for (std::size_t i = 0; i + 1 < hex.size(); i += 2)
        bytes.push_back(static_cast<std::byte>(std::stoi(hex.substr(i, 2), nullptr, 16)));
    T value;
    Serializer<T>::decode(value, bytes).value();
    return value;
}

void serializer() {
    check("the saved bytes of a plain struct decode",
          value_of<Customer>(read_file("customer.hex")) == sample());
    check("a plain struct encodes as the saved bytes", hex_of(sample()) == read_file("customer.hex"));
    check("an old reader skips a field",
          value_of<Residence>(hex_of(LongerResidence{"Oslo", 1, 9})) == Residence{"Oslo", 1});
    check("a new reader keeps its default",
          value_of<LongerResidence>(hex_of(Residence{"Oslo", 1})).rooms == 3);
}

constexpr std::string_view odd_key{"\0\xff'", 3};

/// Ends as in a crash. The vault has no host, so its sends were never tried. The first send to carol has
/// failed.
void write_store(const std::string& location) {
    std::ofstream{"customer.hex"} << hex_of(sample());
    set_wall_clock(0min);
    Bank bank{open_entity_store(location).value()};
    bank.branch.blocked = "carol";
    const auto vault = SingletonActor<Vault>::start_proxy(bank.node, {.name = "vault"}).value();
    const auto accounts = bank.start_accounts();
    for (const std::string_view key : {std::string_view{"alice"}, odd_key, std::string_view{"erased"}})
        bank.ask(accounts, key, Assign{sample()});
    bank.ask(accounts, "erased", Order{"erase"});
    bank.ask(accounts, "visitor", Order{"passivate"});
    bank.ask(accounts, "sleeper", Order{"reminders"});
    bank.pay(accounts, "alice", {"bob", 1, "alice-1"});
    bank.pay(accounts, "alice", {"carol", 2, "alice-2"});
    bank.pay(accounts, "alice", {"carol", 4, "alice-3"});
    bank.pay(accounts, "alice", {"", 8, "alice-4"});
    bank.pay(accounts, "alice", {"", 16, "alice-5"});
    bank.pay(accounts, odd_key, {"carol", 32, "odd-1"});
    bank.until([&] { return bank.branch.committed == 1 && bank.branch.failed > 2; });
    std::_Exit(0);
}

/// One life of a cluster on a saved store.
struct ReopenedBank : Bank {
    explicit ReopenedBank(const std::string& location) : Bank(open_entity_store(location).value()) {}

    Books books(std::string_view key) { return ask(accounts, key, Statement{}); }
    Books vault_books() { return get(vault.async_ask(Statement{}, 30s, asio::use_future)).value(); }
    /// The order holds only per sender.
    Entries credits_of_carol() {
        Entries notes = books("carol").credits;
        std::ranges::stable_partition(notes,
                                      [](const std::string& note) { return note.starts_with("alice"); });
        return notes;
    }
    bool keeps_replies() {
        const long before = books("alice").cents;
        return pay(accounts, "alice", {"bob", 1, "alice-1"}) == Receipt{99, "alice-1"} &&
               pay(accounts, "alice", {"carol", 2, "alice-2"}) == Receipt{97, "alice-2"} &&
               pay(accounts, odd_key, {"carol", 32, "odd-1"}) == Receipt{68, "odd-1"} &&
               books("alice").cents == before && books(odd_key).cents == 68;
    }

    SingletonActor<Vault> vault = start_vault();
    Actors<Account> accounts = start_accounts();
};

void read_store(const std::string& location) {
    set_wall_clock(10min);
    {
        ReopenedBank bank{location};
        bank.until([&] { return bank.branch.committed >= 8; }); // 5 sends and 3 reminders, without any ask
        check("sends that had failed take effect in order",
              bank.credits_of_carol() == Entries{"alice-2", "alice-3", "odd-1"});
        check("sends that were never tried take effect in order",
              bank.vault_books().credits == Entries{"alice-4", "alice-5"});
        check("the reminders that are due take effect", bank.books("sleeper").cents == 111);
        check("plain structs load", bank.books("alice").owner == sample() &&
                                        bank.books("alice").cents == 69 &&
                                        bank.books(odd_key).owner == sample());
        check("erased and released keys have no state",
              !bank.books("erased").owner && bank.books("visitor").cents == 100);
        check("saved keys are listed", bank.keys(bank.accounts, "") ==
                                           Entries{std::string{odd_key}, "alice", "bob", "carol", "sleeper"});
        check("a retry gets the kept reply", bank.keeps_replies());
        bank.leave();
    }
    ReopenedBank bank{location};
    check("a retry gets the kept reply after a further restart", bank.keeps_replies());
    // Each of these comes after whatever its sender has sent to that key before.
    for (const auto* to : {"bob", "carol", ""})
        bank.pay(bank.accounts, "alice", {to, 1, "alice-to-" + std::string{to}});
    bank.pay(bank.accounts, odd_key, {"carol", 1, "odd-2"});
    bank.until([&] { return bank.branch.committed >= 4; });
    check("every send has taken effect exactly once",
          bank.books("bob").credits == Entries{"alice-1", "alice-to-bob"} &&
              bank.credits_of_carol() == Entries{"alice-2", "alice-3", "alice-to-carol", "odd-1", "odd-2"} &&
              bank.vault_books().credits == Entries{"alice-4", "alice-5", "alice-to-"});
    check("no reminder has taken effect twice", bank.books("sleeper").cents == 111);
    bank.leave();
}

int serve(int argc, char** argv) {
    Branch branch;
    const config::Program program{.name = "bank"};
    auto service = config::Service::start_or_exit(config::load_or_exit(argc, argv, program));
    Node& node = service.node();
    const auto store = open_entity_store(service.config().entity_store).value();
    const auto vault =
        SingletonActor<Vault>::start(node, {.name = "vault", .store = store}, std::ref(branch)).value();
    const auto accounts =
        Actors<Account>::start(node, {.name = "accounts", .store = store}, std::ref(branch)).value();
    const auto fill = [&]() -> awaitable<void> {
        const Assign assign{sample()};
        const Order reminders{"reminders"};
        for (const auto* key : {"alice", "amy"}) (co_await accounts.ask(key, assign, 30s)).value();
        (co_await accounts.ask("alice", reminders, 30s)).value();
        std::cout << R"({"event":"MemberUp"})" << std::endl;
    };
    asio::co_spawn(service.runtime().executor(), fill(), asio::detached);
    return service.run();
}

} // namespace

static_assert(std::is_invocable_r_v<bool, decltype(&muster::NodeServices::runs_older_release),
                                    const muster::NodeServices&, const muster::UniqueAddress&>);

int main(int argc, char** argv) {
    const std::string mode = argc > 2 ? argv[1] : "";
    try {
        if (mode == "serve") return serve(argc - 1, argv + 1);
        if (mode == "write")
            write_store(argv[2]);
        else if (mode == "read")
            read_store(argv[2]);
        else
            for (const auto part : {entity_kit, own_store, serializer}) part();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
