// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The accounts that 0.8.0, 0.9.0, 0.14.0 and 0.15.0 stored.
#include "support.hpp"

namespace reader::v0_8 {

struct Books {
    long cents = 100;
    Notes notes;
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

/// Shared by the entities of a node, which may run on workers.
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

inline Actors<Account> start_accounts(Node& node, const std::shared_ptr<EntityStore>& store, Office& office) {
    return Actors<Account>::start(node,
                                  {.name = "accounts", .count = 4, .store = store, .replies_kept_for = 24h},
                                  std::ref(office))
        .value();
}

struct Bank {
    explicit Bank(const std::string& location) : host("bank", location) { host.join(); }

    /// The note is the idempotency key.
    long pay(std::string_view from, const Pay& order) {
        return host.ask(accounts, from, order, order.note).value();
    }
    Books books(std::string_view key) { return host.ask(accounts, key, Statement{}).value(); }

    Office office;
    Host host;
    Actors<Account> accounts = start_accounts(host.node, host.store, office);
};

/// Leaves a send to carol that has failed, and a further one that has never run.
inline void write_accounts(Bank& bank) {
    Host& host = bank.host;
    bank.office.blocked = "carol";
    bank.pay("alice", {"bob", 1, "alice-1"});
    bank.pay("alice", {"carol", 2, "alice-2"});
    bank.pay("alice", {"carol", 4, "alice-3"});
    host.ask(bank.accounts, "erin", Order{"refund"}).value();
    host.ask(bank.accounts, "sleeper", Order{"interest"}).value();
    host.until([&] { return bank.office.committed == 1 && bank.office.attempts > 4; });
    host.ask(bank.accounts, "carol", Order{"passivate"}).value(); // waits for the commit of the last failure
}

inline void read_accounts(Bank& bank) {
    bank.host.until([&] { return bank.office.committed >= 4; });
    check("the waiting sends take effect once, in order",
          bank.books("carol").notes == Notes{"alice-2", "alice-3"});
    check("the reminders take effect once",
          bank.books("erin").cents == 105 && bank.books("sleeper").cents == 108);
    check("a retry gets the kept reply", bank.pay("alice", {"bob", 1, "alice-1"}) == 99);
    check("no retry has run again", bank.books("alice").cents == 93 && bank.books("bob").cents == 101);
}

/// About an hour after each of the two releases wrote its store.
inline constexpr std::chrono::seconds reading_time_of_0_8{1'798'709'400};
inline constexpr std::chrono::seconds reading_time_of_0_9{1'798'777'200};

inline void read_store(const std::string& location, std::chrono::seconds reading_time) {
    set_wall_clock(reading_time);
    Bank bank{location};
    read_accounts(bank);
    bank.host.stop();
}

} // namespace reader::v0_8
