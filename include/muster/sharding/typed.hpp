// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Values instead of bytes for Entities, Singleton and Topics, as TypedNode has them for a node.
#include <chrono>
#include <concepts>
#include <memory>
#include <muster/node/typed.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/singleton.hpp>
#include <muster/sharding/topics.hpp>
#include <string>
#include <string_view>
#include <utility>

namespace muster {

/// An Entity that receives values. `Self` has a public `on(const M&)` or `on(const M&, const Delivery&)` for
/// each of `Messages`. What that returns, if anything, goes to the sender. Any other message throws.
///
///     struct Account : muster::TypedEntity<Account, Deposit> {
///         Balance on(const Deposit& deposit) { return {cents += deposit.cents}; }
///         long cents = 0;
///     };
template <class Self, class... Messages>
class TypedEntity : public Entity {
public:
    TypedEntity() noexcept : codec_(*wire::Codec::shared_empty()) {}
    /// `codec` must outlive the entity.
    explicit TypedEntity(const wire::Codec& codec) noexcept : codec_(codec) {}

    void receive(const Delivery& message) override {
        if (!(receive_as<Messages>(message) || ...))
            throw ErrorException{TypedNode::unhandled(codec_, message.manifest())};
    }

private:
    template <class Message>
    bool receive_as(const Delivery& message) {
        if (codec_.manifest_of<Message>().value() != message.manifest()) return false;
        if (!detail::admits<Message>(detail::DeliveryShapes::of(message), codec_, message)) return true;
        const auto call = [&self = static_cast<Self&>(*this)](const Message& value,
                                                              const Delivery& delivery) {
            if constexpr (requires { self.on(value, delivery); })
                return self.on(value, delivery);
            else
                return self.on(value);
        };
        return TypedNode::handle<Message>(codec_, message, call, false);
    }

    const wire::Codec& codec_;
};

/// Sends values through an Entities, a Singleton or a Topics, which must outlive it. The functions are those
/// of the target, with the errors of Codec::encode and Codec::decode added. Copyable; any thread.
/// TypedNode::handler_for makes the handler of a singleton, or of a subscriber that needs the Codec.
///
///     const muster::Typed typed{accounts};
///     typed.async_ask<Balance>("alice", Deposit{5}, 2s, [](muster::result<Balance> balance) { .. });
template <class Target>
class Typed {
public:
    explicit Typed(const Target& target) noexcept : Typed(target, wire::Codec::shared_empty()) {}
    Typed(const Target& target, std::shared_ptr<const wire::Codec> codec) noexcept
        : target_(&target), codec_(std::move(codec)) {}

    /// As TypedNode::try_tell(): a refusal is an error.
    template <class T>
        requires std::same_as<Target, Entities>
    [[nodiscard]] result<void> try_tell(std::string_view key, const T& value) const {
        detail::TypedTell encoded{shapes(), *codec_, value, {}};
        if (!encoded) return encoded.error();
        return detail::queued_or_error(target_->tell(key, encoded.tell()), "an entity");
    }
    template <class T, boost::asio::completion_token_for<void(result<void>)> Token>
        requires std::same_as<Target, Entities>
    auto async_tell(std::string_view key, T&& value, std::chrono::milliseconds timeout, Token&& token) const {
        detail::refuse_awaited_temporary<T, Token>();
        return tell_when_room(target_->tells(), value, timeout, std::forward<Token>(token), std::string{key});
    }
    template <class Reply, class T, boost::asio::completion_token_for<void(result<Reply>)> Token>
        requires std::same_as<Target, Entities>
    auto async_ask(std::string_view key, T&& question, std::chrono::milliseconds timeout,
                   Token&& token) const {
        detail::refuse_awaited_temporary<T, Token, Reply>();
        return ask<Reply>(target_->asks(), question, timeout, std::forward<Token>(token), std::string{key});
    }

