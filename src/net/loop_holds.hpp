// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LoopHolds counts the operations that another thread may still complete on a loop (runtime.md, Loops that
/// outlive their Runtime). While one of them has a *hold*, the end of the Runtime does not free the loop.
#include <boost/asio/execution_context.hpp>
#include <memory>

namespace muster::net {

/// Thread-safe.
class LoopHolds final : public boost::asio::execution_context::service {
public:
    using key_type = LoopHolds;
    static inline boost::asio::execution_context::id id;

    explicit LoopHolds(boost::asio::execution_context& loop) : service(loop) {}
    static const LoopHolds& of(boost::asio::execution_context& loop) {
        return boost::asio::use_service<LoopHolds>(loop);
    }

    /// The hold lasts as long as the result, which may outlive the loop.
    std::shared_ptr<const void> take() const noexcept { return token_; }
    /// If false, all that the holders have done with the loop happens before the return.
    bool has_any() const noexcept {
        const std::shared_ptr<const void> own = take(); // its release synchronises, and use_count() does not
        return own.use_count() > 2;
    }

private:
    void shutdown() override {}

    const std::shared_ptr<const void> token_ = std::make_shared<char>();
};

} // namespace muster::net
