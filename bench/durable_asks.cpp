// SPDX-License-Identifier: Apache-2.0
// Asks that change a stored entity, beside plain SQL, on the PostgreSQL in MUSTER_ENTITY_STORE. Prints one
// JSON line with each case's rate in each round.
//
//     durable_asks keys=10000 rounds=3 warmup_ms=100 window_ms=300
#include <fmt/ranges.h>
#include <muster/store/open.hpp>

#include "plain_sql.hpp"
#include "running_node.hpp"
#include "steps.hpp"

namespace {

using namespace muster::bench;
using Number = std::uint64_t;

constexpr std::string_view program = "durable_asks";
constexpr Number spread_clients = 1000, hot_clients = 250;
constexpr int plain_connections = 8;

Countdown countdown;

struct Deposit {
    static constexpr auto manifest = "deposit";
    using Reply = long;
};

struct Credit {
    static constexpr auto manifest = "credit";
};
struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = long;
    Number to = 0;
    void serialize(auto& archive, unsigned) { archive& to; }
};

struct Account : muster::DurableActor<Account, Deposit, Pay, Credit> {
    long state = 0;

    long on(Deposit) { return ++state; }
    long on(Pay pay) {
        send<Account>(NumberKey{pay.to}, Credit{});
        return --state;
    }
    void on(Credit) {
        ++state;
        entity_context().after_commit([] { countdown.finish_one(); });
    }
};

/// Sends `left` asks, one after the other. `ask(random, done)` sends one.
template <class Ask>
void run_client(const Ask& ask, Number left, Number& random) {
    if (left == 0) return countdown.finish_one();
    ask(random, [&ask, left, &random](const muster::result<long>& reply) {
        if (!reply) fail(program, reply.error().message());
        run_client(ask, left - 1, random);
    });
}

template <class Ask>
void run_clients(Number clients, Number asks_each, const Ask& ask) {
    std::vector<Number> randoms(clients);
    countdown.run(clients, [&](Number client) {
        randoms[client] = asks_each * clients + client;
        run_client(ask, asks_each, randoms[client]);
    });
}

template <class Self>
auto deposits(const muster::Actors<Self>& actors, Number keys) {
    return [&actors, keys](Number& random, auto done) {
        actors.async_ask(NumberKey{draw_below(keys, random)}, Deposit{}, patience, done);
    };
}

auto payments(const muster::Actors<Account>& accounts, Number keys) {
    return [&accounts, keys](Number& random, auto done) {
        const Number from = draw_below(keys, random), to = (from + 1 + draw_below(keys - 1, random)) % keys;
        countdown.add(1); // the step also waits for the credit
        accounts.async_ask(NumberKey{from}, Pay{to}, patience, done);
    };
}

/// What an application without entities would run for each case.
class PlainBank {
public:
    PlainBank(const char* url, Number keys, std::chrono::milliseconds window)
        : keys_(static_cast<long>(keys)), window_(window) {
        PlainConnection{program, url}.execute(
            fmt::format("CREATE TABLE plain (key bigint PRIMARY KEY, cents bigint) WITH (fillfactor = 70);"
                        "INSERT INTO plain SELECT n, 0 FROM generate_series(0, {} * 2) n",
                        keys + plain_connections));
        for (int i = 0; i < plain_connections; ++i) {
            PlainConnection& connection = connections_.emplace_back(program, url);
            connection.prepare("update", "UPDATE plain SET cents = cents + 1 WHERE key = $1");
            connection.prepare("payment",
                               "UPDATE plain SET cents = cents + CASE key WHEN $1 THEN -1 ELSE 1 END "
                               "WHERE key IN ($1, $2)");
        }
    }

    double updates(std::size_t connections) {
        return plain_rate(
            std::span{connections_}.first(connections), keys_, window_,
            [](PlainConnection& connection, long key) { connection.run("update", std::to_string(key)); });
    }
    double hot_updates() {
        return plain_rate(connections_, keys_, window_, [](PlainConnection& connection, long) {
            connection.run("update", std::string{"0"});
        });
    }
    double payments() {
        return plain_rate(connections_, keys_, window_, [this](PlainConnection& connection, long key) {
            connection.run("payment", std::to_string(key), std::to_string(key + keys_ + plain_connections));
        });
    }

private:
    long keys_;
    std::chrono::milliseconds window_;
    std::vector<PlainConnection> connections_;
};

/// Gives every key an entity and a row.
template <class Self>
void open_accounts(const muster::Actors<Self>& actors, Number keys) {
    std::atomic<Number> next{0};
    run_clients(spread_clients, (keys + spread_clients - 1) / spread_clients, [&](Number&, auto done) {
        actors.async_ask(NumberKey{next++ % keys}, Deposit{}, patience, done);
    });
}

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const BoundedNumber number{program, options};
    const Number keys = number("keys", 10'000, 2, 1'000'000), rounds = number("rounds", 3, 1, 1000);
    const char* const url = std::getenv("MUSTER_ENTITY_STORE");
    if (url == nullptr || *url == '\0')
        fail(program, "set MUSTER_ENTITY_STORE to the URL of an empty database");
    const auto store = muster::open_entity_store(url).value();
    RunningNode running{1};
    const auto accounts =
        muster::Actors<Account>::start(running.node, {.name = "accounts", .store = store}).value();
    open_accounts(accounts, keys);

    PlainBank plain{url, keys, std::chrono::milliseconds{options.number("window_ms", 300)}};

    std::map<std::string, std::vector<double>> rates;
    const auto run = [&](const char* name, Number clients, const auto& ask) {
        const double each = rate_of(options, [&](Number asks) { run_clients(clients, asks, ask); });
        rates[name].push_back(each * static_cast<double>(clients));
    };
    for (Number round = 0; round < rounds; ++round) {
        run("durable-hot", hot_clients, deposits(accounts, 1));
        run("durable", spread_clients, deposits(accounts, keys));
        rates["plain"].push_back(plain.updates(plain_connections));
        rates["plain-hot"].push_back(plain.hot_updates());
        run("payment", spread_clients, payments(accounts, keys));
        rates["plain-payment"].push_back(plain.payments());
        run("single", 1, deposits(accounts, keys));
        rates["plain-single"].push_back(plain.updates(1));
    }
    fmt::print("{{\"keys\":{}", keys);
    for (const auto& [name, values] : rates) fmt::print(",\"{}\":[{:.1f}]", name, fmt::join(values, ","));
    fmt::print("}}\n");
    std::fflush(stdout);
    _exit(0); // nothing needs a graceful leave
}
