// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The bank's messages and entities. They know neither HTTP nor a database, so the simulator can run them.
#include <functional>
#include <muster/sharding/actors.hpp>
#include <string>

namespace bank {

struct GetBalance {
    static constexpr auto manifest = "get-balance";
    using Reply = long;
};
struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = long; // the new balance
    std::string to;
    long cents = 0;
};
struct Withdraw {
    static constexpr auto manifest = "withdraw";
    using Reply = long; // the new balance
    long cents = 0;
    /// The key of the Payout, and its id at the provider. The caller draws it at random, because a counter in
    /// the account's state would repeat after the restore of a backup.
    std::string payout_id;
};
struct Credit {
    static constexpr auto manifest = "credit";
    std::string from;
    long cents = 0;
};
struct Refund {
    static constexpr auto manifest = "refund";
    long cents = 0;
};
struct Transfer {
    static constexpr auto manifest = "transfer";
    std::string account;
    long cents = 0;
};

struct Payout;

/// Its key is the account's name. The codes of its errors are HTTP statuses, which the front passes on.
struct Account : muster::DurableActor<Account, GetBalance, Pay, Withdraw, Credit, Refund> {
    static constexpr long cents_max = 1000;

    struct State {
        long cents = 100;
    } state;

    long on(GetBalance /*message*/) const { return state.cents; }

    muster::result<long> on(const Pay& pay) {
        if (!covers(pay.cents)) return muster::application_error(402, "cannot pay that");
        state.cents -= pay.cents;
        send<Account>(pay.to, Credit{std::string{key()}, pay.cents});
        return state.cents;
    }

    muster::result<long> on(const Withdraw& withdraw);

    void on(const Credit& credit) {
        if (state.cents + credit.cents > cents_max)
            send<Account>(credit.from, Refund{credit.cents});
        else
            state.cents += credit.cents;
    }

    void on(const Refund& refund) { state.cents += refund.cents; }

private:
    bool covers(long cents) const { return cents > 0 && cents <= state.cents; }
};

enum class Verdict { Paid, Declined };

/// Asks the payment provider to pay out. Throws if the outcome is unknown. Calls with one `id` pay only once.
using CallProvider = std::function<boost::asio::awaitable<Verdict>(std::string id, Transfer transfer)>;

/// One withdrawal. It has a key of its own, so a slow provider holds up neither the account nor other
/// payouts.
struct Payout : muster::DurableActor<Payout, Transfer> {
    explicit Payout(CallProvider call_provider) : call_provider_(std::move(call_provider)) {}

    struct State {
        bool is_paid = false;
    } state;

    /// If the call throws, the turn fails, and muster delivers the Transfer again after a growing pause. It
    /// also does so after a crash, when the provider may have paid already: the key lets it notice that.
    boost::asio::awaitable<void> on(Transfer transfer) {
        auto call = call_provider_(std::string{key()}, transfer);
        const Verdict verdict = co_await std::move(call);
        state.is_paid = verdict == Verdict::Paid;
        if (!state.is_paid) {
            send<Account>(transfer.account, Refund{transfer.cents});
            entity_context().log(muster::LogLevel::Warning, "bank.payout.declined");
        }
    }

private:
    CallProvider call_provider_;
};

inline muster::result<long> Account::on(const Withdraw& withdraw) {
    if (!covers(withdraw.cents)) return muster::application_error(402, "cannot withdraw that");
    state.cents -= withdraw.cents;
    send<Payout>(withdraw.payout_id, Transfer{std::string{key()}, withdraw.cents});
    return state.cents;
}

} // namespace bank
