// SPDX-License-Identifier: Apache-2.0
#include "commands.hpp"

#include "inspection.hpp"
#include "sharding/actors/persistence/row.hpp"

namespace muster::sharding {
namespace {

/// A quarter of what one commit may change.
constexpr std::size_t erased_rows_per_commit = 16'384;

class StopCommand : public KeyCommand {
public:
    StopCommand(const Cell& cell, Responder asker) : asker_(std::move(asker)) {
        const PendingWork* const pending = cell.pending_if_any();
        facts_ = fmt::format(R"("stopped":{})",
                             !cell.life().is_inactive() ||
                                 (pending && pending->inheritance && pending->inheritance->has_state));
    }

    boost::asio::awaitable<void> run(EntityPort& /*key*/, std::optional<Inheritance>& inheritance) override {
        if (inheritance && inheritance->is_unsaved)
            throw ErrorException{{Errc::io, {}, "its state stays in memory until the store has saved it"}};
        inheritance.reset();
        co_return;
    }

    void finish(const std::optional<Error>& failure) final {
        if (failure) return asker_.fail(for_asker(*failure));
        const std::string text = '{' + facts_ + '}';
        asker_.reply({.manifest = reply_manifest, .payload = payload_of(text)});
    }

protected:
    void add_facts(std::string_view members) { facts_.append(",").append(members); }

private:
    Responder asker_;
    std::string facts_;
};

/// It never decodes the state, so it also erases one that no entity can start with.
class EraseCommand final : public StopCommand {
public:
    using StopCommand::StopCommand;

    boost::asio::awaitable<void> run(EntityPort& key, std::optional<Inheritance>& inheritance) override {
        if (key.context().storage) {
            auto erasing = erase_row(key, inheritance ? inheritance->version : 0);
            co_await std::move(erasing);
        }
        inheritance.reset();
        add_facts(fmt::format(R"("erasedState":{},"erasedReminders":{},"sendCount":{})", had_state_,
                              reminders_, sends_));
    }

private:
    /// The new claim fences the writes that earlier entities have left under way.
    boost::asio::awaitable<void> erase_row(EntityPort& key, std::uint64_t known_version) {
        Row row{key};
        auto load = row.load(known_version);
        const StoredState stored = co_await std::move(load);
        had_state_ = stored.state.has_value();
        auto read = row.read_rows(end_of_time);
        auto rows = co_await std::move(read);
        const bool has_commits = needs_commits(key.context().type);
        TurnChanges changes;
        for (StoredReminder& one : rows) {
            ReminderChange removal = removal_of(one.name);
            const StoredRow parsed = parse_row(std::move(one));
            if (const auto* const reminder = std::get_if<ReminderMessage>(&parsed)) {
                ++reminders_;
                key.context().meter->note_attempt(key.key(), title_of(*reminder), std::nullopt);
            } else if (std::holds_alternative<SentMessage>(parsed)) {
                ++sends_; // it stays, because its sender has committed it
                continue;
            }
            if (has_commits) changes.reminders.push_back(removal);
            if (has_commits && changes.reminders.size() < erased_rows_per_commit) continue;
            auto write =
                has_commits ? row.commit(std::exchange(changes, {})) : row.write_reminder(std::move(removal));
            co_await std::move(write);
        }
        if (!had_state_ && changes.reminders.empty()) co_return row.release_if_unused();
        changes.erases = true;
        auto last = changes.reminders.empty() ? row.write(std::nullopt) : row.commit(std::move(changes));
        co_await std::move(last);
    }

    bool had_state_ = false;
    std::size_t reminders_ = 0;
    std::size_t sends_ = 0;
};

} // namespace

void stop_entity(Cell& cell, Responder asker) {
    cell.submit(std::make_unique<StopCommand>(cell, std::move(asker)));
}

void erase_entity(Cell& cell, Responder asker) {
    cell.submit(std::make_unique<EraseCommand>(cell, std::move(asker)));
}

} // namespace muster::sharding
