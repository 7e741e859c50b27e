// SPDX-License-Identifier: Apache-2.0
#include "event_stream.hpp"

#include "cluster_json.hpp"
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <iterator>
#include <utility>

namespace muster::management {
namespace {

void append_event(std::string& text, const ClusterEvent& event) {
    fmt::format_to(std::back_inserter(text), "event: {}\ndata: {}\n\n", name_of(event),
                   boost::json::serialize(event_json(event)));
}

} // namespace

void EventStream::add(const ClusterEvent& event) {
    if (overflown_) return;
    if (!is_state_complete_) return state_.push_back(event);
    append_event(unread_, event);
    if (unread_.size() > unread_bytes_max_) {
        overflown_ = true;
        std::string{}.swap(unread_);
        state_.clear();
    }
    if (changed_) changed_();
}

std::string EventStream::take() {
    if (state_.empty()) return std::exchange(unread_, {});
    std::string piece;
    for (std::size_t n = 0; n < piece_events_max && !state_.empty(); ++n) {
        append_event(piece, state_.front());
        state_.pop_front();
    }
    return piece;
}

} // namespace muster::management
