// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LocalReplies: takes the replies of this node's entities straight to the loop that has asked.
#include "send_port.hpp"

namespace muster {

/// Any thread.
class LocalReplies final : public mail::Feed, public std::enable_shared_from_this<LocalReplies> {
public:
    LocalReplies(std::shared_ptr<SendPort> port, std::size_t loop);

    /// False if the reply is too large or too many wait. It then goes the ordinary way, which reports that.
    bool add(std::uint64_t number, const Tell& reply);
    /// Keeps `token` until the replies that wait now have been handled.
    void keep(mail::Token token) { push({.token = std::move(token)}); }

private:
    struct Reply {
        std::uint64_t number = 0; ///< 0 for a token
        std::string manifest{};
        Slice payload{};
        mail::Token token{};
    };

    bool push(Reply&& reply);
    bool serve(const mail::Caller& caller) noexcept override;

    const std::shared_ptr<SendPort> port_;
    LoopMessaging& loop_; ///< kept by port_

    // The loop's thread.
    std::vector<Reply> taken_;
    std::size_t served_ = 0;

    alignas(64) BriefMutex mutex_; ///< of everything below
    std::vector<Reply> added_;
    std::size_t added_bytes_ = 0;
    bool is_scheduled_ = false;
};

} // namespace muster
