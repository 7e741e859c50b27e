// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The receiving side of topics: takes messages off their lane, hands them to the subscribers, and answers
/// marks.
#include "paths.hpp"
#include "subscribers.hpp"

namespace muster::topics {

/// Its handlers run on the Runtime's thread.
class Inlet : public std::enable_shared_from_this<Inlet> {
public:
    struct Listener {
        Subscribers::OnChange on_subscribed;
        /// A subscribing node has room again.
        std::function<void(const UniqueAddress&)> on_resume;
    };

    /// Errors: those of Topics::start.
    static result<std::shared_ptr<Inlet>>
    start(ClusterDaemonHandle& node, const std::optional<MailboxOptions>& mailbox, Listener listener);
    Inlet(NodeInternals services, Listener listener);

    // Any thread.
    Subscribers& subscribers() const noexcept { return *subscribers_; }
    /// The mailbox that start() was given, or null.
    const std::shared_ptr<Consumer>& default_consumer() const noexcept { return default_consumer_; }
    void stop() noexcept;

private:
    class DeferredMessages;

    result<void> open(Dispatcher& dispatcher, const std::optional<MailboxOptions>& mailbox);
    void on_addressed(const Delivery& message);
    void on_flow(const Delivery& message);
    bool is_for_this_process(std::string_view uid, const UniqueAddress* from);
    void send_receipt(const UniqueAddress& publisher, const ActorAddress& asker) const;
    void send_resumes() const;

    const NodeInternals services_;
    const NodeInternals::Messenger messenger_ = services_.messenger();
    const Listener listener_;
    std::shared_ptr<Holds> holds_;
    std::shared_ptr<Subscribers> subscribers_;
    /// Takes the messages that slow handlers would keep waiting on the lane, ahead of other tells.
    std::shared_ptr<DeferredMessages> deferred_;
    std::shared_ptr<Consumer> default_consumer_;
    Registration addressed_, flow_;

    // The Runtime's thread.
    UidText uid_;
    bool was_slow_ = false; ///< the last delivery
};

} // namespace muster::topics
