// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which topics of a node have a full mailbox.
#include "window.hpp"
#include <functional>
#include <map>
#include <memory>
#include <muster/transport/transport.hpp>
#include <mutex>
#include <set>

namespace muster::topics {

/// A mailbox sees one of these gates in place of the lane's. So a full one withholds the room of its topics
/// in the publishers' windows, and pauses no lane. Thread-safe.
class Holds : public std::enable_shared_from_this<Holds> {
public:
    /// The gate of a shared mailbox, or of all mailboxes that have only one and the same topic.
    class Gate final : public DeliveryGate, public std::enable_shared_from_this<Gate> {
    public:
        explicit Gate(std::shared_ptr<Holds> holds) noexcept : holds_(std::move(holds)) {}

        /// A topic may be added several times, and must then be removed as often.
        void add_topic(TopicKey topic);
        void remove_topic(TopicKey topic);
        std::shared_ptr<void> hold() override;

    private:
        friend class Holds;
        void release();

        const std::shared_ptr<Holds> holds_;
        // Under the mutex of holds_.
        std::map<TopicKey, std::size_t> topics_;
        std::size_t holders_ = 0;
        std::uint64_t held_since_ = 0; ///< its key in Holds::held_
    };

    /// `on_release` says that take_told() has something. It runs under a mailbox's lock, on any thread.
    explicit Holds(std::function<void()> on_release) : on_release_(std::move(on_release)) {}

    std::shared_ptr<Gate> make_gate() { return std::make_shared<Gate>(shared_from_this()); }
    /// In the long form.
    std::shared_ptr<const HeldTopics> receipt_for(const UniqueAddress& publisher);
    /// The publishers that were told of a hold since the last call.
    std::set<UniqueAddress> take_told();

private:
    /// Further publishers find out by polling.
    static constexpr std::size_t told_max = 4096;

    HeldTopics list_held() const;

    const std::function<void()> on_release_;
    std::mutex mutex_;
    std::map<std::uint64_t, const Gate*> held_; ///< the oldest hold first; its holders keep a gate alive
    std::uint64_t last_hold_ = 0;
    std::shared_ptr<const HeldTopics> receipt_; ///< made by the first mark after a change
    std::set<UniqueAddress> told_;
    bool is_announced_ = false;
};

} // namespace muster::topics
