// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.7.0. Frozen: if it fails, fix the library.
//
//     release_fbb22fe0                   uses the API
//     release_fbb22fe0 write LOCATION    fills a store and shapes.json; 0.7.0 wrote the saved ones this way
//     release_fbb22fe0 read LOCATION     checks such a store
//     release_fbb22fe0 serve FLAG..      runs a Service on such a store, in which carol and dave still fail
#include "check.hpp"
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <ctime>
#include <future>
#include <map>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/sharding/entity_shapes.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/store/open.hpp>
#include <set>
#include <sys/syscall.h>
#include <unistd.h>

using namespace muster;
using namespace std::chrono_literals;

namespace {

std::atomic<std::time_t> wall_clock_shift{0};

/// Replies expire, so the saved stores are read shortly after the time at which they were written.
void set_wall_clock(std::chrono::minutes after_start) {
    constexpr std::time_t start = 1'798'617'600; // within an hour after the writing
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

struct Books {
    long cents = 100;
    Entries notes;
};
struct Credit {
    static constexpr auto manifest = "credit";
    long cents = 0;
    std::string note;
};
struct Statement {
    static constexpr auto manifest = "statement";
    using Reply = Books;
};

/// The version of the program that wrote the stores.
struct Original {
    struct Fee {
        static constexpr auto manifest = "fee";
        long cents = 0;
        long tariff = 0;
    };
    struct Receipt {
        long left = 0;
        long paid = 0;
    };
};
/// A version with forbidden edits. Each type decodes as its original, so only the shapes tell them apart.
struct Swapped {
    struct Fee {
        static constexpr auto manifest = "fee";
        long tariff = 0;
        long cents = 0;
    };
    struct Receipt {
        long paid = 0;
        long left = 0;
    };
};

template <class Version>
struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = typename Version::Receipt;
    std::string to;
    long cents = 0;
    std::string note;
};
struct Order {
    static constexpr auto manifest = "order";
    using Reply = std::string;
    std::string what;
};

/// Shared by the entities of a node.
struct Office {
    std::set<std::string, std::less<>> blocked;    ///< the accounts that fail every credit and fee
    std::map<std::string, std::uint64_t> attempts; ///< the last attempt() of each booking, by its note
    int committed = 0;                             ///< bookings
};

template <class Version>
struct Account
    : DurableActor<Account<Version>, Pay<Version>, Credit, typename Version::Fee, Order, Statement> {
    using Fee = typename Version::Fee;

    explicit Account(Office& own) : office(own) {}

    typename Version::Receipt on(const Pay<Version>& pay) {
        state.cents -= pay.cents;
        this->send(pay.to, Credit{pay.cents, pay.note});
        return {state.cents, pay.cents};
    }
    result<void> on(const Credit& credit) { return book(credit.cents, credit.note); }
    result<void> on(const Fee& fee) { return book(-fee.cents, "fee"); }
    std::string on(const Order& order) {
        const auto context = this->entity_context();
        if (order.what == "print") return std::string(std::size_t{512} << 10, '.');
        if (order.what == "charge dave") this->send("dave", Fee{3, 50});
        if (order.what == "charge later") this->remind("fee", Fee{5, 60}, 5min);
        if (order.what == "interest")
            context.remind_every("interest", Credit{8, "interest"}, 24h, context.now() + 5min);
        if (order.what == "passivate") this->passivate();
        return order.what;
    }
    Books on(Statement /*ask*/) const { return state; }

    result<void> book(long cents, const std::string& note) {
        office.attempts[note] = this->entity_context().attempt();
        if (office.blocked.contains(this->key())) return application_error(423, "the account is blocked");
        state.cents += cents;
        state.notes.push_back(note);
        this->entity_context().after_commit([&count = office.committed] { ++count; });
        return {};
    }

    Office& office;
    Books state;
};

StoreScope accounts_scope() { return {"bank", "default", "accounts"}; }

/// One life of a cluster of one node, on this thread.
template <class Version>
struct Bank {
    explicit Bank(const std::string& location, Office initial = {},
                  std::chrono::milliseconds replies_kept_for = 24h)
        : office(std::move(initial)), store(open_entity_store(location).value()),
          accounts(Actors<Account<Version>>::start(
                       node,
                       {.name = "accounts", .count = 4, .store = store, .replies_kept_for = replies_kept_for},
                       std::ref(office))
                       .value()) {}

