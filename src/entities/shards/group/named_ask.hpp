// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NamedAsk: counts a failed ask to a shard, and names the group and the key in its error.
#include "group_impl.hpp"

namespace muster::sharding {

/// Replaces the subject of an error that the Router or the node has given to an ask, and removes the mark of
/// an interruption.
void name_recipient(Error& error, std::string_view group, std::size_t shard, std::string_view key);

class NamedAsk final : public detail::Completable<result<Answer>> {
public:
    NamedAsk(const std::shared_ptr<ShardGroup::Impl>& group, std::size_t shard, std::string_view key,
             NodeInternals::Asker asker);

    void complete(result<Answer> answer) override;
    void complete_at_once(result<Answer> answer) override;
    bool is_over() const noexcept override { return asker_->is_over(); }
    const void* context() const noexcept override { return asker_->context(); }

private:
    void note_failure(result<Answer>& answer) const;

    const std::weak_ptr<ShardGroup::Impl> group_; ///< weak, because the group's buffer may hold this ask
    const std::string name_;
    const std::string key_; ///< one byte more than is shown, if it is cut
    const std::size_t shard_;
    const NodeInternals::Asker asker_;
};

} // namespace muster::sharding
