// SPDX-License-Identifier: Apache-2.0
#include "bank_workload.hpp"

#include "../actors/slow_store.hpp"
#include "account.hpp"
#include "shard_owners.hpp"
#include "tills.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class BankWorkload final : public Workload {
public:
    BankWorkload(World& world, const Scenario& scenario, const Excuses& excuses)
        : world_(world), s_(scenario), settings_(scenario.bank.value()), excuses_(excuses),
          random_(scenario.seed ^ 0x62616e6bULL),
          store_(world,
                 {.store_delay_max = settings_.store_delay_max,
                  .store_failed_permille = settings_.store_failed_permille},
                 scenario.seed),
          credits_fail_(random_.chance(1, 2)),
          owners_(world, scenario, excuses, 0, settings_.shards, "the bank") {
        if (settings_.store_loses_commits) world_.after(s_.fault_time / 2, [this] { lose_commits(); });
        tick();
    }

    std::shared_ptr<void> start(std::size_t node) override {
        if (excuses_.center_of(node) != 0) return nullptr;
        DurableActorOptions options{.name = "accounts", .count = settings_.shards};
        options.store = store_.connect(node);
        auto accounts = std::make_shared<Accounts>(
            Accounts::start(world_[node].daemon(), options, &credits_fail_).value());
        hosts_[node] = accounts;
        const auto state = world_[node].snapshot().state;
        scope_ = {state->self.address().system, state->self_data_center, options.name};
        return accounts;
    }

    void finish() override {
        store_.heal();
        const Instant deadline = world_.now() + recovery_max;
        for (; !open_.empty() || !owners_.have_all_run_since(world_.now() - interval);
             world_.run_for(interval))
            if (world_.now() >= deadline)
                throw Violation(
                    "shard-unavailable",
                    fmt::format("the bank has {} open payments, or a shard without an owner", open_.size()),
                    world_.now());
        // Credits may still be on their way.
        for (std::string wrong = audit(); !wrong.empty(); wrong = audit()) {
            if (world_.now() >= deadline) throw Violation("bank-books", wrong, world_.now());
            world_.run_for(2s);
        }
        audit_tills();
        is_finished_ = true;
    }

