// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Entities: objects addressed by key, each on one node at a time, as in Akka Cluster Sharding or Orleans.
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <muster/node/remote_adapter.hpp>
#include <muster/sharding/shard_group.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster {

class Entities;
namespace sharding {
class EntityTable;
}

/// The base class of an application's entities. All entities of one type on one node run one call at a time,
/// on EntityHost::executor. With EntityHost::on_workers that holds for the entities of one shard.
class Entity {
public:
    Entity() = default;
    Entity(const Entity&) = delete;
    Entity& operator=(const Entity&) = delete;
    virtual ~Entity() = default;

    /// An exception is counted and fails the ask; the entity lives on. To reply later, keep
    /// `message.responder()`.
    virtual void receive(const Delivery& message) = 0;
    /// The shard moves or stops, and this entity is about to be destroyed. The result becomes
    /// EntityStart::state on the next owner. An exception is logged, and loses only this entity's state.
    virtual std::optional<std::string> save() { return std::nullopt; }
    /// No message has come for EntityHost::idle_timeout. True destroys the entity and its state. False or an
    /// exception keeps it for another timeout.
    virtual bool on_idle() { return true; }

    /// Empty inside the constructor, which has EntityStart::key.
    std::string_view key() const noexcept { return key_; }

protected:
    /// Inside receive(): destroys this entity and its state after that call. The next message creates it
    /// anew.
    void passivate() noexcept { is_passivating_ = true; }

private:
    friend class sharding::EntityTable;
    std::string key_;
    bool is_passivating_ = false;
};

/// The argument of EntityHost::create. The views are valid during that call.
struct EntityStart {
    std::string_view key;
    std::string_view state; ///< what save() returned, if `origin` is HandedOver; else empty
    /// Lost: no state is here, and the shard has lost states at some time, so this key may have had one.
    /// First: the key is new, was passivated or saved nothing, or no node remembers the shard.
    StateOrigin origin;
    std::size_t shard;
    FencingToken token;       ///< the shard's; constant for the entity's life
    const Entities& entities; ///< for messages to other entities; valid for the entity's life
};

/// How a node hosts one type of entities. All functions run on `executor`, one at a time.
struct EntityHost {
    /// Called for a message to a key without an entity. If it throws or returns null, the message is dropped
    /// and counted, an ask fails, and a handed-over state is kept for the next message.
    std::function<std::unique_ptr<Entity>(const EntityStart&)> create{};
    /// Passivates an entity that gets no message for this long, or up to a quarter longer. At least 4 ms.
    /// Absent: never.
    std::optional<std::chrono::milliseconds> idle_timeout{};
    /// With this many keys on this node, a message to a new key is dropped and counted, and an ask fails.
    /// Shards that move here are accepted regardless.
    std::size_t entities_max = 10'000'000;
    /// Optional. Completes before the shard's first message: the place to record the token in a store.
    /// Failures are treated as those of ShardHost::async_begin.
    std::function<boost::asio::awaitable<void>(std::size_t shard, FencingToken token)> before_begin{};
    /// Optional. Runs after the shard's last message and before save(): the place to finish writes and
    /// replies. If it throws, the shard's states are lost. At call_timeout it is cancelled, and the entities
    /// are saved and destroyed without waiting for it. Its asks to keys of its own shard fail at once, since
    /// they would wait for the move. The destructor of Entities does not call it.
    std::function<boost::asio::awaitable<void>(std::size_t shard)> before_end{};
    boost::asio::any_io_executor executor{}; ///< as ShardHost::executor
    /// As ShardHost::on_workers. The functions above must then be safe to call for several shards at once.
    bool on_workers = false;
};

