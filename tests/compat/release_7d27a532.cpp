// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.6.0. Frozen: if it fails, fix the library.
//
//     release_7d27a532                   uses the API
//     release_7d27a532 write LOCATION    fills a store; 0.6.0 wrote the saved ones this way
//     release_7d27a532 read LOCATION     checks such a store
//     release_7d27a532 serve FLAG..      runs a Service on such a store, in which carol and dave still fail
#include "check.hpp"
#include <array>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <cstdlib>
#include <ctime>
#include <map>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/node/services.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sim/world/entity_kit.hpp>
#include <muster/sim/world/scenario.hpp>
#include <muster/store/open.hpp>
#include <set>
#include <sys/syscall.h>
#include <unistd.h>
#include <variant>

using namespace muster;
using namespace std::chrono_literals;

namespace {

std::atomic<std::time_t> wall_clock_shift{0};

/// Replies expire, so the saved stores are read shortly after the time at which they were written.
void set_wall_clock(std::chrono::minutes after_start) {
    constexpr std::time_t start = 1'600'000'000;
    wall_clock_shift = start + std::chrono::seconds{after_start}.count() - std::time(nullptr);
}

} // namespace

/// Replaces the function of the C library, also for muster.
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const auto status = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    if (status == 0 && clock == CLOCK_REALTIME) time->tv_sec += wall_clock_shift;
    return status;
}

namespace {

using Entries = std::vector<std::string>;

enum class Tier : std::uint8_t { Basic, Gold, Staff = 9 };

struct Branch {
    std::string city;
    bool operator==(const Branch&) const = default;
};

struct Signature {
    std::uint32_t number = 0;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& number;
    }
    bool operator==(const Signature&) const = default;
};

/// Its shape has every kind of composite node, so the recorded text must keep its meaning.
struct Holder {
    Tier tier = Tier::Basic;
    Branch home;
    std::optional<Branch> former; ///< a shape refers to a struct's second use by a number
    std::map<std::string, std::variant<double, Branch>> notes;
    std::set<std::int16_t> cards;
    std::array<char, 2> country{};
    std::pair<bool, float> overdraft{};
    std::chrono::milliseconds notice{};
    std::chrono::sys_seconds since{};
    std::chrono::year_month_day born{};
    Signature signature;
    bool operator==(const Holder&) const = default;
};

Holder sample() {
    return {.tier = Tier::Staff,
            .home = {"Oslo"},
            .former = Branch{"Bern"},
            .notes = {{"rate", 0.25}, {"office", Branch{"Riga"}}},
            .cards = {-3, 700},
            .country = {'N', 'O'},
            .overdraft = {true, 1.5F},
            .notice = -1500ms,
            .since = std::chrono::sys_seconds{1'234'567'890s},
            .born = std::chrono::year{1969} / 7 / 20,
            .signature = {77}};
}

struct Books {
    long cents = 100;
    long points = 7;
    Entries credits; ///< their notes
    std::optional<Holder> holder;
};
/// Books after a forbidden edit. Each decodes as the other, so only the shapes tell them apart.
struct SwappedBooks {
    long points = 7;
    long cents = 100;
    Entries credits;
};
struct Receipt {
    long left = 0;
    std::string note;
    bool operator==(const Receipt&) const = default;
};

struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = Receipt;
    std::string to;
    long cents = 0;
    std::string note;
};
struct Credit {
    static constexpr auto manifest = "credit";
    long cents = 0;
    std::string note;
};
struct Order {
    static constexpr auto manifest = "order";
    using Reply = std::string;
    std::string what;
};
struct Statement {
    static constexpr auto manifest = "statement";
    using Reply = Books;
};

/// Shared by the entities of a node.
struct Office {
    std::set<std::string, std::less<>> blocked; ///< the accounts that fail every credit
    std::string welcome;                        ///< the note of the reminder that dave's start sets, if any
    std::map<std::string, std::uint64_t> attempts; ///< the last attempt() of each credit, by its note
    int committed = 0;                             ///< credits
};

