// SPDX-License-Identifier: Apache-2.0
/// An async_tell to an entity that a coroutine awaits with use_awaitable.
#include "actor_sender.hpp"
#include <muster/node/awaited_send.hpp>

namespace muster {
namespace sharding {
namespace {

class RoutedTell final : public detail::PreparedSend {
public:
    RoutedTell(const detail::ActorLink& link, std::string_view key, const detail::ActorMessage& message,
               std::chrono::milliseconds timeout)
        : sender_(link.sender), manifest_(message.manifest), timeout_(timeout), trace_at_(key.size()),
          interleaves_(message.interleaves) {
        bytes_.append(key);
        bytes_.append(Slice{trace_context_for(link)}.text());
        payload_at_ = bytes_.size();
        if (auto ok = encode_request(bytes_, large_, link, key, message, timeout_,
                                     detail::ActorLink::Purpose::AwaitedTell);
            !ok)
            complete(std::move(ok));
    }

    void start(detail::SendCaller self) override {
        const std::shared_ptr<ActorSender> sender = std::move(sender_);
        if (has_outcome()) [[unlikely]]
            return;
        release_before_awaiting();
        const std::string_view bytes{bytes_.data(), bytes_.size()};
        const std::string_view key = bytes.substr(0, trace_at_);
        const std::string_view trace_context = bytes.substr(trace_at_, payload_at_ - trace_at_);
        const std::string_view payload = bytes.substr(payload_at_);
        if (sender->paused_keys().refuses(key, interleaves_)) [[unlikely]]
            return sender->paused_keys().tell({.fallback = {},
                                               .key = std::string{key},
                                               .manifest = manifest_,
                                               .interleaves = interleaves_,
                                               .payload = std::string{payload},
                                               .trace_context = std::string{trace_context},
                                               .timeout = timeout_},
                                              std::move(self), std::move(large_));
        ShardGroup::Impl& group = sender->group();
        const Slice large = std::move(large_);
        Tell tell{.manifest = manifest_,
                  .payload = payload_of(payload),
                  .trace_context = payload_of(trace_context)};
        const Margins margins = use_large_payload(tell, large);
        group.router().tell_when_room(shard_of_key(key, group.options().count), key, tell, timeout_,
                                      std::move(self), margins);
    }

private:
    std::shared_ptr<ActorSender> sender_; ///< null if the type is not started, which is an outcome
    const std::string_view manifest_;
    std::chrono::milliseconds timeout_;
    const std::size_t trace_at_;
    std::size_t payload_at_ = 0;
    const bool interleaves_;
    Slice large_;              ///< a large payload, with margins
    fmt::memory_buffer bytes_; ///< the key, the trace context and a small payload
};

} // namespace
} // namespace sharding

std::shared_ptr<detail::PreparedSend>
detail::ActorLink::prepare_tell(std::string_view key, const ActorMessage& message,
                                std::chrono::milliseconds timeout) const {
    return std::make_shared<sharding::RoutedTell>(*this, key, message, timeout);
}

} // namespace muster
