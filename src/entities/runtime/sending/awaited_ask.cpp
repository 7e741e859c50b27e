// SPDX-License-Identifier: Apache-2.0
/// The library's part of an ask that a coroutine awaits.
#include "encoded_ask.hpp"
#include "entities/runtime/turns/turns.hpp"
#include "entities/shards/group/named_ask.hpp"

namespace muster {
namespace sharding {
namespace {

class RoutedAsk final : public detail::AwaitedAsk {
public:
    RoutedAsk(const detail::ActorLink& link, std::string_view key, const detail::ActorMessage& message,
              std::chrono::milliseconds timeout)
        : ask_(link, key, message, timeout, detail::ActorLink::Purpose::AwaitedAsk) {}

    void send(const std::shared_ptr<AwaitedAsk>& self, const boost::asio::any_io_executor& executor,
              boost::asio::cancellation_slot slot) override {
        const NodeInternals::Asker asker = self; // the coroutine may end on another thread meanwhile
        release_before_awaiting();
        error = ask_.take_refusal();
        if (error) [[unlikely]]
            return resume(handler.data(), Resume::Post);
        context_ = &boost::asio::query(executor, boost::asio::execution::context);
        // Another node of this process completes the ask on a loop of its own.
        if (Turn* const turn = Turns::current_on(executor);
            turn && &turn->context().node.config() == &group().node().config())
            turn_ = turn;
        if (slot.is_connected())
            slot.assign([this, weak = std::weak_ptr{self}](boost::asio::cancellation_type) {
                if (const auto kept = weak.lock()) cancel();
            });
        ask_.send(asker);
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
        return undecodable_reply(group().options().name, ask_.key(), std::move(why));
    }

private:
    ShardGroup::Impl& group() const noexcept { return ask_.sender().group(); }

    /// False if the ask is over.
    bool take(result<Answer>& answer) {
        if (is_over_.exchange(true)) return false;
        if (answer) [[likely]] {
            reply = std::move(answer->payload);
            return true;
        }
        error = std::make_unique<Error>(std::move(answer).error());
        name_recipient(*error, group().options().name, ask_.shard(), ask_.key());
        group().meter().note_failed_ask(*error);
        return true;
    }
    void cancel() {
        if (is_over_.exchange(true)) return;
        error = std::make_unique<Error>(Error{Errc::cancelled, {}, {}, {}});
        resume(handler.data(), Resume::Post);
    }

    const void* context_ = nullptr;
    Turn* turn_ = nullptr; ///< kept by the handler's executor
    std::atomic<bool> is_over_{false};
    EncodedAsk ask_;
};

} // namespace
} // namespace sharding

std::shared_ptr<detail::AwaitedAsk>
detail::ActorLink::prepare_awaited(std::string_view key, const ActorMessage& message,
                                   std::chrono::milliseconds timeout) const {
    return std::make_shared<sharding::RoutedAsk>(*this, key, message, timeout);
}

} // namespace muster
