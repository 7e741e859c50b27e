// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An account of the simulated bank. It records every payment, so that an audit finds a lost or repeated one.
#include <map>
#include <muster/sharding/actors.hpp>
#include <stdexcept>
#include <vector>

namespace muster::sim::bank {

struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = bool;
    std::uint32_t id = 0;
    std::uint32_t to = 0;
    std::int64_t cents = 0;
};
struct Credit {
    static constexpr auto manifest = "credit";
    std::uint32_t id = 0;
    std::uint32_t from = 0;
    std::int64_t cents = 0;
};
/// Its turn is a coroutine, which a Wake cannot carry.
struct AwaitedCredit {
    static constexpr auto manifest = "awaited credit";
    Credit credit;
};
struct Books {
    std::int64_t cents = 0;
    // The payments to and from each account, in their order.
    std::map<std::uint32_t, std::vector<std::uint32_t>> paid;
    std::map<std::uint32_t, std::vector<std::uint32_t>> received;
};
struct Audit {
    static constexpr auto manifest = "audit";
    using Reply = Books;
};

struct Account : DurableActor<Account, Pay, Credit, AwaitedCredit, Audit> {
    explicit Account(const bool* flag) : credits_fail(flag) {}
    bool on(Pay pay) {
        state.cents -= pay.cents;
        state.paid[pay.to].push_back(pay.id);
        const auto self = static_cast<std::uint32_t>(std::stoul(std::string{key()}));
        const Credit credit{pay.id, self, pay.cents};
        if (pay.id % 25 == 0)
            send(std::to_string(pay.to), AwaitedCredit{credit});
        else
            send(std::to_string(pay.to), credit);
        return true;
    }
    void on(Credit credit) {
        if (*credits_fail && credit.id % 40 == 0 && entity_context().attempt() == 1)
            throw std::runtime_error{"not yet"};
        state.cents += credit.cents;
        state.received[credit.from].push_back(credit.id);
    }
    boost::asio::awaitable<void> on(AwaitedCredit awaited) {
        co_await sleep(std::chrono::milliseconds{5});
        on(awaited.credit);
    }
    Books on(Audit /*message*/) const { return state; }

    Books state;
    const bool* credits_fail;
};

} // namespace muster::sim::bank
