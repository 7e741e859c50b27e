// SPDX-License-Identifier: Apache-2.0
/// Reminders, sends and kept replies that one release stores and another reads.
#include "shape_nodes.hpp"

#include "../../wire/upgraded_types.hpp"
#include "entities/runtime/common/encoded.hpp"

namespace muster::test::state_shapes {
namespace {

// Each has the bytes of the first for other fields, or appends one.
struct FirstRelease {
    struct Refund {
        static constexpr auto manifest = "refund";
        long cents = 0;
        long order = 987'654;
    };
    struct Receipt {
        long paid = 0;
        long left = 0;
    };
};
struct EditedRelease {
    struct Refund {
        static constexpr auto manifest = "refund";
        long customer = 0;
        long cents = 0;
        long order = 987'654;
    };
    struct Receipt {
        long left = 0;
        long paid = 0;
    };
};
struct AppendingRelease {
    struct Refund {
        static constexpr auto manifest = "refund";
        long cents = 0;
        long order = 987'654;
        std::string note{};
    };
    struct Receipt {
        long paid = 0;
        long left = 0;
        std::string note{};
    };
};
/// Before and after the changelog's steps for an inherited serialize() and for a time of steady_clock.
template <class Pay, class Lock>
struct SteppedRelease {
    struct Refund {
        static constexpr auto manifest = "refund";
        Pay pay{{"trace"}};
        Lock lock{};
        long cents = 0;
    };
    struct Receipt {
        Pay pay{{"trace"}};
        Lock lock{};
        long paid = 0;
        long left = 0;
    };
    struct State {
        Pay pay{};
        Lock lock{};
        void set(const std::string& text) {
            pay.trace = text;
            lock.cents = 5;
        }
        std::string text() const { return pay.trace + ' ' + to_string(lock.cents); }
    };
};
using BeforeTheSteps = SteppedRelease<upgraded::OldPay, upgraded::OldLock>;
using AfterTheSteps = SteppedRelease<upgraded::Pay, upgraded::Lock>;

struct Till {
    bool takes_refunds = false;
    bool bills_at_start = false;
    std::vector<long> refunded;
    int payments = 0;
};
template <class Release>
struct Charge {
    static constexpr auto manifest = "charge";
    using Reply = typename Release::Receipt;
    long cents = 0;
};
template <class Release>
struct Shop : DurableActor<Shop<Release>, Charge<Release>, typename Release::Refund, Add> {
    using Refund = typename Release::Refund;

    explicit Shop(Till& shared) : till(shared) {}
    void on_start(StartReason /*reason*/) {
        if (till.bills_at_start) this->remind_every("refund", Refund{.cents = 5}, 1min);
    }
    std::string on(const Add& how) {
        if (how.text == "send") this->send("b", Refund{.cents = 5});
        if (how.text == "remind") this->remind("refund", Refund{.cents = 5}, 1s);
        if (how.text == "repeat") this->remind_every("refund", Refund{.cents = 5}, 1min);
        return {};
    }
    typename Release::Receipt on(const Charge<Release>& charge) {
        ++till.payments;
        typename Release::Receipt receipt;
        receipt.paid = charge.cents;
        receipt.left = state -= charge.cents;
        return receipt;
    }
    void on(const Refund& refund) {
        if (!till.takes_refunds) throw std::runtime_error{"not now"};
        till.refunded.push_back(refund.cents);
    }

    Till& till;
    long state = 1000;
};

class StoredShapes : public ShapeNodes {
protected:
    /// Replaces the only node.
    template <class Release>
    Actors<Shop<Release>> release() {
        ClusterDaemonHandle& node = world[add_node()].daemon();
        auto type =
            Actors<Shop<Release>>::start(node, {.name = "probes", .count = 4, .store = store}, std::ref(till))
                .value();
        run_for(1s);
        if (world.nodes.size() > 1) {
            EXPECT_TRUE(leave(world.nodes.size() - 2));
        }
        return type;
    }
    /// Returns what the receipt says was paid.
    template <class Release>
    result<std::string> charge(const Actors<Shop<Release>>& type) {
        const auto outcome = std::make_shared<Outcome::element_type>();
        type.with_idempotency_key("order-1").async_ask(
            "a", Charge<Release>{5}, 60s, [outcome](const result<typename Release::Receipt>& receipt) {
                *outcome = receipt ? result<std::string>{to_string(receipt->paid)} : receipt.error();
            });
        return await(outcome);
    }
    std::string failing() { return operate(sharding::failing_manifest, "{}").value(); }