struct Account : DurableActor<Account, Pay, Credit, Order, Statement> {
    explicit Account(Office& own) : office(own) {}

    void on_start(StartReason /*reason*/) {
        if (key() == "dave" && !office.welcome.empty()) remind("welcome", Credit{1, office.welcome}, 1ms);
    }
    Receipt on(const Pay& pay) {
        state.cents -= pay.cents;
        send(pay.to, Credit{pay.cents, pay.note});
        return {state.cents, pay.note};
    }
    result<void> on(const Credit& credit) {
        office.attempts[credit.note] = entity_context().attempt();
        if (office.blocked.contains(key())) return application_error(423, "the account is blocked");
        state.cents += credit.cents;
        state.credits.push_back(credit.note);
        entity_context().after_commit([&count = office.committed] { ++count; });
        return {};
    }
    std::string on(const Order& order) {
        if (order.what == "print") return std::string(std::size_t{512} << 10, '.');
        if (order.what == "assign") state.holder = sample();
        if (order.what == "close") entity_context().erase_all();
        if (order.what == "passivate") passivate();
        if (order.what == "interest")
            entity_context().remind_every("interest", Credit{8, "interest"}, 24h,
                                          entity_context().now() + 5min);
        return order.what;
    }
    Books on(Statement /*ask*/) const { return state; }
    static std::string show_state_as_json(const Books& books) {
        return R"({"cents":)" + std::to_string(books.cents) + '}';
    }

    Office& office;
    Books state;
};

/// Account in another version of the program. It marks a state that it has had to convert with -1 cents.
struct SwappedAccount : DurableActor<SwappedAccount, Credit, Statement> {
    explicit SwappedAccount(Office& own) : office(own) {}

    static result<SwappedBooks> on_unreadable_state(std::span<const std::byte> /*bytes*/) {
        return SwappedBooks{.cents = -1, .credits = {}};
    }
    void on(const Credit& credit) {
        state.cents += credit.cents;
        state.credits.push_back(credit.note);
        entity_context().after_commit([&count = office.committed] { ++count; });
    }
    Books on(Statement /*ask*/) const { return {state.cents, state.points, state.credits, std::nullopt}; }

    Office& office;
    SwappedBooks state;
};

