// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/shard_group.hpp>

#include "base/setting_limits.hpp"
#include "cell/cell.hpp"
#include "common/encoded.hpp"
#include "entities/store/call.hpp"
#include "entities/store/row_names.hpp"
#include "turns/entity_timers.hpp"

namespace muster {
namespace {

void check_times(std::string_view name, std::chrono::milliseconds after,
                 std::optional<std::chrono::milliseconds> period) {
    if (after > setting_duration_max || (period && period->count() < 1))
        throw ErrorException{{Errc::invalid_argument, "timer " + std::string{name},
                              "use a time of at most a year, and a period of at least 1 ms"}};
}

} // namespace

ActorBase::ActorBase() noexcept : port_(sharding::Cell::take_constructing()) {}

sharding::Cell& ActorBase::cell() const {
    if (!port_) throw ErrorException{{Errc::closed, "entity", "it has ended, or was not started by Actors"}};
    return static_cast<sharding::Cell&>(*port_);
}

std::string_view ActorBase::key() const noexcept {
    return port_ ? port_->key() : sharding::key_of_checked_entity();
}

void ActorBase::passivate() noexcept {
    if (port_) port_->request(sharding::LifeEvent::Passivate);
}

detail::ActorLink ActorBase::link_to(const std::type_info& tag) const {
    return {port_ ? cell().host().sender_for(tag) : nullptr, &tag};
}

// NOLINTNEXTLINE(readability-convert-member-functions-to-static): it is meant for entities only
std::span<const std::byte> ActorBase::trace_context() const noexcept {
    const sharding::Call* const call = sharding::Call::current();
    return call ? call->trace_context() : std::span<const std::byte>{};
}

boost::asio::awaitable<void> ActorBase::sleep(std::chrono::milliseconds time) {
    auto wait = cell().loop().runtime().sleep_for(std::min(time, setting_duration_max));
    const result<void> slept = co_await std::move(wait);
    slept.value();
}

void ActorBase::set_timer(std::string_view name, const detail::ActorMessage& message,
                          std::chrono::milliseconds after, std::optional<std::chrono::milliseconds> period,
                          TimerOptions options) {
    check_times(name, after, period);
    cell().timers().set({std::string{name}, std::string{message.manifest},
                         sharding::Encoded{message.body}.text(), Duration{std::max(after, {})}.count(),
                         period ? Duration{*period}.count() : 0, options.keeps_alive});
}

bool ActorBase::cancel_timer(std::string_view name) noexcept {
    return port_ && static_cast<sharding::Cell*>(port_)->cancel_timer(name);
}

boost::asio::awaitable<void> ActorBase::save() { return cell().saving().save(cell()); }

boost::asio::awaitable<void> ActorBase::erase() { return cell().saving().erase(cell()); }

boost::asio::awaitable<void> ActorBase::set_reminder(std::string_view name,
                                                     const detail::ActorMessage& message,
                                                     std::chrono::milliseconds after,
                                                     std::optional<std::chrono::milliseconds> period) {
    check_times(name, after, period);
    const WallTime due = cell().wall_bounds().latest + std::max(after, {});
    return entity_context().remind_at(name, message, due, period);
}

boost::asio::awaitable<void> ActorBase::cancel_reminder(std::string_view name) {
    // No reminder can have such a name, and a send or a kept reply is not the entity's to remove.
    if (name.size() > store::name_bytes_max || store::is_send_name(name) || store::is_reply_name(name))
        return []() -> boost::asio::awaitable<void> { co_return; }();
    return cell().saving().cancel_reminder(cell(), std::string{name});
}

} // namespace muster
