// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.4.0 stored: the evolving format, and states and reminders of plain Actors in schema 1.
#include "support.hpp"
#include <array>
#include <boost/serialization/version.hpp>
#include <map>
#include <set>
#include <tuple>
#include <variant>

namespace reader::v0_4 {

enum class Tier : std::uint8_t { Basic, Silver, Gold };
enum class Coin : std::uint8_t { Dime = 10, Nickel = 5 };

/// Version 1 appends `note`.
struct Posting {
    long cents = 0;
    std::string note = "none";
    void serialize(auto& archive, unsigned version) {
        archive& cents;
        if (version >= 1) archive& note;
    }
    bool operator==(const Posting&) const = default;
};

struct Ledger {
    std::vector<Posting> postings;
    std::map<std::string, std::optional<double>> rates{};
    std::variant<std::monostate, std::uint64_t, std::string> owner{};
    std::tuple<bool, Tier, Coin, std::byte> marks{false, Tier::Basic, Coin::Dime, {}};
    void serialize(auto& archive, unsigned /*version*/) { archive& postings& rates& owner& marks; }
    bool operator==(const Ledger&) const = default;
};

/// One byte per notch, so 0 has no bytes.
struct Tally {
    std::size_t notches = 100;
};

} // namespace reader::v0_4

BOOST_CLASS_VERSION(reader::v0_4::Posting, 1)

template <>
struct muster::wire::EnumOrder<reader::v0_4::Coin> {
    static constexpr std::array values{reader::v0_4::Coin::Dime, reader::v0_4::Coin::Nickel};
};

template <>
struct muster::Serializer<reader::v0_4::Tally> {
    static result<void> encode(const reader::v0_4::Tally& value, wire::PayloadSink& sink) {
        std::ranges::fill(sink.append(value.notches), std::byte{'|'});
        return {};
    }
    static result<void> decode(reader::v0_4::Tally& fresh, std::span<const std::byte> bytes) {
        fresh.notches = bytes.size();
        return {};
    }
};

namespace reader::v0_4 {

inline Ledger sample() {
    return {{{-3, std::string{odd_key}}, {1L << 40, std::string(130, 'x')}},
            {{"eur", 1.25}, {"gold", std::nullopt}},
            UINT64_MAX,
            {true, Tier::Gold, Coin::Nickel, std::byte{0xfe}}};
}

struct Put {
    static constexpr auto manifest = "put";
    Ledger ledger;
    void serialize(auto& archive, unsigned /*version*/) { archive& ledger; }
};
struct Get {
    static constexpr auto manifest = "get";
    using Reply = Ledger;
};
struct Ring {
    static constexpr auto manifest = "ring";
    std::string bell;
    void serialize(auto& archive, unsigned /*version*/) { archive& bell; }
};
struct Carve {
    static constexpr auto manifest = "carve";
    using Reply = std::size_t; ///< the notches before
    std::size_t notches = 0;
    void serialize(auto& archive, unsigned /*version*/) { archive& notches; }
};

struct Stick : Actor<Stick, Carve> {
    boost::asio::awaitable<std::size_t> on(Carve carve) {
        const std::size_t before = std::exchange(state.notches, carve.notches);
        co_await save();
        co_return before;
    }
    Tally state;
};

/// What the books have done, as "KEY EVENT".
using Events = std::multiset<std::string>;

struct Book : Actor<Book, Put, Get, Ring> {
    explicit Book(Events& to) : events(to) {}

    void on_start(StartReason reason) {
        if (reason == StartReason::Loaded) events.insert(std::string{key()} + " loaded");
    }
    boost::asio::awaitable<void> on(Put put) {
        state = std::move(put.ledger);
        co_await save();
    }
    Ledger on(Get /*ask*/) const { return state; }
    void on(const Ring& ring) { events.insert(std::string{key()} + ' ' + ring.bell); }

    Events& events;
    Ledger state;
};

struct Shop {
    explicit Shop(const std::string& location) : host("shop", location) { host.join(); }

    Ledger ledger_of(std::string_view key) { return host.ask(books, key, Get{}).value(); }

    Events events;
    Host host;
    Actors<Book> books =
        Actors<Book>::start(host.node, {.name = "books", .store = host.store}, std::ref(events)).value();
    Actors<Book> drafts =
        Actors<Book>::start(host.node, {.name = "drafts", .store = host.store, .save_interval = 1h},
                            std::ref(events))
            .value();
    Actors<Stick> sticks = Actors<Stick>::start(host.node, {.name = "sticks", .store = host.store}).value();
    SingletonActor<Stick> stick =
        SingletonActor<Stick>::start(host.node, {.name = "stick", .store = host.store}).value();
};

inline void read_store(const std::string& location) {
    const Ledger changed{.postings = {{1}}};
    {
        Shop shop{location};
        Host& host = shop.host;
        const Events& events = shop.events;
        const auto has = [&](std::string_view key) { return shop.ledger_of(key) == sample(); };
        host.until([&] { return events.contains("sleeper once") && events.count("sleeper often") > 2; });
        check("saved reminders start their entity, unless cancelled", !events.contains("sleeper never"));
        check("saved states load",
              has("alice") && has("") && has(odd_key) && events.count("alice loaded") == 1);
        check("tombstones have no state", !has("erased") && !has("unsaved"));
        check("a state of save_interval loads", host.ask(shop.drafts, "unsaved", Get{}).value() == sample());
        check("a state without bytes loads", host.ask(shop.sticks, "bare", Carve{1}).value() == 0);
        check("a singleton's state loads", host.ask(shop.stick, Carve{8}) == 7);
        for (const auto* key : {"alice", "erased"}) host.ask(shop.books, key, Put{changed}).value();
        host.stop();
    }
    Shop shop{location};
    check("saved rows take new writes",
          shop.ledger_of("alice") == changed && shop.ledger_of("erased") == changed);
}

} // namespace reader::v0_4
