// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Ends all activity of a Runtime ahead of its destruction.

namespace muster::net {

/// The Runtimes of make_runtime() implement this too.
class Haltable {
public:
    /// Joins the Runtime's threads after their running handlers, and destroys the coroutines, timers and
    /// queued work of all its loops. No loop runs again, but objects that refer to one may still be
    /// destroyed. A further call destroys what was posted since. Not during run(), and not on one of those
    /// threads.
    virtual void halt() noexcept = 0;
    /// Until the next halt(), work is destroyed as it is posted to any of the loops (late_posts.hpp). Call it
    /// once, after halt().
    virtual void discard_late_posts() = 0;

protected:
    ~Haltable() = default;
};

} // namespace muster::net