    Till till;
};

class StoredShapesOfKind : public StoredShapes, public testing::WithParamInterface<const char*> {};

TEST_P(StoredShapesOfKind, AMessageThatDoesNotFitIsNotRunIsListedAndRunsAfterTheRollback) {
    const auto first = release<FirstRelease>();
    ASSERT_TRUE(set(first, GetParam()));
    run_for(2s); // a failed attempt writes the row anew
    const auto edited = release<EditedRelease>();
    till.takes_refunds = true;
    run_for(60s);
    EXPECT_THAT(till.refunded, ElementsAre());
    EXPECT_THAT(failing(), HasSubstr("does not fit this program: refund.cents"));

    const auto appending = release<AppendingRelease>();
    ASSERT_TRUE(world.run_until([&] { return !till.refunded.empty(); }, 200s));
    EXPECT_THAT(till.refunded, ElementsAre(5));
}

TEST_P(StoredShapesOfKind, AMessageAndAKeptReplyOpenAfterTheUpgradeSteps) {
    const auto before = release<BeforeTheSteps>();
    ASSERT_EQ(charge(before).value(), "5");
    ASSERT_TRUE(set(before, GetParam()));
    run_for(2s);
    const auto after = release<AfterTheSteps>();
    EXPECT_EQ(charge(after).value(), "5");
    EXPECT_EQ(till.payments, 1);
    till.takes_refunds = true;
    ASSERT_TRUE(world.run_until([&] { return !till.refunded.empty(); }, 200s));
    EXPECT_THAT(till.refunded, ElementsAre(5));
}

TEST_F(StoredShapes, AStateOpensAfterTheUpgradeSteps) {
    const auto before = deploy<Account<BeforeTheSteps::State>>();
    ASSERT_TRUE(set(before, "trace"));
    const auto after = deploy<Account<AfterTheSteps::State>>();
    EXPECT_EQ(get(after).value(), "trace 5");
}

INSTANTIATE_TEST_SUITE_P(Kinds, StoredShapesOfKind, testing::Values("send", "remind"));

TEST_F(StoredShapes, EachTickOfAPeriodicReminderKeepsItsShape) {
    till.takes_refunds = true;
    const auto first = release<FirstRelease>();
    ASSERT_TRUE(set(first, "repeat"));
    run_for(65s);
    const auto edited = release<EditedRelease>();
    run_for(65s);
    EXPECT_THAT(till.refunded, ElementsAre(5));
    EXPECT_THAT(failing(), HasSubstr("refund.cents"));
}

TEST_F(StoredShapes, OnStartReplacesADueReminderThatDoesNotFit) {
    const auto first = release<FirstRelease>();
    ASSERT_TRUE(set(first, "remind"));
    crash(0);
    till.takes_refunds = till.bills_at_start = true;
    const auto edited =
        Actors<Shop<EditedRelease>>::start(world[add_node()].daemon(),
                                           {.name = "probes", .count = 4, .store = store}, std::ref(till))
            .value();
    run_for(90s);
    EXPECT_THAT(till.refunded, ElementsAre(5));
    EXPECT_EQ(failing(), R"({"failing":[]})");
}

TEST_F(StoredShapes, AReplyThatDoesNotFitFailsTheRetryWhichDoesNotRunAgain) {
    const auto first = release<FirstRelease>();
    ASSERT_EQ(charge(first).value(), "5");
    const auto edited = release<EditedRelease>();
    EXPECT_THAT(charge(edited),
                FailsWith(Errc::mismatch, AllOf(HasSubstr("has run already"), HasSubstr("reply.paid"))));
    EXPECT_EQ(total("sharding.asks.reply_incompatible"), 1);
    EXPECT_EQ(charge(release<AppendingRelease>()).value(), "5");
    EXPECT_EQ(till.payments, 1);
}

TEST_F(StoredShapes, ARowWithoutAShapeIsReadUnchecked) {
    const KeyClaim claim{
        std::make_shared<const StoreScope>(StoreScope{"test", "default", "probes"}), "a", {}};
    const FirstRelease::Refund refund{.cents = 5};
    const sharding::ReminderRecord untagged{"refund", sharding::Encoded{detail::encodable(refund)}.text()};
    store->load(claim, [](const result<StoredState>& loaded) { loaded.value(); });
    store->set_reminder(claim, {{}, "refund", 1, WallTime{1}, sharding::encode_record(untagged)},
                        [](const result<void>& written) { written.value(); });
    till.takes_refunds = true;
    const auto appending = release<AppendingRelease>();
    run_for(10s);
    EXPECT_THAT(till.refunded, ElementsAre(5));
}

} // namespace
} // namespace muster::test::state_shapes