    template <class T>
        requires std::same_as<Target, Singleton>
    [[nodiscard]] result<void> try_tell(const T& value) const {
        detail::TypedTell encoded{shapes(), *codec_, value, {}};
        if (!encoded) return encoded.error();
        return detail::queued_or_error(target_->tell(encoded.tell()), "a singleton");
    }
    template <class T, boost::asio::completion_token_for<void(result<void>)> Token>
        requires std::same_as<Target, Singleton>
    auto async_tell(T&& value, std::chrono::milliseconds timeout, Token&& token) const {
        detail::refuse_awaited_temporary<T, Token>();
        return tell_when_room(target_->group().tells(), value, timeout, std::forward<Token>(token),
                              std::size_t{0}, std::string_view{});
    }
    template <class Reply, class T, boost::asio::completion_token_for<void(result<Reply>)> Token>
        requires std::same_as<Target, Singleton>
    auto async_ask(T&& question, std::chrono::milliseconds timeout, Token&& token) const {
        detail::refuse_awaited_temporary<T, Token, Reply>();
        return ask<Reply>(target_->group().asks(), question, timeout, std::forward<Token>(token),
                          std::size_t{0}, std::string_view{});
    }

    template <class T>
        requires std::same_as<Target, Topics>
    result<Topics::Published> publish(std::string_view topic, const T& value) const {
        detail::TypedTell encoded{shapes(), *codec_, value, {}};
        if (!encoded) return encoded.error();
        return target_->publish(topic, encoded.tell());
    }

private:
    /// Null for a target that has been moved from.
    wire::detail::ShapeCheck* shapes() const noexcept {
        if constexpr (std::same_as<Target, Singleton>)
            return target_->group().shapes();
        else
            return target_->shapes();
    }

    /// `to` is what the target's initiation takes before the question.
    template <class Reply, class StartAsk, class T, class Token, class... To>
    auto ask(StartAsk asks, const T& question, std::chrono::milliseconds timeout, Token&& token,
             To... to) const {
        auto fallback = std::move(asks.fallback);
        wire::detail::ShapeCheck* const declared = shapes();
        auto start = [asks = std::move(asks), codec = codec_,
                      check = declared ? declared->shared_from_this() : nullptr, timeout,
                      ... to = std::move(to)](auto handler, const auto& executor, const KeptTell& kept,
                                              const Error& error) {
            auto asker = detail::pending_completion<result<Answer>>(
                detail::DecodingHandler<Reply, decltype(handler)>{std::move(handler), codec, check},
                executor);
            if (error.code != Errc{}) return asker->complete(error);
            asks.start(to..., kept.view(), timeout, std::move(asker));
        };
        detail::TypedTell encoded{shapes(), *codec_, question, {}};
        return boost::asio::async_initiate<Token, void(result<Reply>)>(
            detail::Initiation{std::move(fallback), std::move(start)}, token, KeptTell{encoded.tell()},
            encoded.error());
    }

    template <class StartTell, class T, class Token, class... To>
    auto tell_when_room(StartTell tells, const T& value, std::chrono::milliseconds timeout, Token&& token,
                        To... to) const {
        auto fallback = std::move(tells.fallback);
        auto start = [tells = std::move(tells), timeout, ... to = std::move(to)](
                         auto handler, const auto& executor, const KeptTell& kept, const Error& error) {
            detail::start_send(std::move(handler), executor, [&](detail::SendCaller caller) {
                if (error.code != Errc{}) return caller->complete(error);
                tells.start(to..., kept.view(), timeout, std::move(caller));
            });
        };
        detail::TypedTell encoded{shapes(), *codec_, value, {}};
        return boost::asio::async_initiate<Token, void(result<void>)>(
            detail::Initiation{std::move(fallback), std::move(start)}, token, KeptTell{encoded.tell()},
            encoded.error());
    }

    const Target* target_;
    std::shared_ptr<const wire::Codec> codec_;
};

} // namespace muster
