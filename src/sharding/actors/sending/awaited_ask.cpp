// SPDX-License-Identifier: Apache-2.0
/// The library's part of an ask that a coroutine awaits.
#include "actor_sender.hpp"
#include "sharding/actors/turns/turns.hpp"
#include "sharding/group/named_ask.hpp"

namespace muster {
namespace sharding {
namespace {

class RoutedAsk final : public detail::AwaitedAsk {
public:
    RoutedAsk(const detail::ActorLink& link, std::string_view key, const detail::ActorMessage& message,
              std::chrono::milliseconds timeout)
        : sender_(link.sender), manifest_(message.manifest), timeout_(timeout), trace_at_(key.size()),
          interleaves_(message.interleaves) {
        const auto trace = trace_context_for(link);
        payload_at_ = key.size() + trace.size();
        bytes_.resize(payload_at_);
        wire::put_bytes(wire::put_bytes(reinterpret_cast<std::byte*>(bytes_.data()), key), trace);
        if (auto ok = encode_request(bytes_, large_, link, key, message, timeout_,
                                     detail::ActorLink::Purpose::AwaitedAsk);
            !ok)
            error = std::make_unique<Error>(std::move(ok).error());
    }

    void send(const std::shared_ptr<AwaitedAsk>& self, const boost::asio::any_io_executor& executor,
              boost::asio::cancellation_slot slot) override {
        const NodeServices::Asker asker = self; // the coroutine may end on another thread meanwhile
        if (!error && sender_->paused_keys().refuses(key(), interleaves_)) [[unlikely]]
            error = std::make_unique<Error>(sender_->refuse_busy(key()));
        if (error) [[unlikely]] {
            if (sender_) sender_->group().meter().note_failed_ask(*error);
            return resume(handler.data(), Resume::Post);
        }
        context_ = &boost::asio::query(executor, boost::asio::execution::context);
        // Another node of this process completes the ask on a loop of its own.
        if (Turn* const turn = Turns::current_on(executor);
            turn && &turn->context().node.config() == &sender_->group().node().config())
            turn_ = turn;
        if (slot.is_connected())
            slot.assign([this, weak = std::weak_ptr{self}](boost::asio::cancellation_type) {
                if (const auto kept = weak.lock()) cancel();
            });
        const auto bytes = std::as_bytes(std::span{bytes_.data(), bytes_.size()});
        const Slice large = std::move(large_); // not kept until the reply
        Tell ask{.manifest = manifest_,
                 .payload = bytes.subspan(payload_at_),
                 .trace_context = bytes.first(payload_at_).subspan(trace_at_)};
        const Margins margins = use_large_payload(ask, large);
        sender_->group().router().ask(shard(), key(), ask, timeout_, asker, Router::Urgency::Ordinary,
                                      margins);
    }

    void complete(result<Answer> answer) override {
        if (take(answer)) resume(handler.data(), Resume::Post);
    }
    void complete_at_once(result<Answer> answer) override {
        if (take(answer) &&
            !(turn_ && Turns::try_resume(*turn_, [this] { resume(handler.data(), Resume::Call); })))
            resume(handler.data(), Resume::Dispatch);
    }
    bool is_over() const noexcept override { return is_over_.load(std::memory_order_relaxed); }
    const void* context() const noexcept override { return context_; }
    Error bad_reply(Error why) const override {
        return detail::ActorRequest::bad_reply(sender_->group().options().name, key(), std::move(why));
    }

private:
    std::string_view key() const noexcept { return {bytes_.data(), trace_at_}; }
    std::size_t shard() const noexcept { return shard_of_key(key(), sender_->group().options().count); }

    /// False if the ask is over.
    bool take(result<Answer>& answer) {
        if (is_over_.exchange(true)) return false;
        if (answer) [[likely]] {
            reply = std::move(answer->payload);
            return true;
        }
        error = std::make_unique<Error>(std::move(answer).error());
        name_recipient(*error, sender_->group().options().name, shard(), key());
        sender_->group().meter().note_failed_ask(*error);
        return true;
    }
    void cancel() {
        if (is_over_.exchange(true)) return;
        error = std::make_unique<Error>(Error{Errc::cancelled, {}, {}, {}});
        resume(handler.data(), Resume::Post);
    }

    const std::shared_ptr<ActorSender> sender_;
    const std::string_view manifest_;
    std::chrono::milliseconds timeout_;
    const void* context_ = nullptr;
    Turn* turn_ = nullptr; ///< kept by the handler's executor
    const std::size_t trace_at_;
    std::size_t payload_at_ = 0;
    const bool interleaves_;
    std::atomic<bool> is_over_{false};
    Slice large_;              ///< a large payload, with margins
    fmt::memory_buffer bytes_; ///< the key, the trace context and a small payload
};

} // namespace
} // namespace sharding

std::shared_ptr<detail::AwaitedAsk>
detail::ActorLink::prepare_awaited(std::string_view key, const ActorMessage& message,
                                   std::chrono::milliseconds timeout) const {
    return std::make_shared<sharding::RoutedAsk>(*this, key, message, timeout);
}

} // namespace muster