/// Implements the queue calls of 0.6.0 and no later ones, and passes on only the fields that 0.6.0 has.
struct OwnStore final : EntityStore {
    explicit OwnStore(EntityStore& inner) : rows(inner) {}

    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        rows.generation(cluster, identity, std::move(done));
    }
    void load(KeyClaim claim, Done<StoredState> done) override { rows.load(claim, std::move(done)); }
    void load_unclaimed(KeyClaim claim, Done<StoredState> done) override {
        rows.load_unclaimed(claim, std::move(done));
    }
    void save(KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        rows.save(claim, version, state, std::move(done));
    }
    void erase(KeyClaim claim, std::uint64_t version, Done<void> done) override {
        rows.erase(claim, version, std::move(done));
    }
    bool commits_turns() const noexcept override { return true; }
    void commit_turns(KeyClaim claim, std::uint64_t version, TurnChanges changes, Done<void> done) override {
        rows.commit_turns(claim, version, changes, std::move(done));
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

    void load_entity_row(KeyClaim claim, std::uint64_t shard, Done<StoredEntityRow> done) override {
        rows.load_entity_row(claim, shard, [done = std::move(done)](result<StoredEntityRow> row) mutable {
            if (!row) return done(row.error());
            done(StoredEntityRow{.stored = row->stored,
                                 .shape = row->shape,
                                 .waiting_sends = row->waiting_sends,
                                 .has_archived_replies = row->has_archived_replies});
        });
    }
    void commit_checked_turns(KeyClaim claim, std::uint64_t version, CheckedTurnChanges given,
                              Done<CommitVerdict> done) override {
        ++checked_commits;
        rows.commit_checked_turns(claim, version,
                                  {.changes = given.changes,
                                   .base_version = given.base_version,
                                   .shape = given.shape,
                                   .consumed_sends = given.consumed_sends,
                                   .next_send_wake_at = given.next_send_wake_at,
                                   .archived_replies = given.archived_replies,
                                   .erased_reply = given.erased_reply},
                                  std::move(done));
    }
    void read_waiting_rows(KeyClaim claim, WaitingRowQuery given, Done<WaitingRowPage> done) override {
        WaitingRowQuery kept{.reminders = {.due_by = given.reminders.due_by,
                                           .after = given.reminders.after,
                                           .rows_max = given.reminders.rows_max},
                             .senders = {.after = given.senders.after,
                                         .senders_max = given.senders.senders_max,
                                         .rows_per_sender = given.senders.rows_per_sender},
                             .bytes_max = given.bytes_max};
        for (const WaitingRowQuery::Sends& sends : given.sends)
            kept.sends.push_back({.after = sends.after, .rows_max = sends.rows_max});
        rows.read_waiting_rows(claim, kept, std::move(done));
    }
    void count_waiting_rows(KeyClaim claim, Done<WaitingRowCounts> done) override {
        rows.count_waiting_rows(claim, std::move(done));
    }
    void read_recent_replies(KeyClaim claim, Done<std::vector<StoredReminder>> done) override {
        rows.read_recent_replies(claim, std::move(done));
    }
    void find_archived_replies(KeyClaim claim, std::vector<std::string> names,
                               Done<std::vector<StoredReminder>> done) override {
        rows.find_archived_replies(claim, names, std::move(done));
    }
    void take_due_keys(std::shared_ptr<const StoreScope> scope, WallTime now, WallTime retry_at,
                       std::size_t count_max, Done<std::vector<std::string>> done) override {
        rows.take_due_keys(scope, now, retry_at, count_max, std::move(done));
    }
    void list_upcoming_rows(std::shared_ptr<const StoreScope> scope, UpcomingRowQuery query,
                            Done<UpcomingRowPage> done) override {
        rows.list_upcoming_rows(scope, {.wake_by = query.wake_by, .from = query.from}, std::move(done));
    }
    void list_overdue_types(std::shared_ptr<const StoreScope> scope, WallTime wake_by,
                            Done<std::vector<OverdueEntityType>> done) override {
        rows.list_overdue_types(scope, wake_by, std::move(done));
    }

    EntityStore& rows;
    int checked_commits = 0;
};

/// So many replies to Order{"print"} push all earlier ones into the archive.
constexpr int prints_to_archive = 9;

void entity_kit() {
    Office office;
    office.blocked = {"carol"};
    sim::EntityKit kit{{.nodes = 2}, sim::KitOptions{.passivates_after_every_turn = false}};
    const auto store = std::make_shared<OwnStore>(kit.store());
    kit.start<Account>({.name = "accounts", .count = 4, .store = store, .replies_kept_for = 48h},
                       std::ref(office));
    const auto pay = [&](const Pay& order) {
        return kit.ask<Account>("alice", order, {.idempotency_key = order.note});
    };
    const auto books = [&](std::string_view key) { return kit.ask<Account>(key, Statement{}).value(); };

    const Receipt first = pay({"carol", 5, "a"}).value();
    pay({"carol", 1, "b"}).value();
    kit.advance(10s);
    check("attempts are counted", office.attempts["a"] > 1);
    office.blocked.clear();
    kit.skip(2h);
    kit.advance(10s);
    check("sends wait behind a failure", books("carol").credits == Entries{"a", "b"});
    check("the program's store makes checked commits", store->checked_commits > 0);

    for (int i = 0; i < prints_to_archive; ++i)
        kit.ask<Account>("alice", Order{"print"}, {.idempotency_key = std::to_string(i)}).value();
    check("the kit passivates a key", kit.passivate<Account>("alice") && !kit.passivate<Account>("alice"));
    const StoreScope scope{.cluster = "sim", .data_center = "default", .type = "accounts"};
    check("an archived reply is kept for replies_kept_for",
          !kit.store().row(scope, "alice").value().archived_replies.empty() &&
              pay({"carol", 5, "a"}).value() == first);

    kit.ask<Account>("alice", Order{"interest"}).value();
    kit.skip(6min);
    kit.advance(10s);
    check("a periodic reminder has a first time", books("alice").credits == Entries{"interest"});

    const std::shared_ptr<const MemoryEntityStore::Backup> backup = kit.store().back_up_database();
    kit.ask<Account>("alice", Order{"close"}).value();
    check("erase_all() erases the state and the replies",
          books("alice").credits.empty() && pay({"carol", 5, "a"}).error() == Errc::not_found);
    kit.store().restore_database(*backup);
    check("a backup restores the rows", kit.store().row(scope, "alice").value().stored.state.has_value());
}

