// SPDX-License-Identifier: Apache-2.0
#include "local_replies.hpp"

#include "base/what_of.hpp"
#include "node/messaging/common/via_path.hpp"
#include <muster/wire/frame.hpp>
#include <muster/wire/payload_sink.hpp>

namespace muster {
namespace {

/// More than these pile up only for a loop that is stuck.
constexpr std::size_t local_replies_max = 4 * Asks::asks_max;
constexpr std::size_t local_reply_bytes_max = std::size_t{1} << 30U;

} // namespace

LocalReplies::LocalReplies(std::shared_ptr<SendPort> port, std::size_t loop)
    : Feed("the completion of an ask", port->loops[loop]->inbox()), port_(std::move(port)),
      loop_(*port_->loops[loop]) {}

bool LocalReplies::add(std::uint64_t number, const Tell& reply) {
    if (wire::tell_frame_bytes(reply) - wire::frame_header_bytes > port_->tell_bytes_max ||
        reply.trace_context.size() > trace_context_bytes_max || loop_.is_stopped()) [[unlikely]]
        return false;
    // The reader of a forwarded reply needs the sender path, which this queue does not keep.
    if (reply.sender_path && parse_via_path(wire::path_of(*reply.sender_path))) [[unlikely]]
        return false;
    const bool is_shared =
        reply.payload_owner != nullptr && reply.payload.size() >= wire::PayloadSink::shared_bytes_min;
    return push({number, std::string{reply.manifest},
                 is_shared ? Slice{reply.payload, reply.payload_owner} : Slice::copy_of(reply.payload)});
}

bool LocalReplies::push(Reply&& reply) {
    std::unique_lock lock{mutex_};
    if (added_.size() >= local_replies_max || added_bytes_ >= local_reply_bytes_max) return false;
    added_bytes_ += added_.emplace_back(std::move(reply)).payload.size();
    const bool was_scheduled = std::exchange(is_scheduled_, true);
    lock.unlock();
    if (!was_scheduled) schedule(shared_from_this());
    return true;
}

bool LocalReplies::serve(const mail::Caller& /*caller*/) noexcept {
    if (taken_.empty()) {
        const std::scoped_lock lock{mutex_};
        taken_.swap(added_);
        added_bytes_ = 0;
    }
    const Reply& reply = taken_[served_++];
    try {
        if (reply.number != 0)
            loop_.answer(reply.number,
                         {.manifest = reply.manifest,
                          .payload = reply.payload.bytes(),
                          .payload_owner = reply.payload.owner(),
                          .from = &loop_.self(port_->published)},
                         *port_);
    } catch (...) {
        port_->note_handler_failed(wire::ask_path_front, what_of(std::current_exception()));
    }
    if (served_ < taken_.size()) return true;
    taken_.clear();
    served_ = 0;
    const std::scoped_lock lock{mutex_};
    return is_scheduled_ = !added_.empty();
}

} // namespace muster
