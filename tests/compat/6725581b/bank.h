#pragma once
#include <muster/sharding/actors.hpp>

struct Pay {
    static constexpr auto manifest = "pay"; // its name on the wire
    using Reply = long;
    std::string to;
    long cents = 0;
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
struct GetBalance {
    static constexpr auto manifest = "get-balance";
    using Reply = long;
};

struct Account : muster::DurableActor<Account, Pay, Credit, Refund, GetBalance> {
    struct State {
        long cents = 100;
    } state;

    muster::result<long> on(const Pay& pay) {
        if (pay.cents <= 0 || pay.cents > state.cents)
            return muster::application_error(402, "cannot pay that");
        state.cents -= pay.cents;
        send<Account>(pay.to, Credit{std::string{key()}, pay.cents});
        return state.cents;
    }
    void on(const Credit& credit) {
        if (state.cents + credit.cents > 1000) // this account is full
            send<Account>(credit.from, Refund{credit.cents});
        else
            state.cents += credit.cents;
    }
    void on(const Refund& refund) { state.cents += refund.cents; }
    long on(GetBalance) const { return state.cents; }
};
