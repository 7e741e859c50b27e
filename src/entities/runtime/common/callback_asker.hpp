// SPDX-License-Identifier: Apache-2.0
#pragma once
#include "node/node_internals.hpp"
#include <atomic>

namespace muster::sharding {

/// An asker that calls `done` once, on the completing thread and possibly under its locks. So `done` only
/// posts.
inline NodeInternals::Asker callback_asker(UniqueFunction<void(result<Answer>)> done) {
    class Asker final : public detail::Completable<result<Answer>> {
    public:
        explicit Asker(UniqueFunction<void(result<Answer>)> call) noexcept : call_(std::move(call)) {}
        void complete(result<Answer> answer) override {
            if (!is_over_.exchange(true)) call_(std::move(answer));
        }
        bool is_over() const noexcept override { return is_over_; }

    private:
        UniqueFunction<void(result<Answer>)> call_;
        std::atomic<bool> is_over_{false};
    };
    return std::make_shared<Asker>(std::move(done));
}

/// The same for a member function's worth of work on the node's loop, unless `owner` is gone by then.
template <class Owner, class Done>
NodeInternals::Asker node_loop_asker(const NodeInternals& node, std::weak_ptr<Owner> owner, Done done) {
    return callback_asker([node, owner = std::move(owner), done = std::move(done)](result<Answer> answer) {
        node.post([owner, done, answer = std::move(answer)] {
            if (const auto alive = owner.lock()) done(*alive, answer);
        });
    });
}

} // namespace muster::sharding
