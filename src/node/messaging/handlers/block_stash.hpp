// SPDX-License-Identifier: Apache-2.0
#pragma once
/// BlockStash keeps the memory of a call that has suspended, for the next call of the same coroutine.
///
/// Asio caches two blocks of each kind for a thread. When many calls are open together, each would therefore
/// get its frames and handlers from malloc. So a call takes along what it has just freed into that cache.
#include <boost/asio/detail/thread_info_base.hpp>

namespace muster {

/// Under ASan it keeps nothing, so that the use of a freed frame is reported.
class BlockStash {
public:
    /// Empties the calling thread's cache, as far as there is room here.
    void take() noexcept;
    /// Fills the calling thread's cache.
    void give() noexcept {
        if (has_taken_) [[unlikely]]
            give_taken();
    }

private:
    void give_taken() noexcept;

    bool has_taken_ = false;
    boost::asio::detail::thread_info_base kept_; ///< frees its blocks
};

} // namespace muster
