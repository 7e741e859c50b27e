// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.5.0 stored: plain structs, and the sends, reminders and kept replies of DurableActors.
/// The writer ended as in a crash. The sends to the vault were never tried, and the first to carol has
/// failed.
#include "support.hpp"
#include <boost/asio/co_spawn.hpp>
#include <map>
#include <variant>

namespace reader::v0_5 {

enum Channel { Post, Phone };
enum class Rights : std::uint8_t { Read = 1, Write = 4 };
enum class Rating : int { Poor = -3, Good = 700 };

struct Residence {
    std::string city;
    std::optional<int> floor;
    bool operator==(const Residence&) const = default;
};

/// A plain struct with each kind of field.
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

inline Customer sample() {
    return {.name = std::string{odd_key},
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
    Notes credits; ///< their notes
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
struct Statement {
    static constexpr auto manifest = "statement";
    using Reply = Books;
};

inline void book(Books& books, const Credit& credit) {
    books.cents += credit.cents;
    books.credits.push_back(credit.note);
}

struct Vault : DurableActor<Vault, Credit, Statement> {
    explicit Vault(int& credits) : committed(credits) {}

    void on(const Credit& credit) {
        book(state, credit);
        entity_context().after_commit([&count = committed] { ++count; });
    }
    Books on(Statement /*ask*/) const { return state; }

    int& committed;
    Books state;
};

struct Account : DurableActor<Account, Pay, Credit, Statement> {
    explicit Account(int& credits) : committed(credits) {}

    Receipt on(const Pay& pay) {
        state.cents -= pay.cents;
        if (pay.to.empty())
            send<Vault>("", Credit{pay.cents, pay.note});
        else
            send(pay.to, Credit{pay.cents, pay.note});
        return {state.cents, pay.note};
    }
    void on(const Credit& credit) {
        book(state, credit);
        entity_context().after_commit([&count = committed] { ++count; });
    }
    Books on(Statement /*ask*/) const { return state; }

    int& committed;
    Books state;
};

struct Bank {
    explicit Bank(const std::string& location) : host("bank", location) { host.join(); }

    /// The note is the idempotency key.
    Receipt pay(std::string_view from, const Pay& order) {
        return host.ask(accounts, from, order, order.note).value();
    }
    Books books(std::string_view key) { return host.ask(accounts, key, Statement{}).value(); }
    Notes keys() {
        const auto list = [&](auto done) {
            boost::asio::co_spawn(host.context, accounts.list_stored_keys(""),
                                  [done](const std::exception_ptr& /*none*/, result<StoredKeyPage> page) {
                                      done(std::move(page));
                                  });
        };
        const StoredKeyPage page = host.await<StoredKeyPage>(list).value();
        Notes found;
        for (const StoredKeyPage::Entry& entry : page.keys) found.push_back(entry.key);
        return found;
    }
    bool keeps_replies() {
        const long before = books("alice").cents;
        return pay("alice", {"bob", 1, "alice-1"}) == Receipt{99, "alice-1"} &&
               pay("alice", {"carol", 2, "alice-2"}) == Receipt{97, "alice-2"} &&
               pay(odd_key, {"carol", 32, "odd-1"}) == Receipt{68, "odd-1"} &&
               books("alice").cents == before && books(odd_key).cents == 68;
    }

    int committed = 0; ///< credits
    Host host;
    SingletonActor<Vault> vault =
        SingletonActor<Vault>::start(host.node, {.name = "vault", .store = host.store}, std::ref(committed))
            .value();
    Actors<Account> accounts =
        Actors<Account>::start(host.node, {.name = "accounts", .store = host.store}, std::ref(committed))
            .value();
};

inline void read_store(const std::string& location) {
    set_wall_clock(1'600'000'000s + 10min);
    {
        Bank bank{location};
        bank.host.until([&] { return bank.committed >= 8; }); // 5 sends and 3 reminders, without any ask
        check("sends that had failed take effect in order",
              by_sender(bank.books("carol").credits) == Notes{"alice-2", "alice-3", "odd-1"});
        check("sends that were never tried take effect in order",
              bank.host.ask(bank.vault, Statement{}).credits == Notes{"alice-4", "alice-5"});
        check("the reminders that are due take effect", bank.books("sleeper").cents == 111);
        check("plain structs load", bank.books("alice").owner == sample() &&
                                        bank.books("alice").cents == 69 &&
                                        bank.books(odd_key).owner == sample());
        check("erased and released keys have no state",
              !bank.books("erased").owner && bank.books("visitor").cents == 100);
        check("saved keys are listed",
              bank.keys() == Notes{std::string{odd_key}, "alice", "bob", "carol", "sleeper"});
        check("a retry gets the kept reply", bank.keeps_replies());
        bank.host.stop();
    }
    Bank bank{location};
    check("a retry gets the kept reply after a further restart", bank.keeps_replies());
    // Each of these comes after whatever its sender has sent to that key before.
    for (const auto* to : {"bob", "carol", ""}) bank.pay("alice", {to, 1, "alice-to-" + std::string{to}});
    bank.pay(odd_key, {"carol", 1, "odd-2"});
    bank.host.until([&] { return bank.committed >= 4; });
    check("every send has taken effect exactly once",
          bank.books("bob").credits == Notes{"alice-1", "alice-to-bob"} &&
              by_sender(bank.books("carol").credits) ==
                  Notes{"alice-2", "alice-3", "alice-to-carol", "odd-1", "odd-2"} &&
              bank.host.ask(bank.vault, Statement{}).credits == Notes{"alice-4", "alice-5", "alice-to-"});
    check("no reminder has taken effect twice", bank.books("sleeper").cents == 111);
    bank.host.stop();
}

} // namespace reader::v0_5
