// SPDX-License-Identifier: Apache-2.0
/// A bank in the simulator, with drawn faults: failing commits, crashes, moves, and a database that loses its
/// last commits. Its tills are erased, pruned and created again meanwhile.
#include "../../../simulation/service/tills.hpp"
#include "entities/store/row_names.hpp"
#include "journals.hpp"
#include <muster/sim/random.hpp>
#include <set>

namespace muster::test::bank {
namespace {

constexpr std::uint32_t account_count = 6;
constexpr std::uint32_t payment_count = 300;

using sim::bank::Account;
using sim::bank::Audit;
using sim::bank::Books;
using sim::bank::Pay;

class BankRun {
public:
    explicit BankRun(std::uint64_t seed)
        : random_(seed), tills_(seed), loses_commits_(seed % 4 >= 2), credits_fail_(random_.chance(1, 2)),
          kit_{{.seed = seed, .nodes = 3}, {.passivates_after_every_turn = random_.chance(1, 5)}} {
        const auto fault = [this](const Store::Call& /*call*/) {
            if (!random_.chance(faults_in_100_, 100)) return Store::Fault::None;
            return static_cast<Store::Fault>(random_.between(1, 3));
        };
        const auto schedule = [this](const Store::Call&, Store::Step, UniqueFunction<void()> step) {
            kit_.world().after(std::chrono::milliseconds{random_.below(15)}, std::move(step));
        };
        kit_.store().set_hooks({.fault = fault, .schedule = schedule});
        const DurableActorOptions options{.name = "accounts", .count = 6};
        kit_.start<Account>(options, &credits_fail_);
        kit_.host_of<Account>();
    }

    void make_payments() {
        faults_in_100_ = random_.below(3) * 3;
        std::shared_ptr<const Store::Backup> standby;
        for (std::uint32_t id = 0; id < payment_count; ++id) {
            const std::uint32_t from = draw_account();
            const std::uint32_t to = draw_account();
            payments_.push_back({std::to_string(from), {id, to, random_.between(1, 1000)}});
            ask_for_open_payments();
            tills_.use(kit_.actors<Account>());
            // The rows of erased tills are pruned meanwhile, which the failover then undoes.
            if (id % 100 == 21) kit_.advance(6s);
            kit_.advance(std::chrono::milliseconds{random_.below(random_.chance(1, 50) ? 4000 : 20)});
            if (random_.chance(1, 300)) kit_.crash_host_of<Account>(std::to_string(from));
            if (loses_commits_ && id % 100 == 20) standby = kit_.store().back_up_database();
            if (standby && (random_.chance(1, 20) || id % 100 == 99)) {
                kit_.store().restore_database(*std::exchange(standby, nullptr));
                if (id / 100 % 2 == 0) kit_.store().reconnect_clients(); // a pooler may hide a failover
                first_safe_payment_ = id + 1;
                tills_.excuse_losses();
                if (random_.chance(1, 4)) restart_gracefully(random_.below(3)); // it hands lost states over
            }
            if (random_.chance(1, 300)) restart_gracefully(random_.below(3));
        }
        faults_in_100_ = 0;
        for (int round = 0; round < 60 && ask_for_open_payments(); ++round) kit_.advance(1s);
        EXPECT_FALSE(ask_for_open_payments());
        EXPECT_TRUE(kit_.world().run_until([this] { return has_no_waiting_send(); }, 5min));
    }

    /// What has survived is one history, in which each send has arrived once and in order.
    void audit() {
        std::vector<Books> books;
        for (std::uint32_t account = 0; account < account_count; ++account) {
            kit_.passivate<Account>(std::to_string(account));
            books.push_back(kit_.ask<Account>(std::to_string(account), Audit{}).value());
        }
        std::int64_t total = 0;
        std::multiset<std::uint32_t> paid;
        for (std::uint32_t from = 0; from < account_count; ++from) {
            total += books[from].cents;
            for (std::uint32_t to = 0; to < account_count; ++to) {
                EXPECT_EQ(books[to].received[from], books[from].paid[to]) << "from " << from << " to " << to;
                paid.insert(books[from].paid[to].begin(), books[from].paid[to].end());
            }
        }
        EXPECT_EQ(total, 0);
        for (std::uint32_t id = 0; id < payment_count; ++id)
            EXPECT_TRUE(paid.count(id) == 1 || (!paid.contains(id) && id < first_safe_payment_))
                << "payment " << id << " was made " << paid.count(id) << " times";
        // The log of a crashed process is gone, but a loss also raises the generation.
        const bool is_noticed = !logged_by(kit_, "sharding.store.rewound").empty() || generation() > 1;
        EXPECT_TRUE(loses_commits_ ? is_noticed || paid.size() == payment_count : !is_noticed);
    }

