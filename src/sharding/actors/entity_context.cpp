// SPDX-License-Identifier: Apache-2.0
#include "actor_host.hpp"
#include "durable/row_names.hpp"
#include "encoded.hpp"
#include "persistence/row.hpp"

namespace muster {

std::optional<std::chrono::milliseconds> EntityContext::time_left() const {
    const sharding::Call* const call = sharding::Call::current();
    if (!call || !call->time()) return std::nullopt;
    const Duration left = call->time().deadline - entity_->cell().host().loop().now();
    return std::chrono::floor<std::chrono::milliseconds>(std::max(left, Duration{}));
}

std::chrono::sys_time<std::chrono::milliseconds> EntityContext::now() const {
    const std::chrono::milliseconds since_epoch{entity_->cell().host().loop().runtime().wall_now().ms};
    return std::chrono::sys_time<std::chrono::milliseconds>{since_epoch};
}

void EntityContext::log(LogLevel level, std::string_view code, LogFields fields) const {
    const sharding::ActorContext& context = entity_->cell().host().context();
    fields.push_back({"name", context.options.name});
    fields.push_back({"key", std::string{entity_->key()}});
    context.node.log(level, code, std::move(fields));
}

void EntityContext::after_commit(UniqueFunction<void()> action) const {
    const sharding::Cell& cell = entity_->cell();
    auto output = [&cell, action = std::move(action)](const Error* failure) mutable {
        try {
            if (!failure) action();
        } catch (...) {
            cell.host().context().report(sharding::Trouble::TurnFailed, cell.key(), "after_commit",
                                         sharding::error_of_thrown(std::current_exception()));
        }
    };
    if (!cell.host().context().type.is_durable) return output(nullptr);
    sharding::Commits::of_turn(cell).hold(std::move(output));
}

void EntityContext::send(const std::type_info& tag, std::string_view key,
                         const detail::ActorMessage& message) const {
    sharding::Commits::of_turn(entity_->cell()).send(entity_->link_to(tag), key, message);
}

boost::asio::awaitable<void> EntityContext::remind_at(std::string_view name,
                                                      const detail::ActorMessage& message, WallTime due,
                                                      std::optional<std::chrono::milliseconds> period) const {
    constexpr std::size_t name_bytes_max = 200;
    if (name.size() > name_bytes_max)
        throw ErrorException{{Errc::too_large, "reminder", "use a name of at most 200 bytes"}};
    if (name.starts_with(sharding::send_name_front) || name.starts_with(sharding::reply_name_front))
        throw ErrorException{{Errc::invalid_argument, "reminder", "this name is reserved"}};
    const sharding::Cell& cell = entity_->cell();
    sharding::ReminderRecord record{std::string{message.manifest}, sharding::Encoded{message.body}.text(),
                                    period ? period->count() : 0};
    const std::string reminder{name};
    if (!period || !cell.is_starting() || (cell.commits() && cell.commits()->has_changed(reminder)))
        return cell.row().change_reminder(reminder, due, sharding::encode_record(record));
    auto keep = cell.row().keep_reminder(reminder, due, std::move(record));
    if (!cell.host().context().type.is_durable) return keep;
    sharding::Commits::of_turn(cell).after_start.emplace(reminder, std::move(keep));
    return {};
}

} // namespace muster
