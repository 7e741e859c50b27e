// SPDX-License-Identifier: Apache-2.0
#include "base/fork.hpp"
#include <muster/node/dispatcher.hpp>
#include <utility>

namespace muster {

Registration::Entry::Entry() noexcept : fork_generation_(ForkStamp{}.generation) {}

std::shared_ptr<Registration::Entry> Registration::take_entry() noexcept {
    if (entry_ && ForkStamp{entry_->fork_generation_}.is_orphaned())
        keep_for_ever(std::exchange(entry_, nullptr));
    return std::exchange(entry_, nullptr);
}

} // namespace muster
