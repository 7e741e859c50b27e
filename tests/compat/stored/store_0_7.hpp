// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.7.0 stored: the shapes of sends, reminders and kept replies.
/// The writer ended as in a crash. The sends to carol and dave have failed, and a further one to carol has
/// never run.
#include "support.hpp"
#include <map>
#include <muster/sharding/entity_shapes.hpp>
#include <set>

namespace reader::v0_7 {

inline constexpr std::chrono::seconds writing_time{1'798'617'600};

struct Books {
    long cents = 100;
    Notes notes;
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
/// Only shapes.json has it.
struct Order {
    static constexpr auto manifest = "order";
    using Reply = std::string;
    std::string what;
};

/// Shared by the entities of a node.
struct Office {
    std::set<std::string, std::less<>> blocked{}; ///< the accounts that fail every credit and fee
    int committed = 0;                            ///< bookings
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
    std::string on(const Order& order) const { return order.what; }
    Books on(Statement /*ask*/) const { return state; }

    result<void> book(long cents, const std::string& note) {
        if (office.blocked.contains(this->key())) return application_error(423, "the account is blocked");
        state.cents += cents;
        state.notes.push_back(note);
        this->entity_context().after_commit([&count = office.committed] { ++count; });
        return {};
    }

    Office& office;
    Books state;
};

template <class Version>
Actors<Account<Version>> start_accounts(Node& node, const std::shared_ptr<EntityStore>& store,
                                        Office& office) {
    return Actors<Account<Version>>::start(
               node, {.name = "accounts", .count = 4, .store = store, .replies_kept_for = 24h},
               std::ref(office))
        .value();
}

template <class Version>
struct Bank {
    explicit Bank(const std::string& location) : host("bank", location) {}

    /// The note is the idempotency key.
    auto pay(std::string_view from, const Pay<Version>& order) {
        return host.ask(accounts, from, order, order.note);
    }
    Books books(std::string_view key) { return host.ask(accounts, key, Statement{}).value(); }
    /// The bytes of the key's first reminder or send, which change with each failed attempt.
    std::string first_row_of(const std::string& key) {
        const WaitingRowQuery query{.reminders = {.due_by = WallTime{2'000'000'000'000}, .rows_max = 1},
                                    .senders = {.senders_max = 1}};
        const auto read = [&](auto done) {
            host.store->read_waiting_rows(host.claim_of("accounts", key), query, std::move(done));
        };
        const WaitingRowPage page = host.await<WaitingRowPage>(read).value();
        return page.rows.empty() ? "" : page.rows.front().message;
    }

    Office office;
    Host host;
    Actors<Account<Version>> accounts = start_accounts<Version>(host.node, host.store, office);
};

template <class T>
bool is_mismatch(const result<T>& outcome) {
    return !outcome && outcome.error() == Errc::mismatch;
}

inline void read_with_swapped_fields(const std::string& location) {
    Bank<Swapped> bank{location};
    const std::string send = bank.first_row_of("dave");
    const std::string reminder = bank.first_row_of("erin");
    bank.host.join();
    bank.host.until([&] { return bank.office.committed >= 3; });
    check("sends that fit take effect once, in order",
          bank.books("carol").notes == Notes{"alice-2", "alice-3"});
    check("a periodic reminder that fits takes effect, and stays",
          bank.books("sleeper").cents == 108 && bank.host.reminders_of("accounts", "sleeper") == 1);

    bank.host.until(
        [&] { return bank.first_row_of("dave") != send && bank.first_row_of("erin") != reminder; });
    check("a send of another shape is not run", bank.books("dave").notes.empty());
    check("a reminder of another shape is not run", bank.books("erin").notes.empty());
    check("an archived reply of another shape fails the retry",
          is_mismatch(bank.pay("alice", {"bob", 1, "alice-1"})));
    check("a recent reply of another shape fails the retry",
          is_mismatch(bank.pay("alice", {"carol", 2, "alice-2"})));
    bank.host.stop();
}

inline void read_store(const std::string& location) {
    set_wall_clock(writing_time + 15min);
    read_with_swapped_fields(location);

    set_wall_clock(writing_time + 30min);
    Bank<Original> bank{location};
    check(
        "the program fits the stored states",
        check_entity_shapes<Account<Original>>(*bank.host.store, bank.host.scope_of("accounts")).has_value());
    bank.host.join();
    bank.host.until([&] { return bank.office.committed >= 2; });
    check("the refused send and reminder are whole",
          bank.books("dave").cents == 97 && bank.books("erin").cents == 95);
    check("a retry gets the archived reply", bank.pay("alice", {"bob", 1, "alice-1"}).value().left == 99);
    check("a retry gets the recent reply", bank.pay("alice", {"carol", 2, "alice-2"}).value().left == 97);
    check("no retry has run again", bank.books("alice").cents == 93 && bank.books("bob").cents == 101);
    bank.host.stop();
}

} // namespace reader::v0_7
