// SPDX-License-Identifier: Apache-2.0
#include "commands.hpp"

#include "base/utf8.hpp"
#include "entities/runtime/store_access/row.hpp"
#include "entities/store/call.hpp"
#include "wire/entity_commands.hpp"
#include <boost/json/serialize.hpp>

namespace muster::sharding {
namespace {

static_assert(command_id_bytes_max == store::name_bytes_max);
static_assert(key_list_manifest == detail::list_keys_manifest);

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
                              counts_.reminders, counts_.sends));
    }

private:
    /// The new claim fences the writes that earlier entities have left under way.
    boost::asio::awaitable<void> erase_row(EntityPort& key, std::uint64_t known_version) {
        Row row{key};
        auto load = row.load(known_version);
        const StoredEntityRow loaded = co_await std::move(load);
        had_state_ = loaded.stored.state.has_value();
        auto counting = row.count_waiting_rows();
        counts_ = co_await std::move(counting);
        // Sends stay, because their senders have committed them.
        auto removing = remove_reminders(key, row);
        co_await std::move(removing);
        // Kept replies lose only their contents, so that a retry does not run again.
        if (counts_.kept_replies > 0 || loaded.has_archived_replies) {
            CheckedTurnChanges changes{.changes = {.erases = true}, .erased_reply = erased_reply_record()};
            auto committing = row.commit(std::move(changes));
            co_await std::move(committing);
        } else if (had_state_) {
            auto erasing = row.write(std::nullopt);
            co_await std::move(erasing);
        }
        row.release_if_unused();
    }

    static boost::asio::awaitable<void> remove_reminders(EntityPort& key, Row& row) {
        for (bool has_more = true; has_more;) {
            std::vector<ReminderChange> removals;
            auto visiting =
                visit_reminders(row, end_of_time, [&key, &removals](const ReminderMessage& reminder) {
                    key.context().meter->note_attempt(key.key(), title_of(reminder), std::nullopt);
                    removals.push_back(removal_of(reminder.name));
                    return removals.size() < erased_rows_per_commit;
                });
            co_await std::move(visiting);
            has_more = removals.size() == erased_rows_per_commit;
            auto writing = write_rows(row, RowWrites::InOneCommit, std::move(removals), key.wall_now());
            co_await std::move(writing);
        }
    }

    bool had_state_ = false;
    WaitingRowCounts counts_;
};

/// For a key whose entity takes no stored messages, as when it cannot start.
class ResolveCommand final : public KeyCommand {
public:
    ResolveCommand(Cell& cell, Resolution resolution) noexcept
        : cell_(cell), resolution_(std::move(resolution)) {}

    boost::asio::awaitable<void> run(EntityPort& key, std::optional<Inheritance>& inheritance) override {
        Row row{key};
        auto loading = row.load(inheritance ? inheritance->version : 0);
        co_await std::move(loading);
        try {
            auto resolving = resolve(key, row, row_writes_of(key.context().type), resolution_);
            co_await std::move(resolving);
        } catch (const ErrorException&) {
            row.release_if_unused(); // a mistyped key leaves no row
            throw;
        }
    }

    void finish(const std::optional<Error>& failure) override {
        if (failure) return resolution_.done(*failure);
        cell_.pending().enqueue({std::string{wake_manifest}, encode_record(Wake{})});
    }

private:
    Cell& cell_;
    Resolution resolution_;
};

} // namespace

void stop_entity(Cell& cell, Responder asker) {
    cell.submit(std::make_unique<StopCommand>(cell, std::move(asker)));
}

void erase_entity(Cell& cell, Responder asker) {
    cell.submit(std::make_unique<EraseCommand>(cell, std::move(asker)));
}

void resolve_stored_messages(Cell& cell, Resolution resolution, Responder asker) {
    resolution.done = [action = resolution.action, to = std::make_shared<Responder>(std::move(asker))](
                          const result<std::vector<std::string>>& manifests) {
        if (!manifests) return to->fail(for_asker(manifests.error()));
        boost::json::object facts;
        if (action == Resolution::Action::RetryFailing) {
            facts["retriedCount"] = manifests->size();
        } else {
            facts[action == Resolution::Action::Retry ? "retried" : "discarded"] = !manifests->empty();
            if (!manifests->empty()) facts["message"] = to_utf8(manifests->front());
        }
        const std::string text = boost::json::serialize(facts);
        to->reply({.manifest = reply_manifest, .payload = payload_of(text)});
    };
    if (!cell.context().storage || cell.life().takes_stored_messages())
        return cell.saving().resolve(std::move(resolution));
    cell.submit(std::make_unique<ResolveCommand>(cell, std::move(resolution)));
}

} // namespace muster::sharding