/// One type of entities on one node. Keys are any bytes, up to ShardGroup::key_bytes_max, and are hashed to
/// the shards of a ShardGroup, whose guarantees apply. Movable; any thread; the node must outlive it.
///
///     const auto create = [](const muster::EntityStart& start) { return std::make_unique<Account>(start); };
///     auto accounts = muster::Entities::start(node, {.name = "accounts"}, {.create = create}).value();
///     accounts.tell("alice", muster::text("deposit 5"));
class Entities {
public:
    /// Errors: those of ShardGroup::start, and invalid_argument without `create` or for a limit outside its
    /// range.
    static result<Entities> start(ClusterDaemonHandle& node, ShardGroupOptions options, EntityHost host);
    /// For a node that only sends messages.
    static result<Entities> start_proxy(ClusterDaemonHandle& node, ShardGroupOptions options);
    Entities(Entities&&) noexcept = default;
    Entities& operator=(Entities&&) noexcept;
    /// Waits for a call on another thread, then destroys this node's entities. Their states are lost, unless
    /// the node has left. It must not run inside a function of an Entity or of the EntityHost.
    /// On the Runtime's thread it deadlocks if a call on EntityHost::executor waits for that thread.
    ~Entities();

    /// As ShardGroup::tell, to the entity `key`.
    TellResult tell(std::string_view key, const Tell& message) const;
    /// As ShardGroup::async_tell, to the entity `key`.
    template <boost::asio::completion_token_for<void(result<void>)> Token>
    auto async_tell(std::string_view key, const Tell& message, std::chrono::milliseconds timeout,
                    Token&& token) const {
        if constexpr (detail::UseAwaitable<Token>)
            return detail::await_send(token, prepare_tell(key, message, timeout));
        else
            return boost::asio::async_initiate<Token, void(result<void>)>(tells(), token, std::string{key},
                                                                          KeptTell{message}, timeout);
    }
    /// As ShardGroup::async_ask, to the entity `key`.
    template <boost::asio::completion_token_for<void(result<Answer>)> Token>
    auto async_ask(std::string_view key, const Tell& question, std::chrono::milliseconds timeout,
                   Token&& token) const {
        return boost::asio::async_initiate<Token, void(result<Answer>)>(asks(), token, std::string{key},
                                                                        KeptTell{question}, timeout);
    }

    /// For shard_of(), runs(), token(), post() and status(). Not for use once the destructor has begun.
    const ShardGroup& group() const noexcept;

private:
    class Impl;
    struct StartAsk {
        using executor_type = boost::asio::any_io_executor;
        executor_type get_executor() const noexcept { return fallback; }
        executor_type fallback;
        std::shared_ptr<Impl> impl;
        template <class Handler>
        void operator()(Handler handler, std::string_view key, const KeptTell& question,
                        std::chrono::milliseconds timeout) const {
            start(key, question.view(), timeout,
                  detail::pending_completion<result<Answer>>(std::move(handler), fallback));
        }
        void start(std::string_view key, const Tell& question, std::chrono::milliseconds timeout,
                   std::shared_ptr<detail::Completable<result<Answer>>> asker) const;
    };
    struct StartTell {
        using executor_type = boost::asio::any_io_executor;
        executor_type get_executor() const noexcept { return fallback; }
        executor_type fallback;
        std::shared_ptr<Impl> impl;
        template <class Handler>
        void operator()(Handler handler, std::string_view key, const KeptTell& message,
                        std::chrono::milliseconds timeout) const {
            detail::start_send(std::move(handler), fallback, [&](detail::SendCaller caller) {
                start(key, message.view(), timeout, std::move(caller));
            });
        }
        void start(std::string_view key, const Tell& message, std::chrono::milliseconds timeout,
                   std::shared_ptr<detail::Completable<result<void>>> caller) const;
    };

    Entities(Impl* impl, std::shared_ptr<Impl> owned) noexcept;
    StartAsk asks() const;
    StartTell tells() const;
    std::shared_ptr<detail::PreparedSend> prepare_tell(std::string_view key, const Tell& message,
                                                       std::chrono::milliseconds timeout) const;

    Impl* impl_;
    std::shared_ptr<Impl> owned_; ///< null in EntityStart::entities
};

} // namespace muster
