// SPDX-License-Identifier: Apache-2.0
#include "confirmations.hpp"

#include "filters.hpp"
#include <algorithm>
#include <utility>
#include <vector>

namespace muster::topics {

Confirmations::Confirmations(NodeInternals services, FindUnaware find_unaware)
    : services_(std::move(services)), find_unaware_(std::move(find_unaware)) {}

void Confirmations::add(Request request, std::chrono::milliseconds timeout, Caller caller) {
    Call call{std::move(request), detail::Completer<result<void>>{std::move(caller)}};
    services_.post([weak = weak_from_this(), call = std::move(call), timeout]() mutable {
        if (const auto self = weak.lock()) self->begin(std::move(call), timeout);
    });
}

void Confirmations::begin(Call call, std::chrono::milliseconds timeout) {
    std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls) {
        calls_ = calls = std::make_shared<Calls>();
        check_periodically(calls);
    }
    if (calls->by_id.size() == calls_max)
        return call.complete(Error{Errc::limit_reached, subject_of(call.request.topic),
                                   "too many calls of async_subscribed are waiting"});
    const std::uint64_t id = ++last_id_;
    calls->by_id.emplace(id, std::move(call));
    check(id, false);
    const auto found = calls->by_id.find(id);
    if (found == calls->by_id.end()) return;
    calls->by_topic.emplace(found->second.request.topic, id);
    found->second.timer = services_.call_after(timeout, [weak = weak_from_this(), id] {
        if (const auto self = weak.lock()) self->check(id, true);
    });
}

void Confirmations::check(std::uint64_t id, bool is_last_time) {
    const std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls || !calls->by_id.contains(id)) return;
    Call& call = calls->by_id.at(id);
    calls->by_awaited.erase({call.awaited, call.request.topic, id});
    const result<std::optional<UniqueAddress>> found = find_unaware_(call.request, call.confirmed);
    const std::optional<UniqueAddress> unaware = found ? *found : std::nullopt;
    if (!unaware) {
        call.complete(found ? result<void>{} : found.error());
    } else if (is_last_time) {
        call.complete(Error{Errc::timed_out, subject_of(call.request.topic),
                            *unaware == services_.snapshot().self()
                                ? "this node has not joined a cluster"
                                : unaware->address().to_string() + " has not confirmed the subscription"});
    } else if (!call.complete.pending->is_over()) {
        call.awaited = *unaware;
        calls->by_awaited.emplace(call.awaited, call.request.topic, id);
        return;
    }
    calls->by_topic.erase({call.request.topic, id});
    calls->by_id.erase(id);
}

void Confirmations::on_progress(const UniqueAddress& member) {
    const std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls) return;
    std::vector<std::uint64_t> ids;
    for (auto at = calls->by_awaited.lower_bound({member, std::string{}, 0});
         at != calls->by_awaited.end() && std::get<UniqueAddress>(*at) == member; ++at)
        ids.push_back(std::get<std::uint64_t>(*at));
    check_each(std::move(ids));
}

void Confirmations::on_acknowledged(const UniqueAddress& member, std::span<const Change> changes) {
    const std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls) return;
    std::vector<std::uint64_t> ids;
    for (const Change& change : changes) {
        const auto end = calls->by_awaited.upper_bound({member, change.topic, last_id_});
        for (auto at = calls->by_awaited.lower_bound({member, change.topic, 0}); at != end; ++at)
            ids.push_back(std::get<std::uint64_t>(*at));
    }
    check_each(std::move(ids));
}

void Confirmations::check_each(std::vector<std::uint64_t> ids) {
    std::ranges::sort(ids);
    for (const std::uint64_t id : ids) check(id, false);
}

void Confirmations::check_topic(const std::string& topic) {
    const std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls) return;
    std::vector<std::uint64_t> ids;
    const auto end = calls->by_topic.upper_bound({topic, last_id_});
    for (auto at = calls->by_topic.lower_bound({topic, 0}); at != end; ++at) ids.push_back(at->second);
    check_each(std::move(ids));
}

void Confirmations::check_all() {
    const std::shared_ptr<Calls> calls = calls_.lock();
    if (!calls) return;
    for (auto at = calls->by_id.begin(); at != calls->by_id.end();) check((at++)->first, false);
}

void Confirmations::check_all_soon() {
    services_.post([self = shared_from_this()] { self->check_all(); });
}

void Confirmations::check_soon(std::string topic) {
    services_.post([self = shared_from_this(), topic = std::move(topic)] { self->check_topic(topic); });
}

/// Also notices what no input announces, such as a cancelled call.
void Confirmations::check_periodically(std::shared_ptr<Calls> calls) {
    auto again = [weak = weak_from_this(), calls = std::move(calls)] {
        const auto self = weak.lock();
        if (!self) return;
        self->check_all();
        if (calls->by_id.empty())
            self->calls_.reset();
        else
            self->check_periodically(calls);
    };
    services_.call_after(check_interval, std::move(again)).detach();
}

} // namespace muster::topics
