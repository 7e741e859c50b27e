// SPDX-License-Identifier: Apache-2.0
/// For which calls an Inbox holds a guard on the gate of their recipients.
#include "mailbox/inbox.hpp"
#include "mailbox/mailbox.hpp"
#include "node/node_internals.hpp"
#include "world.hpp"

namespace muster::test {
namespace {

/// Notes for each call whether a guard on `watched` was held for it.
class GuardWitness final : public detail::mail::Mailbox {
public:
    GuardWitness(detail::mail::Place place, CallGate& watched, bool is_guarded, std::string& notes)
        : Mailbox("witness", std::move(place), {}), watched_(watched), notes_(notes) {
        if (is_guarded) share_guards();
    }

private:
    bool handle(const ReceivedTell&, const detail::mail::Origin&,
                const detail::mail::Caller&) noexcept override {
        notes_ += watched_.is_held_by_this_thread() ? '+' : '-';
        return true;
    }
    void drop(const ReceivedTell&, const detail::mail::Origin&, detail::mail::Drop) override {
        ADD_FAILURE();
    }
    void on_lane_paused(const detail::mail::Origin&) override {}
    CallGate* call_gate() const noexcept override { return &watched_; }

    CallGate& watched_;
    std::string& notes_;
};

/// Otherwise a handler that waits for the thread which stops a shard group would deadlock with it.
TEST(InboxGuards, AreHeldForTheRecipientsOfAGateAndNeverForAnother) {
    CallGate gate;
    std::string notes;
    World world;
    world.start_all(1);
    const auto inbox = NodeInternals{world[0].daemon()}.messenger().inbox(0);
    const auto make = [&](bool is_guarded) {
        return detail::mail::Mailbox::make<GuardWitness>(inbox, gate, is_guarded, notes);
    };
    const auto first = make(true);
    const auto second = make(true);
    const auto other = make(false);
    const auto origin = detail::mail::make_origin(std::nullopt, nullptr, nullptr);
    world[0].runtime->post([&] {
        for (const auto& mailbox : {first, second, other, first})
            mailbox->put_from_loop({.target_path = "/witness"}, *origin);
    });
    ASSERT_TRUE(world.run_until([&] { return notes.size() == 4; }));
    EXPECT_EQ(notes, "++-+");
    EXPECT_FALSE(gate.is_held_by_this_thread());
}

} // namespace
} // namespace muster::test