/// One life of a cluster of one node, on this thread.
template <class Self>
struct Bank {
    explicit Bank(const std::string& location, Office initial = {},
                  std::chrono::milliseconds replies_kept_for = 1h)
        : office(std::move(initial)), store(open_entity_store(location).value()),
          accounts(Actors<Self>::start(
                       node,
                       {.name = "accounts", .count = 4, .store = store, .replies_kept_for = replies_kept_for},
                       std::ref(office))
                       .value()) {
        node.join(node.address());
    }

    static RemoteAdapterConfig settings() {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "bank";
        config.daemon.sbr.emplace();
        return config;
    }
    void until(const std::function<bool()>& holds) {
        const auto deadline = std::chrono::steady_clock::now() + 60s;
        while (!holds()) {
            if (std::chrono::steady_clock::now() > deadline) throw std::runtime_error{"not within 60 s"};
            context.run_one_for(10ms);
        }
    }
    /// Passes `start` a callback, which any thread may call, and waits for its result.
    template <class T, class Start>
    result<T> await(const Start& start) {
        struct Outcome {
            std::optional<result<T>> value;
            std::atomic<bool> is_set{false};
        };
        const auto outcome = std::make_shared<Outcome>();
        start([outcome](result<T> value) {
            outcome->value = std::move(value);
            outcome->is_set = true;
        });
        until([&] { return outcome->is_set.load(); });
        return std::move(outcome->value).value();
    }
    template <class Message>
    result<ReplyOf<Message>> ask(std::string_view key, const Message& message,
                                 std::string_view idempotency_key = {}) {
        return await<ReplyOf<Message>>([&](auto done) {
            accounts.with_idempotency_key(idempotency_key).async_ask(key, message, 30s, std::move(done));
        });
    }
    /// The note is the idempotency key.
    result<Receipt> pay(std::string_view from, const Pay& order) { return ask(from, order, order.note); }
    Books books(std::string_view key) { return ask(key, Statement{}).value(); }
    WaitingRowCounts rows_of(const std::string& key) {
        const KeyClaim claim{
            std::make_shared<StoreScope>(StoreScope{"bank", "default", "accounts"}), key, {}};
        return await<WaitingRowCounts>([&](auto done) { store->count_waiting_rows(claim, std::move(done)); })
            .value();
    }
    void leave() {
        await<void>([&](auto done) { node.async_leave(std::move(done)); }).value();
    }

    Office office;
    boost::asio::io_context context;
    std::unique_ptr<net::Runtime> runtime = make_runtime(context);
    std::shared_ptr<EntityStore> store;
    Node node = Node::start(*runtime, settings()).value();
    Actors<Self> accounts;
};

constexpr std::string_view odd_key{"\0\xff'", 3};

/// The shape of SwappedBooks is recorded first, so a row of Books loads only by its tag.
void write_first_shape(const std::string& location) {
    Bank<SwappedAccount> bank{location};
    bank.ask("swapped", Credit{11, "swapped-1"}).value();
    bank.leave();
}

