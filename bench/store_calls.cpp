// SPDX-License-Identifier: Apache-2.0
/// Whether a call of the entity store costs more per key or row as its batch grows. It runs every call at 1,
/// 10 and 100 times a usual size, on the empty database that MUSTER_ENTITY_STORE names, and prints a table of
/// CPU times. They include those of PostgreSQL's sessions, so the server must run on this host.
///
///     store_calls [keys=10] [rows=100] [rounds=3]
#include "processes.hpp"
#include <array>
#include <condition_variable>
#include <ctime>
#include <functional>
#include <libpq-fe.h>
#include <map>
#include <muster/store/open.hpp>
#include <mutex>

namespace muster::bench {
namespace {

constexpr const char* program = "store_calls";
constexpr std::array<std::uint32_t, 3> factors{1, 10, 100};
constexpr WallTime now{1'000'000};
constexpr WallTime later{2'000'000};

std::string send_name(std::uint32_t sender, std::uint32_t nth) {
    return fmt::format("{}{:016}{:08}", "\xffsend", sender, nth);
}
std::string reply_name(std::uint32_t nth) { return "\xffreply" + std::to_string(nth); }

/// The CPU time of this process and of its sessions.
class CpuMeter {
public:
    explicit CpuMeter(const std::string& url)
        : connection_(url.starts_with("sqlite:") ? nullptr : PQconnectdb(url.c_str()), PQfinish) {}

    double microseconds() const {
        double sum = 0;
        if (connection_) {
            const std::unique_ptr<PGresult, decltype(&PQclear)> sessions{
                PQexec(connection_.get(),
                       "SELECT pid FROM pg_stat_activity WHERE application_name = 'muster'"),
                PQclear};
            for (int row = 0; row < PQntuples(sessions.get()); ++row)
                sum += of_process(std::stoi(PQgetvalue(sessions.get(), row, 0)));
        }
        return sum + of_process(0);
    }

private:
    static double of_process(pid_t process) {
        clockid_t clock{};
        timespec time{};
        if (clock_getcpuclockid(process, &clock) != 0 || clock_gettime(clock, &time) != 0)
            fail(program, "the database must run on this host");
        return 1e6 * static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e3;
    }

    std::unique_ptr<PGconn, decltype(&PQfinish)> connection_;
};

class StoreCalls {
public:
    explicit StoreCalls(const std::string& url) : meter_(url), store_(open_entity_store(url).value()) {}

    /// One batch of each call for all `keys`, which are new. Each has so many `rows` of a kind.
    void run(std::uint32_t keys, std::uint32_t rows, std::size_t column) {
        keys_ = keys;
        rows_ = rows;
        column_ = column;
        scope_ = std::make_shared<StoreScope>(StoreScope{std::to_string(++version_), "default", "accounts"});
        use_states();
        use_reminders();
        use_sends();
        use_replies();
    }

    /// Prints the lowest time of all rounds, and forgets them.
    void print(std::string_view title) {
        fmt::print("\n| {} | 1 time | 10 times | 100 times |\n|---|---|---|---|\n", title);
        for (const auto& [name, costs] : std::exchange(costs_, {}))
            fmt::print("| {} | {:.1f} µs | {:.1f} µs | {:.1f} µs |\n", name, costs[0], costs[1], costs[2]);
    }

private:
    using Claim = const KeyClaim&;

    auto done() {
        const std::scoped_lock lock{mutex_};
        ++open_calls_;
        return [this](const auto& outcome) {
            if (!outcome && outcome.error() != Errc::fenced) fail(program, outcome.error().message());
            const std::scoped_lock ending{mutex_};
            if (--open_calls_ == 0) ended_.notify_one();
        };
    }

