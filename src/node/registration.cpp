// SPDX-License-Identifier: Apache-2.0
#include "base/fork.hpp"
#include <boost/asio/use_awaitable.hpp>
#include <muster/node/dispatcher.hpp>
#include <utility>

namespace muster {

Registration::Entry::Entry() noexcept : fork_generation_(ForkStamp{}.generation) {}

std::shared_ptr<Registration::Entry> Registration::take_entry() noexcept {
    if (entry_ && ForkStamp{entry_->fork_generation_}.is_orphaned())
        keep_for_ever(std::exchange(entry_, nullptr));
    return std::exchange(entry_, nullptr);
}

boost::asio::awaitable<result<void>> Registration::co_end_and_wait() {
    const std::shared_ptr<Entry> entry = take_entry();
    if (entry) entry->end();
    auto wait = [entry](UniqueFunction<void(result<void>)> done) {
        auto on_release = [complete = std::move(done)](void*) mutable { complete({}); };
        const std::shared_ptr<void> ended{nullptr, std::move(on_release)};
        if (entry) entry->keep_until_calls_end(ended);
    };
    return detail::initiate<result<void>>({}, boost::asio::use_awaitable, std::move(wait));
}

} // namespace muster