private:
    using Accounts = Actors<bank::Account>;
    using AllBooks = std::map<std::uint32_t, bank::Books>;
    struct Payment {
        std::uint32_t from = 0;
        bank::Pay pay;
        Instant repeat_at{};
    };

    static constexpr std::uint32_t account_count = 8;
    /// At the limit, clients make no new payment.
    static constexpr std::size_t open_payments_max = 16;
    static constexpr Duration interval = 500ms;
    static constexpr std::chrono::milliseconds ask_timeout = 2s;
    static constexpr Duration recovery_max = 5min;

    void lose_commits() {
        world_.after(5s, [this, backup = store_.database().back_up_database()] {
            store_.database().restore_database(*backup);
        });
    }

    void tick() {
        if (is_finished_) return;
        std::erase_if(hosts_, [](const auto& entry) { return entry.second.expired(); });
        check_owners();
        if (world_.elapsed() < s_.fault_time && open_.size() < open_payments_max) {
            const auto from = static_cast<std::uint32_t>(random_.below(account_count));
            const auto to = static_cast<std::uint32_t>(random_.below(account_count));
            open_[payments_] = {from, {payments_, to, random_.between(1, 1000)}};
            ++payments_;
        }
        for (auto& [id, payment] : open_) ask_if_due(payment);
        if (const auto front = world_.elapsed() < s_.fault_time ? draw_front() : nullptr)
            tills_.use(front->ref());
        world_.after(Duration{random_.between(interval.count() / 2, interval.count())}, [this] { tick(); });
    }

    /// Null if the drawn node takes no request.
    std::shared_ptr<Accounts> draw_front() {
        if (hosts_.empty()) return nullptr;
        const auto& [node, accounts] = *std::next(hosts_.begin(), random_.between(0, std::ssize(hosts_) - 1));
        return accounts.expired() || world_[node].runtime->paused() ? nullptr : accounts.lock();
    }

    void ask_if_due(Payment& payment) {
        const auto front = payment.repeat_at <= world_.now() ? draw_front() : nullptr;
        if (!front) return;
        payment.repeat_at = world_.now() + ask_timeout;
        front->with_idempotency_key(std::to_string(payment.pay.id))
            .async_ask(std::to_string(payment.from), payment.pay, ask_timeout,
                       [this, id = payment.pay.id](const result<bool>& reply) {
                           if (reply) open_.erase(id);
                       });
    }

    void check_owners() {
        ShardOwners::Groups groups;
        for (const auto& [node, host] : hosts_) groups[node] = &host.lock()->group();
        owners_.check(groups);
    }

    /// Of the accounts that reply.
    AllBooks read_books() {
        const auto books = std::make_shared<AllBooks>();
        for (std::uint32_t account = 0; account < account_count; ++account)
            if (const auto front = draw_front())
                front->async_ask(std::to_string(account), bank::Audit{}, ask_timeout,
                                 [books, account](const result<bank::Books>& reply) {
                                     if (reply) books->emplace(account, *reply);
                                 });
        world_.run_until([&] { return books->size() == account_count; }, ask_timeout);
        return *books;
    }

    /// Returns what is wrong and may still become right, or nothing. Throws Violation for the rest.
    std::string audit() {
        AllBooks books = read_books();
        if (books.size() != account_count) return "an account does not reply";
        std::vector<std::size_t> times_made(payments_);
        std::int64_t total = 0;
        std::string wrong;
        for (auto& [from, payer] : books) {
            total += payer.cents;
            for (auto& [to, payee] : books) {
                for (const std::uint32_t id : payer.paid[to]) ++times_made.at(id);
                if (payer.paid[to] != payee.received[from])
                    wrong =
                        fmt::format("the {} credits of account {} differ from the {} payments of account {}",
                                    payee.received[from].size(), to, payer.paid[to].size(), from);
            }
        }
        for (std::uint32_t id = 0; id < payments_; ++id)
            if (times_made[id] != 1)
                throw Violation(
                    "bank-payment",
                    fmt::format("payment {} was acknowledged, and made {} times", id, times_made[id]),
                    world_.now());
        return wrong.empty() && total != 0 ? fmt::format("the total is {}", total) : wrong;
    }

    void audit_tills() {
        std::string wrong = "no node takes a request";
        for (const Instant deadline = world_.now() + recovery_max; world_.now() < deadline;
             world_.run_for(1s)) {
            const auto front = draw_front();
            if (!front) continue;
            wrong = tills_.audit(front->ref(), store_.database(), scope_);
            if (wrong.empty()) return;
        }
        throw Violation("bank-tills", wrong, world_.now());
    }

    World& world_;
    const Scenario& s_;
    const Scenario::Bank settings_;
    const Excuses& excuses_;
    Random random_;
    SlowStore store_;
    const bool credits_fail_;
    ShardOwners owners_;
    bank::Tills tills_{s_.seed};
    StoreScope scope_;
    std::map<std::size_t, std::weak_ptr<Accounts>> hosts_; ///< by node
    std::map<std::uint32_t, Payment> open_;                ///< by id
    std::uint32_t payments_ = 0;
    bool is_finished_ = false;
};

} // namespace

std::unique_ptr<Workload> make_bank_workload(World& world, const Scenario& scenario, const Excuses& excuses) {
    return std::make_unique<BankWorkload>(world, scenario, excuses);
}

result<void> validate_bank(const Scenario& s) {
    if (!s.bank) return {};
    if (s.bank->shards < 1 || s.bank->shards > 1000)
        return Error{Errc::invalid_argument, "bank.shards", "use 1 to 1000"};
    if (s.bank->store_delay_max < 0s || s.bank->store_delay_max > 200ms)
        return Error{Errc::invalid_argument, "bank.store_delay_max_ms", "use 0 to 200"};
    if (s.bank->store_failed_permille > 500)
        return Error{Errc::invalid_argument, "bank.store_failed_permille", "use 0 to 500"};
    return {};
}

} // namespace muster::sim