    void join() { node.join(node.address()); }

    static RemoteAdapterConfig settings() {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "bank";
        config.daemon.sbr.emplace();
        return config;
    }
    void until(const std::function<bool()>& holds) {
        const auto deadline = std::chrono::steady_clock::now() + 180s;
        while (!holds()) {
            if (std::chrono::steady_clock::now() > deadline) throw std::runtime_error{"not within 180 s"};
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
    auto pay(std::string_view from, const Pay<Version>& order) { return ask(from, order, order.note); }
    Books books(std::string_view key) { return ask(key, Statement{}).value(); }
    static KeyClaim claim_of(const std::string& key) {
        return {std::make_shared<StoreScope>(accounts_scope()), key, {}};
    }
    WaitingRowCounts rows_of(const std::string& key) {
        return await<WaitingRowCounts>(
                   [&](auto done) { store->count_waiting_rows(claim_of(key), std::move(done)); })
            .value();
    }
    /// The bytes of the key's first reminder or send, which change with each failed attempt.
    std::string first_row_of(const std::string& key) {
        const WaitingRowQuery query{.reminders = {.due_by = WallTime{2'000'000'000'000}, .rows_max = 1},
                                    .senders = {.senders_max = 1}};
        const WaitingRowPage page = await<WaitingRowPage>([&](auto done) {
                                        store->read_waiting_rows(claim_of(key), query, std::move(done));
                                    }).value();
        return page.rows.empty() ? "" : page.rows.front().message;
    }
    void leave() {
        await<void>([&](auto done) { node.async_leave(std::move(done)); }).value();
    }

    Office office;
    boost::asio::io_context context;
    std::unique_ptr<net::Runtime> runtime = make_runtime(context);
    std::shared_ptr<EntityStore> store;
    Node node = Node::start(*runtime, settings()).value();
    Actors<Account<Version>> accounts;
};

/// The large replies that push it into the archive expire after a minute, so the saved stores stay small.
void write_archived_reply(const std::string& location) {
    {
        Bank<Original> bank{location};
        bank.join();
        bank.pay("alice", {"bob", 1, "alice-1"}).value();
        bank.until([&] { return bank.office.committed == 1; });
        bank.leave();
    }
    Bank<Original> bank{location, {}, 1min};
    bank.join();
    for (int i = 0; i < 9; ++i) bank.ask("alice", Order{"print"}, std::to_string(i)).value();
    bank.leave();
}

/// Ends as in a crash. The sends to carol and dave have failed, and a further one to carol has never run.
/// It uses the real time, because a reply expires only when the database's clock agrees.
void write_store(const std::string& location) {
    std::ofstream{"shapes.json"} << entity_shapes_json<Account<Original>>();
    write_archived_reply(location);

    Office office;
    office.blocked = {"carol", "dave"};
    Bank<Original> bank{location, office};
    bank.join();
    bank.books("alice");
    bank.until([&] { return bank.rows_of("alice").kept_replies == 1; });
    bank.pay("alice", {"carol", 2, "alice-2"}).value();
    bank.pay("alice", {"carol", 4, "alice-3"}).value();
    bank.ask("alice", Order{"charge dave"}).value();
    bank.ask("erin", Order{"charge later"}).value();
    bank.ask("sleeper", Order{"interest"}).value();
    bank.until([&] { return bank.office.attempts["alice-2"] > 4 && bank.office.attempts["fee"] > 4; });
    for (const char* key : {"carol", "dave"})
        bank.ask(key, Order{"passivate"}).value(); // waits for the commit of the last failure
    std::_Exit(0);
}

template <class T>
bool is_mismatch(const result<T>& outcome) {
    return !outcome && outcome.error() == Errc::mismatch;
}

void read_with_swapped_fields(const std::string& location) {
    Bank<Swapped> bank{location};
    const std::string send = bank.first_row_of("dave");
    const std::string reminder = bank.first_row_of("erin");
    bank.join();
    bank.until([&] { return bank.office.committed >= 3; });
    check("sends that fit take effect once, in order",
          bank.books("carol").notes == Entries{"alice-2", "alice-3"});
    check("a periodic reminder that fits takes effect, and stays",
          bank.books("sleeper").cents == 108 && bank.rows_of("sleeper").reminders == 1);

    bank.until([&] { return bank.first_row_of("dave") != send && bank.first_row_of("erin") != reminder; });
    check("a send of another shape is not run", bank.books("dave").notes.empty());
    check("a reminder of another shape is not run", bank.books("erin").notes.empty());
    check("an archived reply of another shape fails the retry",
          is_mismatch(bank.pay("alice", {"bob", 1, "alice-1"})));
    check("a recent reply of another shape fails the retry",
          is_mismatch(bank.pay("alice", {"carol", 2, "alice-2"})));
    bank.leave();
}

void read_store(const std::string& location) {
    set_wall_clock(15min);
    read_with_swapped_fields(location);

    set_wall_clock(30min);
    Bank<Original> bank{location};
    check("the program fits the stored states",
          check_entity_shapes<Account<Original>>(*bank.store, accounts_scope()).has_value());
    bank.join();
    bank.until([&] { return bank.office.committed >= 2; });
    check("the refused send and reminder are whole",
          bank.books("dave").cents == 97 && bank.books("erin").cents == 95);
    check("a retry gets the archived reply", bank.pay("alice", {"bob", 1, "alice-1"}).value().left == 99);
    check("a retry gets the recent reply", bank.pay("alice", {"carol", 2, "alice-2"}).value().left == 97);
    check("no retry has run again", bank.books("alice").cents == 93 && bank.books("bob").cents == 101);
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
        Actors<Account<Original>>::start(service.node(), {.name = "accounts", .count = 4, .store = store},
                                         std::ref(office))
            .value();
    accounts.async_ask("carol", Statement{}, 30s, [](const result<Books>& books) {
        if (books) std::cout << R"({"event":"MemberUp"})" << std::endl;
    });
    return service.run();
}

void saved_shapes() {
    check("the program fits its saved shapes",
          check_entity_shapes<Account<Original>>("shapes.json").has_value());
    check("swapped fields do not fit them",
          is_mismatch(check_entity_shapes<Account<Swapped>>("shapes.json")));
}

void messaging() {
    std::promise<std::string> published;
    RemoteAdapterConfig config;
    config.transport.cluster_name = "market";
    config.transport.io_loops = 2;
    const auto runtime = make_runtime().value();
    Node node = Node::start(*runtime, config).value();
    const SyncFunction<void(const Delivery&)> echo = [](const Delivery& ask) {
        ask.reply(zero_copy_tell("echo", std::string{ask.text()}));
    };
    const Registration echoing = node.receive("/user/echo", echo).value();
    Topics topics = Topics::start(node).value();
    const Topics::SharedMailbox mailbox =
        topics.make_mailbox("prices", {.executor = runtime->executor()}).value();
    const Registration subscribed =
        mailbox
            .subscribe("gold", [&](const Delivery& price) { published.set_value(std::string{price.text()}); })
            .value();
    node.join(node.address());
    runtime->start_thread();
    node.async_up(boost::asio::use_future).get().value();
    check("a node has its I/O loops", node.loop_statuses().size() == 3);

    const Tell question = text(std::string(100, 'q'));
    const ActorAddress to = ActorAddress::parse(node.address().to_string() + "/user/echo").value();
    const Answer answer = node.async_ask(to, question, 30s, boost::asio::use_future).get().value();
    check("a tell owns a temporary string", answer.payload.text() == std::string(100, 'q'));

    topics.async_publish("gold", text("42"), boost::asio::use_future).get().value();
    check("a shared mailbox gets a publication", published.get_future().get() == "42");
    node.async_leave(boost::asio::use_future).get().value();
}

void use_api() {
    saved_shapes();
    messaging();
}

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
            use_api();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
