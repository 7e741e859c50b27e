// SPDX-License-Identifier: Apache-2.0
#include "inspection.hpp"

#include "base/json_text.hpp"
#include "base/utf8.hpp"
#include "base/what_of.hpp"
#include "entity_store/row_names.hpp"
#include "sharding/actors/persistence/shape_registry.hpp"
#include "sharding/actors/persistence/storage.hpp"
#include "state_printer.hpp"
#include <boost/json/serialize.hpp>

namespace muster::sharding {
namespace {

/// Adds what the store has to what the host knows, and replies. On the node's loop.
struct Inspection : std::enable_shared_from_this<Inspection> {
    static constexpr std::size_t rows_max = 100;

    void start(const NodeServices& node, const Storage* storage, const std::string& key) {
        const auto store = storage ? storage->store() : nullptr;
        if (!store) return reply();
        timeout = node.call_after(std::chrono::seconds{2}, [weak = weak_from_this()] {
            if (const auto self = weak.lock()) self->give_up("no result within 2 s");
        });
        const auto done = [node, self = shared_from_this()](auto read) {
            node.post([self, read = std::move(read)]() mutable {
                if (!read) return self->give_up(read.error().message());
                self->add(*std::move(read));
                if (++self->reads == 2) self->reply();
            });
        };
        store->load_unclaimed({storage->scope(), key, {}}, done);
        store->reminders_of({storage->scope(), key, {}}, end_of_time, done);
    }

    void add(StoredState stored) {
        facts["version"] = stored.version;
        if (stored.state) facts["storedBytes"] = stored.state->size();
        if (!state) state = std::move(stored.state);
    }

    void add(std::vector<StoredReminder> rows) {
        facts["keptReplies"] =
            std::erase_if(rows, [](const auto& row) { return store::is_reply_name(row.name); });
        const auto sends =
            std::ranges::partition(rows, [](const auto& row) { return !store::is_send_name(row.name); });
        add_rows("reminder", {rows.begin(), sends.begin()});
        add_rows("send", sends);
    }

    void add_rows(const std::string& kind, std::span<StoredReminder> rows) {
        facts[kind + "Count"] = rows.size();
        const auto shown = rows.first(std::min(rows.size(), rows_max));
        std::ranges::partial_sort(rows, shown.end(), {},
                                  [](const auto& row) { return std::tie(row.due.ms, row.name); });
        boost::json::array& list = facts[kind + 's'].emplace_array();
        for (const StoredReminder& row : shown) {
            const auto decoded = decode_record<ReminderRecord>(row.message);
            const ReminderRecord record = decoded ? *decoded : ReminderRecord{};
            boost::json::object one{{"message", to_utf8(record.manifest)}, {"attempts", record.attempts}};
            if (kind == "reminder")
                one.insert(
                    {{"name", to_utf8(row.name)}, {"dueMs", row.due.ms}, {"periodMs", record.period_ms}});
            list.push_back(std::move(one));
        }
    }

    void give_up(const std::string& why) {
        facts["storeError"] = to_utf8(why);
        reply();
    }

    void reply() {
        if (!asker) return;
        auto send = [to = std::exchange(asker, {}), known = std::move(facts)](StateJson json) mutable {
            if (!json.error.empty()) known["stateError"] = to_utf8(json.error);
            const std::string text =
                json_text::with_member(boost::json::serialize(known), "state", json.text);
            to.reply({.manifest = reply_manifest, .payload = payload_of(text)});
        };
        state_printer->print(std::move(state), std::move(send));
    }

    Responder asker;
    boost::json::object facts;
    std::optional<std::string> state;
    std::optional<StatePrinter> state_printer;
    Registration timeout;
    int reads = 0;
};

} // namespace

void show_entity(Cell& cell, Responder asker) {
    // By LifeCycle::Phase.
    constexpr std::array phases{"stopped",  "starting", "running", "stopping",
                                "stopping", "stopping", "stopping"};
    const ActorContext& context = cell.context();
    const PendingWork* const pending = cell.pending_if_any();
    const auto look = std::make_shared<Inspection>();
    look->asker = std::move(asker);
    look->state_printer.emplace(context, cell.loop(),
                                cell.actor() || !context.shapes->has_incompatible_shape());
    look->facts["status"] =
        cell.is_borrowed() ? "moving" : phases.at(static_cast<std::size_t>(cell.life().phase));
    look->facts["waitingMessages"] =
        (pending ? pending->backlog.size() : 0) + (pending && pending->borrow ? pending->borrow->held : 0);
    if (const Turn* const turn = cell.exclusive_turn()) look->facts["turn"] = to_utf8(turn->manifest());
    try {
        if (cell.actor())
            look->state = cell.state().encode(context.type);
        else if (pending && pending->inheritance && pending->inheritance->has_state)
            look->state = pending->inheritance->state;
    } catch (...) {
        look->facts["stateError"] = to_utf8(what_of(std::current_exception()));
    }
    if (look->state) look->facts["memoryBytes"] = look->state->size();
    context.node.post([look, node = context.node, storage = context.storage, key = std::string{cell.key()}] {
        look->start(node, storage.get(), key);
    });
}

void list_keys(const ActorContext& context, std::string_view query, Responder asker) {
    const auto store = context.storage ? context.storage->store() : nullptr;
    if (!store) return asker.fail({Errc::not_supported, {}, "this type has no store"});
    auto decoded = decode_record<StoredKeyQuery>(query);
    if (!decoded) return asker.fail(for_asker(decoded.error()));
    auto done = [asker = std::move(asker)](const result<StoredKeyPage>& page) mutable {
        if (!page) return asker.fail(for_asker(page.error()));
        const std::string bytes = encode_record(*page);
        asker.reply({.manifest = reply_manifest, .payload = payload_of(bytes)});
    };
    store->list_stored_keys(context.storage->scope(), *std::move(decoded), std::move(done));
}

} // namespace muster::sharding
