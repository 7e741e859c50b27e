// SPDX-License-Identifier: Apache-2.0
/// An operator's stop and erase: the Cell passivates its entity, and obeys before the next one starts.
#include "inspection.hpp"
#include "sharding/actors/actor_host.hpp"
#include "sharding/actors/durable/row_names.hpp"
#include "sharding/actors/persistence/row.hpp"

namespace muster::sharding {

void Cell::take_order(bool erases, Responder asker) {
    if (is_borrowed() || place_ != Place::Home) return asker.fail(key_is_moving());
    Pending& state = pending();
    if (state.order)
        return asker.fail({Errc::limit_reached, {}, "an earlier stop or erase of this key is under way"});
    const bool is_in_memory = !is_absent() || (state.inheritance && state.inheritance->has_state);
    state.order = std::make_unique<Order>(Order{std::move(asker), erases, is_in_memory});
    if (!is_absent()) doom(Fate::Idle);
}

bool Cell::obey() {
    if (place_ != Place::Home) {
        std::exchange(pending_->order, nullptr)->asker.fail(key_is_moving());
    } else if (pending_->order->erases && host_.context().storage) {
        row_ = std::make_unique<Row>(*this);
        phase_ = Phase::Sealing;
        run_hook(Turn::Kind::Seal, "erase", erasing());
    } else if (pending_->inheritance && pending_->inheritance->is_unsaved) {
        end_order(Error{Errc::io, {}, "its state stays in memory until the store has saved it"});
    } else {
        end_order(std::nullopt);
    }
    return true;
}

/// The new claim fences the writes that earlier entities have left under way.
boost::asio::awaitable<void> Cell::erasing() {
    constexpr std::size_t commit_rows_max = 16'384;
    Order& order = *pending_->order;
    auto load =
        row_->load(host_.next_fence(shard()), pending_->inheritance ? pending_->inheritance->version : 0);
    const StoredState stored = co_await std::move(load);
    order.had_state = stored.state.has_value();
    auto read = row_->read_reminders(end_of_time);
    const auto rows = co_await std::move(read);
    TurnChanges changes;
    for (const StoredReminder& row : rows.value()) {
        // A send belongs to a turn that its sender has committed.
        if (row.name.starts_with(send_name_front)) {
            ++order.sends;
            continue;
        }
        if (!row.name.starts_with(reply_name_front)) ++order.reminders;
        host_.context().meter->note_attempt(key(), "reminder " + row.name, std::nullopt);
        if (!host_.context().type.is_durable) { // its store may lack commit_turns()
            auto removal = row_->write_reminder({.name = row.name});
            co_await std::move(removal);
            continue;
        }
        changes.reminders.push_back({.name = row.name});
        if (changes.reminders.size() < commit_rows_max) continue;
        auto part = row_->commit(std::exchange(changes, {}));
        co_await std::move(part);
    }
    if (order.had_state || !changes.reminders.empty()) {
        changes.erases = true;
        auto last = changes.reminders.empty() ? row_->write(std::nullopt) : row_->commit(std::move(changes));
        co_await std::move(last);
    } else if (place_ == Place::Home && !has_letters()) {
        row_->release_if_unused();
    }
}

void Cell::end_order(const std::optional<Error>& failure) {
    const std::unique_ptr<Order> order = std::move(pending_->order);
    phase_ = Phase::Absent;
    retire(failure ? std::move(pending_->inheritance) : std::nullopt, failure);
    if (failure) return order->asker.fail(for_asker(*failure));
    std::string text = fmt::format(R"({{"stopped":{})", order->was_in_memory);
    if (order->erases)
        text += fmt::format(R"(,"erasedState":{},"erasedReminders":{},"sendCount":{})", order->had_state,
                            order->reminders, order->sends);
    text += '}';
    order->asker.reply({.manifest = reply_manifest, .payload = payload_of(text)});
}

} // namespace muster::sharding
