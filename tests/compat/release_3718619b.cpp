// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.8.0. Frozen: if it fails, fix the library.
//
//     release_3718619b                   uses the API
//     release_3718619b write LOCATION    fills a store; 0.8.0 wrote the saved ones this way
//     release_3718619b read LOCATION     checks such a store
//     release_3718619b serve FLAG..      runs on such a store, in which carol still fails
#include "check.hpp"
#include <atomic>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <ctime>
#include <future>
#include <muster/atomr_cluster.hpp>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/node/ownership_lease.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/store/open.hpp>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>

using namespace muster;
using namespace std::chrono_literals;
using boost::asio::use_future;
using config::Service;

namespace {

std::atomic<std::time_t> wall_clock_shift{0};

/// Replies expire, so the saved stores are read about an hour after they were written.
void turn_back_wall_clock() {
    constexpr std::time_t reading_time = 1'798'709'400;
    wall_clock_shift = reading_time - std::time(nullptr);
}

} // namespace

/// Replaces the function of the C library, also for muster.
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const auto status = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    if (status == 0 && clock == CLOCK_REALTIME) time->tv_sec += wall_clock_shift;
    return status;
}

namespace {

static_assert(std::is_same_v<SyncFunction<void(int)>, std::function<void(int)>>);

using Words = std::vector<std::string>;

config::Config config_of(Words arguments) {
    const Words environment{"MUSTER_CLUSTER=bank", "MUSTER_LISTEN=127.0.0.1:0",
                            "MUSTER_MANAGEMENT_LISTEN=off", "MUSTER_LOG_LEVEL=error"};
    return std::get<config::Config>(config::load({.name = "bank"}, std::move(arguments), environment));
}

void until(const std::function<bool()>& holds) {
    const auto deadline = std::chrono::steady_clock::now() + 180s;
    while (!holds()) {
        if (std::chrono::steady_clock::now() > deadline) throw std::runtime_error{"not within 180 s"};
        std::this_thread::sleep_for(10ms);
    }
}

/// Runs the node on this thread, and `client` on another one once the node is Up. Then the node leaves.
int run_with_client(Service& service, const std::function<void()>& client) {
    auto finished = std::async(std::launch::async, [&] {
        try {
            service.node().async_up(use_future).get().value();
            client();
        } catch (const std::exception& error) {
            check(error.what(), false);
        }
        service.stop();
    });
    const int code = service.run();
    finished.get();
    return code;
}

// --- durable entities

struct Books {
    long cents = 100;
    Words notes;
};
struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = long; ///< the cents that are left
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

/// Shared by the entities of a node and its client.
struct Office {
    std::string blocked{};                  ///< the account that fails every credit
    std::atomic<std::uint64_t> attempts{0}; ///< of the last credit that has failed
    std::atomic<int> committed{0};          ///< credits
};

struct Account : DurableActor<Account, Pay, Credit, Order, Statement> {
    explicit Account(Office& own) : office(own) {}

    long on(const Pay& pay) {
        state.cents -= pay.cents;
        send(pay.to, Credit{pay.cents, pay.note});
        return state.cents;
    }
    result<void> on(const Credit& credit) {
        if (key() == office.blocked) {
            office.attempts = entity_context().attempt();
            return application_error(423, "the account is blocked");
        }
        state.cents += credit.cents;
        state.notes.push_back(credit.note);
        entity_context().after_commit([&count = office.committed] { ++count; });
        return {};
    }
    std::string on(const Order& order) {
        const auto context = entity_context();
        if (order.what == "refund") remind("refund", Credit{5, "refund"}, 5min);
        if (order.what == "interest")
            context.remind_every("interest", Credit{8, "interest"}, 24h, context.now() + 5min);
        if (order.what == "passivate") passivate();
        return order.what;
    }
    Books on(Statement /*ask*/) const { return state; }

    Office& office;
    Books state;
};

/// The application of one incarnation.
struct Bank {
    Bank(Service& service, Office& office)
        : accounts(Actors<Account>::start(service.node(),
                                          {.name = "accounts",
                                           .count = 4,
                                           .store = open_entity_store(service.config().entity_store).value(),
                                           .replies_kept_for = 24h},
                                          std::ref(office))
                       .value()) {}