    /// The calls start in a completion. That occupies the store's thread, so they wait together.
    void once(const std::string& name, const std::function<void()>& start) {
        double before = 0;
        store_->generation("bench", "bench", [&, end = done()](const result<std::uint64_t>& outcome) {
            before = meter_.microseconds();
            start();
            end(outcome);
        });
        std::unique_lock lock{mutex_};
        ended_.wait(lock, [this] { return open_calls_ == 0; });
        const double cost = (meter_.microseconds() - before) / keys_ / rows_;
        double& lowest = costs_[name].at(column_);
        if (lowest == 0 || cost < lowest) lowest = cost;
    }

    void each(const std::string& name, const std::function<void(Claim)>& start) {
        once(name, [&] {
            for (std::uint32_t key = 0; key < keys_; ++key)
                start({scope_, scope_->cluster + '/' + std::to_string(key), {1, {1, 1}, 1}});
        });
    }

    /// `add` adds the nth row of a key.
    void commit(const std::string& name,
                const std::function<void(CheckedTurnChanges&, Claim, std::uint32_t)>& add) {
        ++version_;
        for (const char* attempt : {"", ", repeated"})
            each("commit: " + name + attempt, [&](Claim claim) {
                CheckedTurnChanges turn{.base_version = 0};
                for (std::uint32_t row = 0; row < rows_; ++row) add(turn, claim, row);
                store_->commit_checked_turns(claim, version_, std::move(turn), done());
            });
    }

    void use_states() {
        each("generation", [&](Claim claim) { store_->generation(scope_->cluster, claim.key, done()); });
        each("load_entity_row, new", [&](Claim claim) { store_->load_entity_row(claim, 1, done()); });
        each("release_claim", [&](Claim claim) { store_->release_claim(claim, 1, done()); });
        each("load", [&](Claim claim) { store_->load(claim, done()); });
        each("erase", [&](Claim claim) { store_->erase(claim, 1, done()); });
        ++version_;
        for (const char* name : {"save", "save, repeated"})
            each(name, [&](Claim claim) { store_->save(claim, version_, "state", done()); });
        each("save, fenced", [&](Claim claim) { store_->save({scope_, claim.key, {}}, 1, "state", done()); });
        each("load_unclaimed", [&](Claim claim) { store_->load_unclaimed(claim, done()); });
        once("list_stored_keys",
             [&] { store_->list_stored_keys(scope_, {.prefix = scope_->cluster + '/'}, done()); });
        once("count_state_shapes", [&] { store_->count_state_shapes(scope_, "", done()); });
    }

    void use_reminders() {
        commit("set reminders", [](auto& turn, Claim, std::uint32_t row) {
            turn.changes.reminders.push_back({.name = std::to_string(row), .due = {1 + row}, .message = "m"});
        });
        each("set_reminder", [&](Claim claim) {
            store_->set_reminder(claim, {claim.key, "r", 1, now, "m"}, done());
        });
        each("clear_reminder", [&](Claim claim) { store_->clear_reminder(claim, "r", 2, done()); });
        each("read_waiting_rows: reminders", [&](Claim claim) {
            store_->read_waiting_rows(claim, {.reminders = {now, {}, rows_}}, done());
        });
        once("list_upcoming_rows", [&] { store_->list_upcoming_rows(scope_, {now}, done()); });
        once("list_overdue_types", [&] { store_->list_overdue_types(scope_, now, done()); });
        take_due("reminders");
        commit("remove reminders", [](auto& turn, Claim, std::uint32_t row) {
            turn.changes.reminders.push_back({.name = std::to_string(row)});
        });
    }

    void take_due(const std::string& rows) {
        once("take_due_rows: " + rows, [&] {
            store_->take_due_rows(scope_, {now, later, now, all_rows()}, done());
        });
    }

