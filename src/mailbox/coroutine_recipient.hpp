// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the layers above the node use of a coroutine handler (internals/workers.md, Coroutine handlers).
#include <memory>
#include <muster/node/dispatcher.hpp>

namespace muster::detail::mail {

/// A coroutine handler behind a mailbox. Its end() cancels its own calls, and no others of that mailbox.
class CoroutineRecipient : public Registration::Entry {
public:
    /// Opens a call for `tell`, which the mailbox is handling on this thread. If that is beyond the mailbox's
    /// limit, the coroutine starts after the earlier calls have ended.
    virtual void open_call(const Delivery& tell) = 0;
};

/// A mailbox that opens a call of `recipient` for each tell.
struct CoroutineMailbox {
    SinkMailbox mailbox;
    std::shared_ptr<CoroutineRecipient> recipient;
};

} // namespace muster::detail::mail