    void audit_tills() {
        const auto audit = [this] {
            return tills_.audit(kit_.actors<Account>(), kit_.store(), {"sim", "default", "accounts"});
        };
        for (int second = 0; second < 120 && !audit().empty(); ++second) kit_.advance(1s);
        EXPECT_EQ(audit(), "");
    }

private:
    struct Payment {
        std::string from;
        Pay pay;
        Instant asked_again_at{};
        std::shared_ptr<bool> is_acknowledged = std::make_shared<bool>(false);
    };

    std::uint32_t draw_account() { return static_cast<std::uint32_t>(random_.below(account_count)); }

    void restart_gracefully(std::size_t node) {
        sim::World& world = kit_.world();
        world.leave(node);
        EXPECT_TRUE(world.run_until([&] { return !world[node].running(); }, 2min));
        world.start(node);
        EXPECT_TRUE(world.run_until_agreed(2min));
    }

    /// False if all are acknowledged.
    bool ask_for_open_payments() {
        std::erase_if(payments_, [](const Payment& payment) { return *payment.is_acknowledged; });
        for (Payment& payment : payments_) {
            if (payment.asked_again_at > kit_.world().now()) continue;
            payment.asked_again_at = kit_.world().now() + 500ms;
            kit_.actors<Account>()
                .with_idempotency_key(std::to_string(payment.pay.id))
                .async_ask(payment.from, payment.pay, 2s,
                           [flag = payment.is_acknowledged](const result<bool>& reply) {
                               *flag = *flag || reply.has_value();
                           });
        }
        return !payments_.empty();
    }

    Store::Row row_of(std::uint32_t account) {
        return kit_.store()
            .row({"sim", "default", "accounts"}, std::to_string(account))
            .value_or(Store::Row{});
    }
    bool has_no_waiting_send() {
        if (kit_.world().now() < looks_again_at_) return false;
        looks_again_at_ = kit_.world().now() + 1s;
        for (std::uint32_t account = 0; account < account_count; ++account)
            for (const StoredReminder& row : row_of(account).reminders)
                if (store::is_send_name(row.name)) return false;
        return true;
    }
    std::uint64_t generation() { return row_of(0).fence.generation; }

    sim::Random random_;
    sim::bank::Tills tills_;
    bool loses_commits_;
    bool credits_fail_;
    std::uint64_t faults_in_100_ = 0;
    std::vector<Payment> payments_; ///< the open ones
    std::uint32_t first_safe_payment_ = 0;
    Instant looks_again_at_{};
    sim::EntityKit kit_;
};

class Bank : public testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(, Bank, testing::Range<std::uint64_t>(0, 12));

/// MUSTER_BANK_ROUNDS=100 runs 100 seeds in each of these tests.
TEST_P(Bank, KeepsItsTotalAndEachSendThatSurvivesArrivesOnceAndInOrder) {
    const char* const rounds = std::getenv("MUSTER_BANK_ROUNDS"); // NOLINT(concurrency-mt-unsafe): one thread
    for (std::uint64_t round = 0; round < (rounds ? std::stoul(rounds) : 1) && !HasFailure(); ++round) {
        const std::uint64_t seed = GetParam() + 12 * round;
        SCOPED_TRACE("seed " + std::to_string(seed));
        BankRun run{seed};
        run.make_payments();
        run.audit();
        run.audit_tills();
    }
}

} // namespace
} // namespace muster::test::bank
