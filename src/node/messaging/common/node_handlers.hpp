// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NodeHandlers lets the other parts of a node reach its Dispatcher without including the folder handlers.
#include "mailbox/coroutine_recipient.hpp"
#include "mailbox_list.hpp"
#include "transport/loop_receiver.hpp"
#include <muster/node/dispatcher.hpp>

namespace muster {

/// What a node uses of its Dispatcher.
class NodeHandlers {
public:
    struct Recipient {
        std::shared_ptr<mail::Mailbox> mailbox;
        std::size_t loop = 0;
        bool is_exact = false; ///< so no other handler can take over the path
    };

    virtual ~NodeHandlers() = default;
    /// As Dispatcher::deliver_batch.
    virtual void dispatch(std::span<const ReceivedTell> tells) = 0;
    /// As transport::NodeHooks::make_receiver().
    virtual std::unique_ptr<transport::LoopReceiver> make_receiver(net::Runtime& io_loop) = 0;
    /// The mailbox on one of the node's loops that serves the path, if there is one.
    virtual Recipient recipient_of(std::string_view path) = 0;
    /// Null if neither a handler nor an actor of the sink serves the path. Passes on what the sink throws.
    virtual std::shared_ptr<ActorLife> life_of(std::string_view path) = 0;
    /// Calls the dead-letter hook, and passes on what it throws.
    virtual void show_dead_letter(const Delivery& lost) = 0;
    /// As PrefixMailboxes::enable().
    virtual void enable_prefix_pauses() = 0;
    // As the functions of NodeInternals.
    virtual result<mail::CoroutineMailbox> make_coroutine_mailbox(std::string name,
                                                                  Dispatcher::CoroutineHandler handler,
                                                                  const MailboxOptions& options) = 0;
    virtual std::shared_ptr<mail::CoroutineRecipient> add_coroutine(const SinkMailbox& shared,
                                                                    Dispatcher::CoroutineHandler handler) = 0;

    /// One walk in one loop iteration, for the end of the node.
    template <class Visit>
    void for_each_mailbox(const Visit& visit) const {
        mailboxes_on_loops.for_each(visit);
        mailboxes_on_executors.for_each(visit);
    }

    // Of handlers, sinks' recipients and subscribers.
    MailboxList mailboxes_on_loops;
    MailboxList mailboxes_on_executors;
    /// Those of the two other lists that have a coroutine handler.
    MailboxList mailboxes_with_calls;
};

} // namespace muster