    void use_sends() {
        commit("send", [&](auto& turn, Claim claim, std::uint32_t row) {
            turn.changes.reminders.push_back({scope_, claim.key, send_name(row, 0), {}, now, "m"});
        });
        each("load_entity_row", [&](Claim claim) { store_->load_entity_row(claim, 1, done()); });
        each("count_waiting_rows", [&](Claim claim) { store_->count_waiting_rows(claim, done()); });
        each("read_waiting_rows: all senders", [&](Claim claim) {
            store_->read_waiting_rows(claim, {.senders = {"", rows_, 1}}, done());
        });
        each("read_waiting_rows: named senders", [&](Claim claim) {
            WaitingRowQuery query;
            for (std::uint32_t row = 0; row < rows_; ++row) {
                query.sends.push_back({send_name(row, 0), 1});
                if (ends_lookup(row)) store_->read_waiting_rows(claim, std::exchange(query, {}), done());
            }
        });
        take_due("first sends");
        commit("consume sends", [](auto& turn, Claim, std::uint32_t row) {
            turn.consumed_sends.push_back(send_name(row, 0));
        });
        commit("send as one sender", [&](auto& turn, Claim claim, std::uint32_t row) {
            turn.changes.reminders.push_back({scope_, claim.key, send_name(rows_, row), {}, now, "m"});
        });
        take_due("sends of one sender");
        commit("remove sends", [&](auto& turn, Claim, std::uint32_t row) {
            turn.changes.reminders.push_back({.name = send_name(rows_, row)});
        });
    }

    void use_replies() {
        commit("keep replies", [](auto& turn, Claim, std::uint32_t row) {
            turn.changes.reminders.push_back({.name = reply_name(row), .due = later, .message = "m"});
        });
        each("read_recent_replies", [&](Claim claim) { store_->read_recent_replies(claim, done()); });
        commit("archive replies", [](auto& turn, Claim, std::uint32_t row) {
            turn.archived_replies.push_back(reply_name(row));
        });
        each("find_archived_replies", [&](Claim claim) {
            std::vector<std::string> names;
            for (std::uint32_t row = 0; row < rows_; ++row) {
                names.push_back(reply_name(row));
                if (ends_lookup(row)) store_->find_archived_replies(claim, std::exchange(names, {}), done());
            }
        });
        commit("erase replies", [](auto& turn, Claim, std::uint32_t /*row*/) { turn.erased_reply = "gone"; });
    }

    /// A node looks up at most 256 names in one call.
    bool ends_lookup(std::uint32_t row) const { return (row + 1) % 256 == 0 || row + 1 == rows_; }
    std::size_t all_rows() const { return std::size_t{keys_} * rows_; }

    CpuMeter meter_;
    std::mutex mutex_;
    std::condition_variable ended_;
    std::size_t open_calls_ = 0;
    std::shared_ptr<EntityStore> store_;
    std::shared_ptr<const StoreScope> scope_;
    std::uint64_t version_ = 0;
    std::uint32_t keys_ = 0;
    std::uint32_t rows_ = 0;
    std::size_t column_ = 0;
    std::map<std::string, std::array<double, factors.size()>> costs_;
};

void run(const Options& options) {
    const char* const url = std::getenv("MUSTER_ENTITY_STORE");
    if (url == nullptr || *url == '\0')
        fail(program, "set MUSTER_ENTITY_STORE to the URL of an empty database");
    const auto keys = static_cast<std::uint32_t>(options.number("keys", 10));
    const auto rows = static_cast<std::uint32_t>(options.number("rows", 100));
    StoreCalls calls{url};
    for (const bool by_keys : {true, false}) {
        for (long round = 0; round < options.number("rounds", 3); ++round)
            for (std::size_t column = 0; column < factors.size(); ++column)
                calls.run(by_keys ? keys * factors.at(column) : 1, by_keys ? 1 : rows * factors.at(column),
                          column);
        calls.print(by_keys ? fmt::format("Per key, for {} keys", keys)
                            : fmt::format("Per row, for {} rows of one key", rows));
    }
}

} // namespace
} // namespace muster::bench

int main(int argc, char** argv) { muster::bench::run({muster::bench::program, argc, argv}); }
