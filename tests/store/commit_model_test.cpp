// SPDX-License-Identifier: Apache-2.0
/// An exhaustive search of two payments from one key to another, on the tables of the memory store. A key may
/// get a new owner at any time while the old one goes on. A commit may arrive late, repeatedly or never, and
/// its reply may be lost.
#include "entities/store/memory_tables.hpp"
#include "support.hpp"
#include <fmt/format.h>

namespace muster::store::test {
namespace {

enum class CommitFlaw : std::uint8_t { None, RepliesBeforeTheCommit, DeletesSeparately };

/// A payment is a letter, and a key's state lists those that it has made or received.
class PaymentModel {
public:
    explicit PaymentModel(CommitFlaw flaw) : flaw_(flaw) {}

    std::vector<PaymentModel> successors() const {
        std::vector<PaymentModel> next;
        for (std::size_t who = 0; who < activations_.size(); ++who) {
            const Activation& one = activations_[who];
            if (!one.has_claimed)
                next.emplace_back(*this).claim(who);
            else if (!one.is_waiting)
                next.emplace_back(*this).take_turn(who);
            for (std::size_t commit = 0; commit < one.commits.size(); ++commit)
                for (const bool replies : {false, true})
                    next.emplace_back(*this).deliver(who, commit, replies);
        }
        return next;
    }

    std::string violation() {
        if (stored("payer") != stored("payee") + under_way()) return "not once and in order";
        for (const char payment : acknowledged_)
            if (stored("payer").find(payment) == std::string::npos) return "acknowledged but not stored";
        return {};
    }
    bool is_complete() const { return acknowledged_.size() == 2 && stored("payee") == "ab"; }

    std::string fingerprint() {
        std::string text = under_way() + '|' + std::string{acknowledged_.begin(), acknowledged_.end()};
        for (const char* key : {"payer", "payee"})
            if (const auto row = tables_.row(*accounts(), key))
                text += fmt::format("|{} {} {}", row->fence.token.counter, row->stored.version, stored(key));
        for (const Activation& one : activations_) {
            text += fmt::format("|{:d}{:d} {} {} {}", one.has_claimed, one.is_waiting, one.version, one.state,
                                one.undeleted);
            for (const Request& commit : one.commits) text += ',' + commit.value;
        }
        return text;
    }

private:
    struct Activation {
        bool has_claimed = false;
        bool is_waiting = false; ///< for its last commit; for ever if that fails
        std::uint64_t version = 0;
        std::string state;
        std::string undeleted;
        std::vector<Request> commits;
    };

    static bool pays(std::size_t who) { return who % 2 == 0; }
    static KeyClaim claim_of(std::size_t who) { return owner(1 + who / 2, pays(who) ? "payer" : "payee"); }

    std::string stored(const char* key) const {
        const auto row = tables_.row(*accounts(), key);
        return row ? row->stored.state.value_or("") : "";
    }
    std::string under_way() {
        const WaitingRowQuery all{.reminders = {.due_by = WallTime{1}, .rows_max = 9}};
        const Reply reply = tables_.apply(read_waiting_rows(claim_of(1), all, {}).request).value();
        std::string names;
        for (const StoredReminder& send : std::get<WaitingRowPage>(reply).rows) names += send.name;
        return names;
    }

    void claim(std::size_t who) {
        const Outcome loaded = tables_.apply({Kind::Load, claim_of(who)});
        if (!loaded) return;
        const auto& [version, state] = std::get<StoredState>(*loaded);
        activations_[who] = {true, false, version, state.value_or(""), {}, {}};
    }

    void take_turn(std::size_t who) {
        Activation& one = activations_[who];
        TurnChanges changes;
        if (!one.undeleted.empty()) {
            changes.reminders.push_back({.name = std::exchange(one.undeleted, {})});
        } else if (pays(who)) {
            if (next_payment_ > 'b') return;
            one.state += next_payment_++;
            changes.reminders.push_back(send_to("payee", {one.state.back()}));
            if (flaw_ == CommitFlaw::RepliesBeforeTheCommit) acknowledged_.insert(one.state.back());
        } else {
            const std::string name = under_way().substr(0, 1);
            if (name.empty()) return;
            one.state += name;
            if (flaw_ == CommitFlaw::DeletesSeparately)
                one.undeleted = name;
            else
                changes.reminders.push_back({.name = name});
        }
        changes.state = one.state;
        one.commits.push_back(
            commit_checked_turns(claim_of(who), ++one.version, {.changes = std::move(changes)}, {}).request);
        one.is_waiting = true;
    }

    void deliver(std::size_t who, std::size_t commit, bool replies) {
        Activation& one = activations_[who];
        if (!tables_.apply(one.commits[commit]) || !replies || commit + 1 != one.commits.size()) return;
        one.is_waiting = false;
        if (pays(who)) acknowledged_.insert(one.state.back());
    }

    CommitFlaw flaw_;
    MemoryTables tables_;
    std::vector<Activation> activations_{4};
    char next_payment_ = 'a';
    std::set<char> acknowledged_;
};

std::string search_payments(CommitFlaw flaw) {
    std::set<std::string> seen;
    bool completes = false;
    for (std::vector<PaymentModel> open{PaymentModel{flaw}}; !open.empty();) {
        std::vector<PaymentModel> successors = open.back().successors();
        open.pop_back();
        for (PaymentModel& next : successors) {
            if (!seen.insert(next.fingerprint()).second) continue;
            if (std::string violation = next.violation(); !violation.empty()) return violation;
            completes = completes || next.is_complete();
            open.push_back(std::move(next));
        }
    }
    return completes ? "holds" : "never completes";
}

TEST(CommitModel, EveryAcknowledgedPaymentArrivesOnceAndInOrder) {
    EXPECT_EQ(search_payments(CommitFlaw::None), "holds");
}

TEST(CommitModel, FailsWithoutTheGateOrWithASeparateDeletion) {
    EXPECT_EQ(search_payments(CommitFlaw::RepliesBeforeTheCommit), "acknowledged but not stored");
    EXPECT_EQ(search_payments(CommitFlaw::DeletesSeparately), "not once and in order");
}

} // namespace
} // namespace muster::store::test