    template <class Message>
    ReplyOf<Message> ask(std::string_view key, const Message& message,
                         std::string_view idempotency_key = {}) const {
        return accounts.with_idempotency_key(idempotency_key)
            .async_ask(key, message, 60s, use_future)
            .get()
            .value();
    }
    /// The note is the idempotency key.
    long pay(std::string_view from, const Pay& order) const { return ask(from, order, order.note); }
    Books books(std::string_view key) const { return ask(key, Statement{}); }

    Actors<Account> accounts;
};

int run_bank(const std::string& location, Office& office, const std::function<void(const Bank&)>& client) {
    return config::run_service(config_of({"--entity-store", location}), [&](Service& service) {
        const Bank bank{service, office};
        return run_with_client(service, [&] { client(bank); });
    });
}

/// Ends as in a crash. A send to carol has failed, and a further one has never run.
/// It uses the real time, because a reply expires only when the database's clock agrees.
int write_store(const std::string& location) {
    Office office{.blocked = "carol"};
    return run_bank(location, office, [&](const Bank& bank) {
        bank.pay("alice", {"bob", 1, "alice-1"});
        bank.pay("alice", {"carol", 2, "alice-2"});
        bank.pay("alice", {"carol", 4, "alice-3"});
        bank.ask("erin", Order{"refund"});
        bank.ask("sleeper", Order{"interest"});
        until([&] { return office.committed == 1 && office.attempts > 4; });
        bank.ask("carol", Order{"passivate"}); // waits for the commit of the last failure
        std::_Exit(0);
    });
}

int read_store(const std::string& location) {
    turn_back_wall_clock();
    Office office;
    return run_bank(location, office, [&](const Bank& bank) {
        until([&] { return office.committed >= 4; });
        check("the waiting sends take effect once, in order",
              bank.books("carol").notes == Words{"alice-2", "alice-3"});
        check("the reminders take effect once",
              bank.books("erin").cents == 105 && bank.books("sleeper").cents == 108);
        check("a retry gets the kept reply", bank.pay("alice", {"bob", 1, "alice-1"}) == 99);
        check("no retry has run again", bank.books("alice").cents == 93 && bank.books("bob").cents == 101);
    });
}

int serve(int argc, char** argv) {
    turn_back_wall_clock();
    Office office{.blocked = "carol"};
    return config::run_service(config::load_or_exit(argc, argv, {.name = "bank"}), [&](Service& service) {
        const Bank bank{service, office};
        bank.accounts.async_ask("carol", Statement{}, 30s, [](const result<Books>& books) {
            if (books) std::cout << R"({"event":"MemberUp"})" << std::endl;
        });
        return service.run();
    });
}

// --- a cluster of two

/// A member with the role "desk", whose path /user/time replies with the milliseconds that an ask has left.
class Seed {
public:
    ~Seed() {
        service_.runtime().stop();
        thread_.join();
    }
    UniqueAddress address() const { return service_.node().unique_address(); }
    config::Config joiner() const { return config_of({"--seed", address().address().host_port()}); }

private:
    static void reply_with_time(const Delivery& ask) {
        Responder responder = ask.responder();
        responder.reply(text(std::to_string(responder.time_left().value_or(0ms).count())));
    }

