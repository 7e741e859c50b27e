// SPDX-License-Identifier: Apache-2.0
#include "kept_replies.hpp"

#include <algorithm>

namespace muster::sharding {

KeptReplies::KeptReplies(std::vector<StoredReminder> recent_rows, bool has_archive)
    : has_archive_(has_archive) {
    std::vector<KeptReply> replies;
    replies.reserve(recent_rows.size());
    for (StoredReminder& row : recent_rows) replies.push_back(std::get<KeptReply>(parse_row(std::move(row))));
    std::ranges::sort(replies, {},
                      [](const KeptReply& reply) { return std::tie(reply.kept_at, reply.name); });
    for (KeptReply& reply : replies) append(std::move(reply));
}

bool KeptReplies::knows(std::string_view name) const {
    return !has_archive_ || recent_by_name_.contains(name) || leaving_.contains(name) ||
           looked_up_.contains(name);
}

const KeptReply* KeptReplies::find(std::string_view name, WallTime now) const {
    const auto unless_expired = [now](const KeptReply& reply) {
        return reply.expires_at > now ? &reply : nullptr;
    };
    if (const auto recent = recent_by_name_.find(name); recent != recent_by_name_.end())
        return unless_expired(*recent->second);
    if (const auto leaving = leaving_.find(name); leaving != leaving_.end())
        return unless_expired(leaving->second);
    const auto archived = looked_up_.find(name);
    if (archived == looked_up_.end()) return nullptr;
    const std::optional<KeptReply>& reply = archived->second;
    return reply ? unless_expired(*reply) : nullptr;
}

void KeptReplies::take_lookup(const std::vector<std::string>& names, std::vector<StoredReminder> rows) {
    for (const std::string& name : names) looked_up_[name];
    for (StoredReminder& row : rows) {
        std::optional<KeptReply>& reply = looked_up_[row.name];
        reply = std::get<KeptReply>(parse_row(std::move(row)));
    }
}

void KeptReplies::forget_expired(WallTime now) {
    while (!recent_.empty() && recent_.front().expires_at <= now) take(recent_.begin());
}

std::vector<std::string> KeptReplies::add(KeptReply reply) {
    looked_up_.erase(reply.name);
    if (const auto expired = recent_by_name_.find(reply.name); expired != recent_by_name_.end())
        take(expired->second);
    append(std::move(reply));

    std::vector<std::string> pushed_out;
    while (recent_.size() > recent_count_max || (recent_bytes_ > recent_bytes_max && recent_.size() > 1)) {
        KeptReply oldest = take(recent_.begin());
        leaving_.insert_or_assign(pushed_out.emplace_back(oldest.name), std::move(oldest));
    }
    return pushed_out;
}

void KeptReplies::note_archived(const std::vector<std::string>& names) {
    for (const std::string& name : names) leaving_.erase(name);
    has_archive_ = has_archive_ || !names.empty();
}

void KeptReplies::append(KeptReply reply) {
    recent_bytes_ += reply.bytes.size() + reply.shape.size() + reply.ask_digest.size();
    const auto at = recent_.insert(recent_.end(), std::move(reply));
    recent_by_name_.emplace(at->name, at);
}

KeptReply KeptReplies::take(List::iterator reply) {
    recent_by_name_.erase(reply->name);
    recent_bytes_ -= reply->bytes.size() + reply->shape.size() + reply->ask_digest.size();
    KeptReply taken = std::move(*reply);
    recent_.erase(reply);
    return taken;
}

WallTime expiry_of_reply(WallTime now, std::chrono::milliseconds kept_for) noexcept {
    const std::chrono::milliseconds step =
        std::min<std::chrono::milliseconds>(kept_for, std::chrono::minutes{1});
    WallTime expiry = now + kept_for + step;
    expiry.ms -= expiry.ms % step.count();
    return expiry;
}

} // namespace muster::sharding
