// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lender: keeps the keys whose shard has moved on during a turn, and returns each when its entity has
/// stopped (internals/actors.md, Loans).
#include "entities/runtime/cell/cell.hpp"
#include <deque>
#include <map>

namespace muster::sharding {

class Lender {
public:
    explicit Lender(CellHost& host) noexcept : host_(host) {}

    /// `cell` is a Cell.
    LoanId lend(Shard shard, std::unique_ptr<Entity> cell);
    RelayReply on_relay(Relay relay);
    /// Destroys the cell, which has no entity any more.
    void give_back(Cell& cell);
    /// The turns never resume, and nothing is returned.
    void drop_all(const Error& why);

private:
    struct Loan {
        RunningLoan name;
        std::unique_ptr<Entity> cell; ///< null once it is in `parcel`
        RelayMark taken{};
        std::string parcel{};
        std::size_t received = 0; ///< by the owner
        unsigned timeouts = 0;
        bool is_unsaved = false; ///< as the Inheritance in `parcel`
        // Of the letters in `parcel`.
        bool has_tells = false;
        std::size_t unsettled_tells = 0;
    };
    /// The Returns to one shard, so that a shard without an owner holds up no other.
    struct PendingReturns {
        PendingReturns(Lender& lender, Shard shard)
            : retry([&lender, shard] { lender.send_returns(shard); }) {}
        std::deque<std::uint64_t> waiting;
        std::size_t under_way = 0;
        Alarm retry;
    };

    void send_returns(Shard shard);
    void on_return_reply(Shard shard, std::uint64_t number, const result<Answer>& answer);

    CellHost& host_;
    std::map<std::uint64_t, Loan> loans_;
    std::map<Shard, PendingReturns> returns_;
};

} // namespace muster::sharding