    Service service_ = Service::start(config_of({"--role", "desk"}), {.handles_signals = false}).value();
    Registration time_ = service_.node().receive("/user/time", reply_with_time).value();
    std::thread thread_{[this] { service_.run(); }};
};

void asks(Service& service, const Address& seed) {
    Node& node = service.node();
    const Node::AskOptions fail_fast{.fail_fast = true};
    const Tell question{.target_path = "/user/time"};
    const Answer answer = node.async_ask(seed, question, 60s, fail_fast, use_future).get().value();
    const std::chrono::milliseconds left{std::stol(std::string{answer.payload.text()})};
    check("an ask carries its deadline to another node", left > 0s && left < 61s);

    const auto say_if_timed = [](const Delivery& ask) { ask.reply(text(ask.time_left() ? "timed" : "not")); };
    const MailboxOptions mailbox{.executor = service.runtime().executor(), .asks_expire = false};
    const Registration saying = node.receive("/user/time", say_if_timed, mailbox).value();
    check("a mailbox in which no ask expires still shows the deadline",
          node.async_ask(node.address(), question, 60s, use_future).get().value().payload.text() == "timed");

    const result<Answer> failed = node.async_ask(seed, {.target_path = "/user/none"}, 60s, use_future).get();
    check("an error code has a name", !failed && to_string(failed.error().code) == "not_found");

    const std::vector<Member> desks = node.snapshot().available_members("desk");
    check("the member with a role is available", desks.size() == 1 && desks[0].address() == seed);
}

void publications(Node& node) {
    std::atomic<int> published{0};
    Topics topics = Topics::start(node).value();
    const auto note_price = [&](const Delivery& price) { published = std::stoi(std::string{price.text()}); };
    const Registration subscribed = topics.subscribe("gold", note_price).value();
    const Topics::WaitOptions options{.skip_unreachable = true};
    topics.async_subscribed("gold", 60s, options, use_future).get().value();
    topics.async_publish("gold", text("42"), options, use_future).get().value();
    until([&] { return published != 0; });
    check("a publication that skips unreachable members arrives", published == 42);
}

/// The node receives the gossip that follows a resolver's verdict against it.
void receive_verdict(Node& node, const UniqueAddress& from) {
    const UniqueAddress self = node.unique_address();
    const Gossip verdict = node.snapshot().state->latest().mark_down(std::vector{self}).increment(self);
    node.apply_gossip(GossipEnvelope{from, self, std::make_shared<const Gossip>(verdict)});
}

/// The first incarnation is downed. The second one uses the API, and leaves.
void two_incarnations(const Seed& seed) {
    std::vector<UniqueAddress> incarnations;
    const auto application = [&](Service& service) {
        Node& node = service.node();
        incarnations.push_back(node.unique_address());
        if (incarnations.size() == 1) {
            node.on_member_up([&] { receive_verdict(node, seed.address()); });
            return service.run();
        }
        check("the restart is counted", service.runtime().metrics().value("node.restarts") == 1);
        return run_with_client(service, [&] {
            asks(service, seed.address().address());
            publications(node);
        });
    };
    check("a leave ends run_service",
          config::run_service(seed.joiner(), application, {.rejoin_delay = 1ms}) == 0);
    check("a downed node returns at its address, as a new incarnation",
          incarnations.size() == 2 && incarnations[0] != incarnations[1] &&
              incarnations[0].address() == incarnations[1].address());
}

/// Call it before any removal, whose margin the takeover would wait for.
void takeover_and_down_command(const Seed& seed) {
    int starts = 0;
    const int code = config::run_service(seed.joiner(), [&](Service& service) {
        if (++starts > 1) return -1;
        Node& node = service.node();
        const OwnershipLease lease{node};
        const Registration taking =
            lease.take_over_from({seed.address()}, 70, [&](OwnershipLease::Epoch epoch) {
                check("a takeover from a member raises the epoch", epoch > 70);
                node.down(node.address());
            });
        return service.run();
    });
    check("a down command ends run_service", code == static_cast<int>(config::ExitCode::Downed));
}

void defaults() {
    const int code = config::run_service(config_of({}), [](Service& service) {
        const DaemonConfig& daemon = service.config().node.daemon;
        check("run_service turns on crash-after and asks-expire",
              daemon.sbr && daemon.sbr->crash_after == 4s && daemon.asks_expire == true);
        return 42;
    });
    check("run_service returns the application's own code", code == 42);
    check("an app version may be SemVer",
          AppVersion::parse("v1.4.0-rc.1").value() < AppVersion::parse("1.4.0").value());
}

void use_api() {
    defaults();
    const Seed seed;
    takeover_and_down_command(seed);
    two_incarnations(seed);
}

} // namespace

int main(int argc, char** argv) {
    const std::string mode = argc > 2 ? argv[1] : "";
    try {
        if (mode == "serve") return serve(argc - 1, argv + 1);
        if (mode == "write") return write_store(argv[2]);
        if (mode == "read") return read_store(argv[2]);
        use_api();
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
