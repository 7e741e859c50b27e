// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.6.0 stored: shapes of states, archived and erased replies, and the attempts of failed messages.
///
/// The key "swapped" has the first recorded shape, so a row of Books loads only by its tag. The writer ended
/// as in a crash. Two senders' sends to carol have failed, and a further one is parked. A reminder of dave
/// has failed, and holds its successor. The send to "swapped" is postponed, since that key could not start.
#include "support.hpp"
#include <array>
#include <map>
#include <set>
#include <variant>

namespace reader::v0_6 {

inline constexpr std::chrono::seconds writing_time{1'600'000'000};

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

inline Holder sample() {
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
    Notes credits; ///< their notes
    std::optional<Holder> holder;
};
/// Books after a forbidden edit. Each decodes as the other, so only the shapes tell them apart.
struct SwappedBooks {
    long points = 7;
    long cents = 100;
    Notes credits;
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
struct Statement {
    static constexpr auto manifest = "statement";
    using Reply = Books;
};

/// Shared by the entities of a node.
struct Office {
    std::set<std::string, std::less<>> blocked{};    ///< the accounts that fail every credit
    std::map<std::string, std::uint64_t> attempts{}; ///< the last attempt() of each credit, by its note
    int committed = 0;                               ///< credits
};

struct Account : DurableActor<Account, Pay, Credit, Statement> {
    explicit Account(Office& own) : office(own) {}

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

template <class Self>
Actors<Self> start_accounts(Node& node, const std::shared_ptr<EntityStore>& store, Office& office) {
    return Actors<Self>::start(node, {.name = "accounts", .count = 4, .store = store}, std::ref(office))
        .value();
}

template <class Self>
struct Bank {
    explicit Bank(const std::string& location) : host("bank", location) { host.join(); }

    /// The note is the idempotency key.
    result<Receipt> pay(std::string_view from, const Pay& order) {
        return host.ask(accounts, from, order, order.note);
    }
    Books books(std::string_view key) { return host.ask(accounts, key, Statement{}).value(); }

    Office office;
    Host host;
    Actors<Self> accounts = start_accounts<Self>(host.node, host.store, office);
};

inline void read_messages(Bank<Account>& bank) {
    bank.host.until([&] { return bank.office.committed >= 6; }); // 3 sends and 3 reminders, without any ask
    check("failed messages keep their attempts", bank.office.attempts["alice-3"] > 5 &&
                                                     bank.office.attempts["odd-1"] > 5 &&
                                                     bank.office.attempts["welcome-1"] > 2);
    check("a failed reminder is followed by its successor",
          bank.books("dave").credits == Notes{"welcome-1", "welcome-2"});
    check("a periodic reminder takes effect at its first time, and stays",
          bank.books("sleeper").credits == Notes{"interest"} &&
              bank.host.reminders_of("accounts", "sleeper") == 1);

    // Each of these comes after whatever its sender has sent to that key before.
    bank.pay("alice", {"carol", 1, "alice-6"}).value();
    bank.pay(odd_key, {"carol", 1, "odd-2"}).value();
    bank.host.until([&] { return bank.office.committed >= 8; });
    check("failed and parked sends take effect once, in order",
          by_sender(bank.books("carol").credits) == Notes{"alice-3", "alice-4", "alice-6", "odd-1", "odd-2"});
}

inline void read_replies(Bank<Account>& bank) {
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

inline void read_store(const std::string& location) {
    set_wall_clock(writing_time + 15min);
    {
        Bank<Account> bank{location};
        read_messages(bank);
        read_replies(bank);
        check("a state loads by the tag of its shape", bank.books("alice").holder == sample());
        const result<Books> swapped = bank.host.ask(bank.accounts, "swapped", Statement{});
        check("a state of another shape is refused", !swapped && swapped.error() == Errc::malformed);
        bank.host.stop();
    }
    set_wall_clock(writing_time + 30min);
    Bank<SwappedAccount> bank{location};
    bank.host.until([&] { return bank.office.committed >= 1; });
    const Books swapped = bank.books("swapped");
    check("a refused state is whole, and gets its postponed send",
          swapped.cents == 127 && swapped.credits == Notes{"swapped-1", "alice-5"});
    // No turn has written this row since 0.6.0.
    check("a state of another shape goes to the hook", bank.books("bob").cents == -1);
    bank.host.stop();
}

} // namespace reader::v0_6
