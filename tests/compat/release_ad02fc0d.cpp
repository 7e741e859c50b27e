// SPDX-License-Identifier: Apache-2.0
// A program written against release 0.9.0. Frozen: if it fails, fix the library.
//
//     release_ad02fc0d                   uses the API
//     release_ad02fc0d write LOCATION    fills a store; 0.9.0 wrote the saved ones this way
//     release_ad02fc0d read LOCATION     checks such a store
//     release_ad02fc0d serve FLAG..      runs on such a store, in which carol still fails
#include "check.hpp"
#include <atomic>
#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <ctime>
#include <future>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
#include <muster/node/discovery.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sim/world/scenario.hpp>
#include <muster/store/open.hpp>
#include <muster/tls/renewal.hpp>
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
    constexpr std::time_t reading_time = 1'798'777'200;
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

// --- the bootstrap

/// Lists the caller and, while `lists_absent` is set, a node that does not run.
struct Inventory final : Discovery {
    static Address absent_beside(const Address& self) {
        Address absent = self;
        absent.port = 1;
        return absent;
    }

    std::string name() const override { return "inventory"; }
    DiscoveryCoverage node_coverage() const noexcept override {
        return DiscoveryCoverage::CompleteAndCurrent;
    }
    net::Task<Nodes> lookup(net::Runtime& /*runtime*/, Address self, Instant /*deadline*/) override {
        std::vector<DiscoveredNode> nodes{{*self.host, *self.port}};
        if (lists_absent) nodes.push_back({*self.host, *absent_beside(self).port});
        co_return nodes;
    }

    std::atomic<bool> lists_absent{true};
};

/// A node with bootstrap-expect=all that waits for the absent one, on a thread of its own.
class WaitingNode {
public:
    explicit WaitingNode(std::shared_ptr<Inventory> inventory)
        : service_(Service::start(config_with(std::move(inventory)), {.handles_signals = false}).value()) {}
    ~WaitingNode() {
        service_.stop();
        thread_.join();
    }

    Node& node() { return service_.node(); }
    JoinWait wait_for_nodes() {
        JoinWait wait;
        until([&] {
            wait = node().join_wait().value_or(JoinWait{});
            return wait.cause == JoinWaitCause::Nodes && !wait.nodes.empty() && wait.nodes[0].is_silent;
        });
        return wait;
    }
    result<ForcedBootstrap> force(std::vector<Address> confirmed_off) {
        std::promise<result<ForcedBootstrap>> promise;
        auto outcome = promise.get_future();
        node().force_bootstrap(std::move(confirmed_off),
                               [promise = std::move(promise)](result<ForcedBootstrap> forced) mutable {
                                   promise.set_value(std::move(forced));
                               });
        return outcome.get();
    }

private:
    static config::Config config_with(std::shared_ptr<Inventory> inventory) {
        config::Config config = config_of({});
        config.node.daemon.discovery = std::move(inventory);
        config.node.daemon.cluster.bootstrap_expect_all = true;
        return config;
    }

    Service service_;
    std::thread thread_{[this] { service_.run(); }};
};

void bootstrap_of_all_listed_nodes() {
    const auto inventory = std::make_shared<Inventory>();
    WaitingNode waiting{inventory};
    Node& node = waiting.node();
    const JoinWait wait = waiting.wait_for_nodes();
    check("a waiting node says whom it waits for, and what helps",
          wait.nodes.size() == 1 && wait.nodes[0].node == Inventory::absent_beside(node.address()) &&
              !wait.reason.empty() && !wait.advice.empty() && wait.can_force_bootstrap);
    check("the cause of a wait has a name", to_string(wait.cause) == "nodes");

    inventory->lists_absent = false;
    until([&] { return !node.join_wait(); });
    check("a cluster forms once the silent node is no longer listed",
          node.async_up(use_future).get().has_value());
}

void forced_bootstrap() {
    WaitingNode waiting{std::make_shared<Inventory>()};
    const Address absent = waiting.wait_for_nodes().nodes[0].node;
    const auto fails_with = [&](const Address& off, Errc code) {
        const result<ForcedBootstrap> outcome = waiting.force({off});
        return !outcome && outcome.error() == code;
    };
    check("a node cannot be told that it is off",
          fails_with(waiting.node().address(), Errc::invalid_argument));

    const ForcedBootstrap unconfirmed = waiting.force({}).value();
    check("a forced bootstrap names the silent nodes",
          !unconfirmed.is_formed && unconfirmed.silent.size() == 1 && unconfirmed.silent[0].node == absent);
    check("it forms a cluster once they are confirmed as off", waiting.force({absent}).value().is_formed);
    check("a member refuses it", fails_with(absent, Errc::illegal_transition));
}

// --- credentials

/// A node with the saved secrets joins a seed that has had the first of them in hexadecimal, and has
/// just replaced it.
void secrets_in_base64_and_their_replacement() {
    std::string hexadecimal = "test-2 ";
    for (int i = 0; i < 16; ++i) hexadecimal += "fbff";
    const auto in_use = tls::Credentials::of_secrets(hexadecimal).value();
    const auto next = tls::Credentials::of_secrets("test-3 " + std::string(64, '3')).value();

    config::Config config = config_of({});
    config.node.transport.tls.mode = Tls::Require;
    config.node.transport.tls.credentials = in_use;
    config.node.transport.tls.reload_grace = 1h;
    Service seed = Service::start(std::move(config), {.handles_signals = false}).value();
    run_with_client(seed, [&] {
        check("a secret is replaced", tls::renew(in_use, next, seed.runtime().wall_now()).value());
        const Words flags{"--seed", seed.node().address().host_port(), "--tls-secret", "secrets.txt"};
        Service joiner = Service::start(config_of(flags), {.handles_signals = false}).value();
        run_with_client(joiner, [&] {
            check("the previous secret, in base64, admits a node during the grace",
                  joiner.node().snapshot().members().size() == 2);
        });
    });
}

// --- the service, its settings and scenarios

void work_after_the_end() {
    const int code = config::run_service(config_of({}), [](Service& service) {
        service.node().on_member_up([&] { service.stop(); });
        const int stopped = service.run();
        std::packaged_task<void()> work{[] {}};
        const std::future<void> ended = work.get_future();
        std::thread{[&] {
            boost::asio::post(service.runtime().executor(), [work = std::move(work)]() mutable { work(); });
        }}.join();
        check("work that is posted after run() leaves no thread waiting",
              ended.wait_for(60s) == std::future_status::ready);
        return stopped;
    });
    check("a stop ends run_service", code == 0);
}

void seed_without_a_port() {
    const config::Config config = config_of({"--listen", "127.0.0.1:2552", "--seed", "127.0.0.2"});
    check("a seed without a port takes the node's own",
          config.node.daemon.cluster.seed_nodes.at(0).host_port() == "127.0.0.2:2552");
}

void saved_scenario() {
    const sim::Scenario saved = sim::Scenario::from_json(read_file("scenario.json")).value();
    check("the saved scenario has pods that rejoin",
          saved.pods && saved.rejoin && saved.singleton && saved.bootstrap_expect_all);
    check("the saved scenario has its faults",
          saved.faults.at(0).kind == sim::Fault::Kind::NoDescriptors && saved.faults.at(1).joins_directly);
}

void use_api() {
    bootstrap_of_all_listed_nodes();
    forced_bootstrap();
    secrets_in_base64_and_their_replacement();
    work_after_the_end();
    seed_without_a_port();
    saved_scenario();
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
