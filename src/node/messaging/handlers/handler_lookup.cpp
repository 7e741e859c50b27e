// SPDX-License-Identifier: Apache-2.0
#include "handler_lookup.hpp"

#include "net/application_calls.hpp"
#include "node/messaging/common/via_path.hpp"
#include "wire/watch_path.hpp"
#include <algorithm>
#include <array>
#include <boost/container/static_vector.hpp>

namespace muster {
namespace {

/// Copies of tells, whose targets lack the uid. Unlike an array, it is not initialised first.
using PlainTells = boost::container::static_vector<ReceivedTell, HandlerTable::queries_max>;

void call_noting_failures(RemoteMessageSink& sink, std::span<const ReceivedTell> tells,
                          BatchFailures& failures) {
    try {
        net::note_application_call();
        sink.deliver_batch(tells);
    } catch (...) {
        failures.note(tells.front().target_path, tells.size());
    }
}

} // namespace

bool HandlerLookup::is_for_node(const ReceivedTell& tell) const noexcept {
    const std::string_view path = own_path(tell.target_path);
    return port_ != nullptr && is_reserved(path) &&
           (path == watch_path || path.starts_with(via_path_front) || wire::ask_number(path, tell.ask) ||
            is_service_path(path) || path.starts_with(incarnation_path_front));
}

std::string HandlerLookup::list_paths(std::span<const ReceivedTell> tells) const {
    constexpr std::size_t listed_max = 8;
    boost::container::static_vector<std::string_view, listed_max> listed;
    std::string text;
    for (const ReceivedTell& tell : tells) {
        const std::string_view path = own_path(tell.target_path);
        if (std::ranges::count(listed, path) > 0) continue;
        if (listed.size() == listed_max) return text + " or another";
        text.append(listed.empty() ? "" : " or ").append(path);
        listed.push_back(path);
    }
    return text;
}

void HandlerLookup::find_by_paths(std::span<const ReceivedTell> tells, std::span<Found> found) const {
    std::array<HandlerTable::Query, HandlerTable::queries_max> queries;
    std::size_t count = 0;
    for (std::size_t i = 0; i < tells.size(); ++i) {
        if (found[i].slot) continue;
        const std::string_view path = own_path(tells[i].target_path);
        if (may_have_handler(path)) queries[count++] = {path, &found[i]};
    }
    if (count == 0) return;

    table_.find(std::span{queries}.first(count));
    for (std::size_t i = 0; i < tells.size(); ++i) {
        if (found[i].slot && is_foreign_prefix(*found[i].slot, tells[i])) found[i] = {};
        if (!found[i].slot) continue;
        prefetch_closure(found[i].slot->handler);
        if (owns_tags_ && tells[i].target_tag) *tells[i].target_tag = table_.tag_of(found[i]);
    }
}

/// An application's prefix, such as "/", does not cover the paths of services.
bool HandlerLookup::is_foreign_prefix(const HandlerTable::Slot& slot,
                                      const ReceivedTell& tell) const noexcept {
    return slot.path.match() == HandlerTable::Match::Prefix && is_service_path(own_path(tell.target_path)) &&
           !is_service_path(slot.path.text());
}

bool HandlerLookup::names_incarnation(const ReceivedTell& tell) const noexcept {
    return port_ != nullptr && port_->without_address(tell.target_path).starts_with(incarnation_path_front);
}

void HandlerLookup::give_to_sink(RemoteMessageSink& sink, std::span<const ReceivedTell> tells,
                                 AskAdmission& admission, BatchFailures& failures) const {
    if (!any_may_expire(tells)) return call_sink(sink, tells, failures);

    std::size_t begin = 0;
    for (std::size_t i = 0; i < tells.size(); ++i) {
        if (!may_expire(tells[i]) || admission.admits(Delivery::of(tells[i]), *port_)) continue;
        if (i != begin) call_sink(sink, tells.subspan(begin, i - begin), failures);
        begin = i + 1;
    }
    if (begin != tells.size()) call_sink(sink, tells.subspan(begin), failures);
}

void HandlerLookup::call_sink(RemoteMessageSink& sink, std::span<const ReceivedTell> tells,
                              BatchFailures& failures) const {
    if (std::ranges::none_of(tells, [this](const ReceivedTell& tell) { return names_incarnation(tell); }))
        return call_noting_failures(sink, tells, failures);

    PlainTells plain;
    for (const ReceivedTell& tell : tells) {
        plain.push_back(tell);
        if (names_incarnation(tell)) plain.back().target_path = own_path(tell.target_path);
        if (plain.size() != PlainTells::static_capacity && &tell != &tells.back()) continue;
        call_noting_failures(sink, {plain.data(), plain.size()}, failures);
        plain.clear();
    }
}

bool HandlerLookup::try_give_all_to_sink(RemoteMessageSink& sink, std::span<const ReceivedTell> tells) const {
    if (port_ == nullptr || tells.size() > PlainTells::static_capacity) return false;
    const IncarnationPrefix& own = port_->prefix();
    PlainTells plain;
    for (const ReceivedTell& tell : tells) {
        std::string_view target = tell.target_path;
        if (own.begins(target)) target.remove_prefix(own.text().size());
        if (is_reserved(port_->without_address(target))) return false;
        plain.emplace_back(tell).target_path = target;
    }

    BatchFailures failures;
    call_noting_failures(sink, {plain.data(), plain.size()}, failures);
    failures.report();
    return true;
}

} // namespace muster
