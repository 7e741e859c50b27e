// SPDX-License-Identifier: Apache-2.0
#pragma once
/// TypedNode: tells, questions and handlers with values instead of bytes. A header of its own, because
/// Boost.Serialization slows the compilation of every file that includes it.
#include <chrono>
#include <concepts>
#include <memory>
#include <muster/node/daemon.hpp>
#include <muster/wire/codec.hpp>
#include <string>
#include <type_traits>
#include <utility>

namespace muster {

/// A node whose tells go through a Codec. Both sides register the same types. Copyable; any thread; the node
/// has to outlive it.
///
///     typed.receive<Greet>("/user/greeter", [](const Greet& who) { return Greeting{"hello " + who.name}; });
///     typed.async_ask<Greeting>(greeter, Greet{"Ada"}, 2s, [](muster::result<Greeting> answer) { .. });
class TypedNode {
public:
    TypedNode(ClusterDaemonHandle& node, std::shared_ptr<const wire::Codec> codec) noexcept
        : node_(&node), codec_(std::move(codec)) {}

    /// A copy whose tells, asks and replies use the priority lane (Tell::priority).
    [[nodiscard]] TypedNode with_priority(bool priority = true) const noexcept {
        TypedNode copy = *this;
        copy.priority_ = priority;
        return copy;
    }

    /// `handler` takes a `const T&`, and also the `const Delivery&` if it wants to. What it returns, if
    /// anything, goes to the sender. What is no T throws: it is counted, and fails a question. Errors: those
    /// of Dispatcher::receive, and not_found if T is not registered.
    template <class T, class Handler>
    result<Registration> receive(std::string path, Handler handler) {
        if (auto known = codec_->manifest_of<T>(); !known) return std::move(known).error();
        return node_->receive(std::move(path), untyped<T>(std::move(handler)));
    }
    /// The same behind a mailbox. Values are decoded and replies encoded on its executor.
    template <class T, class Handler>
    result<Registration> receive(std::string path, Handler handler, MailboxOptions mailbox) {
        if (auto known = codec_->manifest_of<T>(); !known) return std::move(known).error();
        return node_->receive(std::move(path), untyped<T>(std::move(handler)), std::move(mailbox));
    }

    /// Errors: those of Codec::encode.
    template <class T>
    result<TellResult> tell(const ActorAddress& to, const T& value, const ActorAddress& sender = {}) const {
        auto encoded = codec_->encode(value);
        if (!encoded) return std::move(encoded).error();
        Tell tell = tell_of(*encoded, priority_);
        if (!sender.is_nobody()) tell.sender_path = sender.text();
        return node_->tell(to, tell);
    }

    /// As ClusterDaemonHandle::async_ask, with those errors and the Codec's: mismatch if the answer is no
    /// Reply.
    template <class Reply, class T, boost::asio::completion_token_for<void(result<Reply>)> Token>
    auto async_ask(const ActorAddress& to, const T& question, std::chrono::milliseconds timeout,
                   Token&& token) {
        auto encoded = codec_->encode(question);
        const Tell tell = encoded ? tell_of(*encoded, priority_) : Tell{};
        return boost::asio::async_initiate<Token, void(result<Reply>)>(
            Start<Reply>{node_->executor(), node_->daemon_, codec_}, token, to, KeptTell{tell}, timeout,
            encoded ? Error{} : encoded.error());
    }

    /// As Delivery::async_reply, with those errors and the Codec's, which also fail the ask.
    template <class T, boost::asio::completion_token_for<void(result<void>)> Token>
    auto async_reply(const Delivery& to, const T& value, std::chrono::milliseconds timeout,
                     Token&& token) const {
        return initiate_reply(to.start_reply(), value, timeout, std::forward<Token>(token));
    }
    /// The same after the handler has returned: `to` is Delivery::sender().
    template <class T, boost::asio::completion_token_for<void(result<void>)> Token>
    auto async_reply(const ActorAddress& to, const T& value, std::chrono::milliseconds timeout,
                     Token&& token) const {
        return initiate_reply(node_->start_reply(to), value, timeout, std::forward<Token>(token));
    }

private:
    template <class Reply>
    using Waits = std::shared_ptr<detail::Completable<result<Reply>>>;

    /// Turns the Answer into a Reply.
    template <class Reply>
    class Decoding final : public detail::Completable<result<Answer>> {
    public:
        Decoding(Waits<Reply> asker, std::shared_ptr<const wire::Codec> codec) noexcept
            : asker_(std::move(asker)), codec_(std::move(codec)) {}
        void complete(result<Answer> answer) override { asker_->complete(decoded(answer)); }
        void complete_at_once(result<Answer> answer) override { asker_->complete_at_once(decoded(answer)); }
        bool is_over() const noexcept override { return asker_->is_over(); }

    private:
        result<Reply> decoded(const result<Answer>& answer) const {
            if (!answer) return answer.error();
            return codec_->template decode<Reply>(answer->manifest, answer->payload.bytes());
        }
        const Waits<Reply> asker_;
        const std::shared_ptr<const wire::Codec> codec_;
    };

    template <class Reply>
    struct Start {
        boost::asio::any_io_executor fallback;
        std::shared_ptr<ClusterDaemonHandle::Daemon> daemon;
        std::shared_ptr<const wire::Codec> codec;
        template <class Handler>
        void operator()(Handler handler, const ActorAddress& to, const KeptTell& question,
                        std::chrono::milliseconds timeout, const Error& error) const {
            auto asker = detail::pending_completion<result<Reply>>(std::move(handler), fallback);
            if (error.code != Errc{}) return asker->complete(error);
            ClusterDaemonHandle::start_ask(daemon, to, question.view(), timeout,
                                           std::make_shared<Decoding<Reply>>(std::move(asker), codec));
        }
    };

    template <class T, class Token>
    auto initiate_reply(detail::StartReply start, const T& value, std::chrono::milliseconds timeout,
                        Token&& token) const {
        auto encoded = codec_->encode(value);
        const Tell tell = encoded ? tell_of(*encoded, priority_) : Tell{};
        return boost::asio::async_initiate<Token, void(result<void>)>(
            std::move(start), token, KeptTell{tell}, timeout, encoded ? Error{} : encoded.error());
    }
    template <class T, class Handler>
    Dispatcher::Handler untyped(Handler handler) const {
        return [codec = codec_, priority = priority_, run = std::move(handler)](const Delivery& delivery) {
            const T value = codec->decode<T>(delivery.manifest(), delivery.payload()).value();
            answer(*codec, delivery, run, value, priority);
        };
    }
    static Tell tell_of(const wire::EncodedValue& value, bool priority) noexcept {
        return {.manifest = value.manifest,
                .payload = value.payload.bytes(),
                .payload_owner = value.payload.owner(),
                .priority = priority};
    }
    template <class Handler, class T>
    static void answer(const wire::Codec& codec, const Delivery& delivery, const Handler& handler,
                       const T& value, bool priority) {
        const auto call = [&]() -> decltype(auto) {
            if constexpr (std::invocable<const Handler&, const T&, const Delivery&>)
                return handler(value, delivery);
            else
                return handler(value);
        };
        if constexpr (std::is_void_v<decltype(call())>) {
            call();
        } else {
            const wire::EncodedValue reply = codec.encode(call()).value();
            // reply() counts a failure, and reports it to an asker.
            static_cast<void>(delivery.reply(
                {.manifest = reply.manifest, .payload = reply.payload.bytes(), .priority = priority}));
        }
    }

    ClusterDaemonHandle* node_;
    std::shared_ptr<const wire::Codec> codec_;
    bool priority_ = false;
};

} // namespace muster
