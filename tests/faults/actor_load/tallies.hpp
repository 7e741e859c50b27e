// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Durable entities that get only tells, and list their numbers.
#include "journal.hpp"
#include <boost/asio/steady_timer.hpp>
#include <vector>

namespace actor_load::tallies {

struct Entry {
    static constexpr auto manifest = "entry";
    long number = 0;
};
struct Entries {
    static constexpr auto manifest = "entries";
    using Reply = std::vector<long>;
};

struct Tally : muster::DurableActor<Tally, Entry, Entries> {
    explicit Tally(const Journal& journal) : journal_(journal) {}

    void on_start(muster::StartReason reason) const { journal_.add("start", key(), name_of(reason)); }
    void on(Entry entry) {
        state.push_back(entry.number);
        journal_.add("ran", key(), entry.number);
        entity_context().after_commit([&journal = journal_, name = std::string{key()}, entry] {
            journal.add("committed", name, entry.number);
        });
    }
    Entries::Reply on(Entries /*message*/) const { return state; }

    std::vector<long> state;

private:
    const Journal& journal_;
};

inline awaitable<void> tell(Client client, muster::ActorsRef<Tally> tallies) {
    const auto executor = co_await boost::asio::this_coro::executor;
    boost::asio::steady_timer pause{executor};
    const std::string key = client.key(client.number);
    for (long number = 0; client.goes_on; ++number) {
        if (tallies.tell(key, Entry{number})) client.journal.add("told", key, number);
        pause.expires_after(50ms);
        co_await pause.async_wait(boost::asio::use_awaitable);
    }
}

} // namespace actor_load::tallies
