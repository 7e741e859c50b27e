// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lists of numbered items. They are nearly always in a suspended turn.
#include "journal.hpp"
#include <vector>

namespace actor_load {

struct Append {
    static constexpr auto manifest = "append";
    std::uint64_t item = 0;
    void serialize(auto& archive, unsigned) { archive& item; }
};
struct Remember {
    static constexpr auto manifest = "remember";
    std::uint64_t item = 0;
    void serialize(auto& archive, unsigned) { archive& item; }
};
struct Items {
    static constexpr auto manifest = "items";
    using Reply = std::vector<std::uint64_t>;
};

struct Erase {
    static constexpr auto manifest = "erase";
};
/// An Append that leaves no reminder and no record.
struct Add {
    static constexpr auto manifest = "add";
    std::uint64_t item = 0;
};

struct List : muster::Actor<List, Append, Remember, Items, Erase, Add> {
    List(const Journal& to, bool has_store, bool has_reminders = false)
        : journal(to), saves(has_store), reminds(has_reminders) {}

    void on_start(muster::StartReason reason) const { journal.add("start", key(), name_of(reason), id); }
    awaitable<void> on(Append append) {
        journal.add("begin", key(), append.item, id);
        co_await sleep(50ms);
        if (reminds) {
            const std::string name = std::to_string(append.item);
            co_await remind(name, Remember{append.item}, 2s);
        }
        state.push_back(append.item);
        if (saves) co_await save();
        journal.add("end", key(), append.item, id);
    }
    void on(Remember remember) const { journal.add("reminded", key(), remember.item); }
    Items::Reply on(Items) const { return state; }
    awaitable<void> on(Erase) { co_await erase(); }
    awaitable<void> on(Add add) {
        state.push_back(add.item);
        co_await save();
    }

    inline static std::atomic<unsigned> activations{0};
    const unsigned id = ++activations;
    const Journal& journal;
    const bool saves;
    const bool reminds;
    Items::Reply state;
};

/// Sends two tells and an ask at a time. A process's items rise, and exceed those of earlier processes.
template <const std::chrono::milliseconds& timeout>
awaitable<void> append(Client client, muster::ActorsRef<List> lists) {
    static std::atomic<std::uint64_t> count{0};
    const auto next = [&] {
        return Append{client.journal.process() * std::uint64_t{1'000'000'000} + ++count};
    };
    const std::string key = client.key(client.number);
    while (client.goes_on) {
        for (int i = 0; i < 2; ++i) {
            const Append told = next();
            if (client.journal.check(key, lists.tell(key, told))) client.journal.add("told", key, told.item);
        }
        const Append asked = next();
        const auto appended = co_await lists.ask(key, asked, timeout);
        if (client.journal.check(key, appended)) client.journal.add("acknowledged", key, asked.item);
    }
}

} // namespace actor_load