/// The large replies that push these into the archive expire after a minute, so the saved stores stay small.
void write_archived_replies(const std::string& location) {
    {
        Bank<Account> bank{location};
        bank.pay("alice", {"bob", 1, "alice-1"}).value();
        bank.pay("alice", {"bob", 2, "alice-2"}).value();
        bank.pay("closed", {"bob", 4, "closed-1"}).value();
        bank.until([&] { return bank.office.committed == 3; });
        bank.leave();
    }
    Bank<Account> bank{location, {}, 1min};
    for (const char* key : {"alice", "closed"})
        for (int i = 0; i < prints_to_archive; ++i) bank.ask(key, Order{"print"}, std::to_string(i)).value();
    bank.leave();
}

/// Ends as in a crash. Two senders' sends to carol have failed, and a further one is parked. A reminder of
/// dave has failed, and holds its successor. The send to "swapped" is postponed, since that key cannot start.
void write_failures(const std::string& location) {
    Office office;
    office.blocked = {"carol", "dave"};
    office.welcome = "welcome-1";
    Bank<Account> bank{location, office};
    bank.books("alice");
    bank.until([&] { return bank.rows_of("alice").kept_replies + bank.rows_of("closed").kept_replies == 3; });
    bank.pay("closed", {"bob", 8, "closed-2"}).value();
    bank.ask("closed", Order{"interest"}).value();
    bank.ask("closed", Order{"close"}).value();

    bank.ask("alice", Order{"assign"}).value();
    bank.ask("sleeper", Order{"interest"}).value();
    bank.pay("alice", {"carol", 4, "alice-3"}).value();
    bank.pay("alice", {"carol", 8, "alice-4"}).value();
    bank.pay("alice", {"swapped", 16, "alice-5"}).value();
    bank.pay(odd_key, {"carol", 32, "odd-1"}).value();

    bank.books("dave");
    bank.until([&] { return bank.office.attempts["welcome-1"] > 1; });
    bank.office.welcome = "welcome-2";
    bank.ask("dave", Order{"passivate"}).value();
    bank.books("dave");
    bank.until([&] { return bank.office.attempts["alice-3"] > 4 && bank.office.attempts["odd-1"] > 4; });
    bank.ask("carol", Order{"passivate"}).value(); // waits for the commit of the last failure
    std::_Exit(0);
}

void write_store(const std::string& location) {
    set_wall_clock(0min);
    write_first_shape(location);
    write_archived_replies(location);
    set_wall_clock(5min);
    write_failures(location);
}

void read_messages(Bank<Account>& bank) {
    bank.until([&] { return bank.office.committed >= 6; }); // 3 sends and 3 reminders, without any ask
    check("failed messages keep their attempts", bank.office.attempts["alice-3"] > 5 &&
                                                     bank.office.attempts["odd-1"] > 5 &&
                                                     bank.office.attempts["welcome-1"] > 2);
    check("a failed reminder is followed by its successor",
          bank.books("dave").credits == Entries{"welcome-1", "welcome-2"});
    check("a periodic reminder takes effect at its first time, and stays",
          bank.books("sleeper").credits == Entries{"interest"} && bank.rows_of("sleeper").reminders == 1);

    // Each of these comes after whatever its sender has sent to that key before.
    bank.pay("alice", {"carol", 1, "alice-6"}).value();
    bank.pay(odd_key, {"carol", 1, "odd-2"}).value();
    bank.until([&] { return bank.office.committed >= 8; });
    Entries notes = bank.books("carol").credits; // their order holds only per sender
    std::ranges::stable_partition(notes, [](const std::string& note) { return note.starts_with("alice"); });
    check("failed and parked sends take effect once, in order",
          notes == Entries{"alice-3", "alice-4", "alice-6", "odd-1", "odd-2"});
}

void read_replies(Bank<Account>& bank) {
    check("a retry gets the archived reply",
          bank.pay("alice", {"bob", 1, "alice-1"}).value() == Receipt{99, "alice-1"} &&
              bank.pay("alice", {"bob", 2, "alice-2"}).value() == Receipt{97, "alice-2"});
    check("a retry gets the recent reply",
          bank.pay("alice", {"carol", 4, "alice-3"}).value() == Receipt{93, "alice-3"} &&
              bank.pay(odd_key, {"carol", 32, "odd-1"}).value() == Receipt{68, "odd-1"});
    const auto is_erased = [&](const Pay& order) {
        const result<Receipt> reply = bank.pay("closed", order);
        return !reply && reply.error() == Errc::not_found;
    };
    check("a retry of an erased reply fails, archived or recent",
          is_erased({"bob", 4, "closed-1"}) && is_erased({"bob", 8, "closed-2"}));
    check("no retry has run again", bank.books("alice").cents == 68 && bank.books("closed").cents == 100 &&
                                        bank.books("bob").cents == 115);
}

void read_store(const std::string& location) {
    set_wall_clock(15min);
    {
        Bank<Account> bank{location};
        read_messages(bank);
        read_replies(bank);
        check("a state loads by the tag of its shape", bank.books("alice").holder == sample());
        const result<Books> swapped = bank.ask("swapped", Statement{});
        check("a state of another shape is refused", !swapped && swapped.error() == Errc::malformed);
        check("a node knows its patience", NodeServices{bank.node}.patience() >= 1);
        bank.leave();
    }
    set_wall_clock(30min);
    Bank<SwappedAccount> bank{location};
    bank.until([&] { return bank.office.committed >= 1; });
    const Books swapped = bank.books("swapped");
    check("a refused state is whole, and gets its postponed send",
          swapped.cents == 127 && swapped.credits == Entries{"swapped-1", "alice-5"});
    // No turn has written this row since 0.6.0.
    check("a state of another shape goes to the hook", bank.books("bob").cents == -1);
    bank.leave();
}

int serve(int argc, char** argv) {
    set_wall_clock(15min);
    Office office;
    office.blocked = {"carol", "dave"};
    const config::Program program{.name = "bank"};
    auto service = config::Service::start_or_exit(config::load_or_exit(argc, argv, program));
    const auto store = open_entity_store(service.config().entity_store).value();
    const auto accounts =
        Actors<Account>::start(service.node(), {.name = "accounts", .count = 4, .store = store},
                               std::ref(office))
            .value();
    accounts.async_ask("carol", Statement{}, 30s, [](const result<Books>& books) {
        if (books) std::cout << R"({"event":"MemberUp"})" << std::endl;
    });
    return service.run();
}

// The names that nothing above uses.
static_assert(requires(WaitingRowPage page, WaitingRowCounts counts, UpcomingRowPage upcoming,
                       OverdueEntityType overdue, ActorOptions options, sim::Scenario scenario) {
    page = {.rows = upcoming.rows, .is_cut = upcoming.next.has_value()};
    counts = {.reminders = 1, .sends = 2, .send_bytes = 3, .kept_replies = 4};
    overdue = {.type = "accounts", .wake_at = WallTime{}};
    options.replies_kept_for = 1h;
    std::array{CommitVerdict::Applied, CommitVerdict::SendsChanged, CommitVerdict::RowBehind};
    scenario.fleet = sim::Scenario::Fleet{.types = 2, .shards = 10, .cores = 1, .segment_cost = 50us};
    sim::Fault::Kind::SlowCpu;
});

} // namespace

int main(int argc, char** argv) {
    const std::string mode = argc > 2 ? argv[1] : "";
    try {
        if (mode == "serve") return serve(argc - 1, argv + 1);
        if (mode == "write")
            write_store(argv[2]);
        else if (mode == "read")
            read_store(argv[2]);
        else
            entity_kit();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
