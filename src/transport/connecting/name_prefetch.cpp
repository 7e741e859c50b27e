// SPDX-License-Identifier: Apache-2.0
#include "name_prefetch.hpp"

#include <string>
#include <utility>

namespace muster::transport {

NamePrefetch::NamePrefetch(Context& context)
    : context_(context), retry_timer_(context.runtime, [this] { retry(); }), lookups_(context.runtime) {}

void NamePrefetch::add(const UniqueAddress& member) {
    const Address& address = member.address();
    if (context_.pipes || !address.host || net::Endpoint::parse(*address.host, 0)) return;
    if (lookups_.stopping() || address == context_.identity.address()) return;
    if (const auto known = added_.find(address); known != added_.end() && known->second == member.uid())
        return;

    if (++additions_ % refresh_after_additions == 0) refresh();
    if (enqueue(address)) added_.insert_or_assign(address, member.uid());
    start_lookups();
}

void NamePrefetch::refresh() {
    std::erase_if(added_, [this](const auto& entry) { return !context_.reporter.acquainted(entry.first); });
    for (const auto& [address, uid] : added_) enqueue(address);
}

bool NamePrefetch::enqueue(const Address& address) {
    if (waiting_.contains(address)) return true;
    if (waiting_.size() + failed_.size() >= members_max) {
        context_.runtime.metrics().counter("transport.prefetch.skipped").add();
        return false;
    }
    waiting_.insert(address);
    return true;
}

void NamePrefetch::stop() {
    retry_timer_.set(std::nullopt);
    lookups_.cancel();
}

void NamePrefetch::start_lookups() {
    if (!std::exchange(is_running_, true)) lookups_.spawn(look_up_waiting(context_.shared_from_this()));
}

void NamePrefetch::retry() {
    for (const Address& address : std::exchange(failed_, {}))
        if (context_.reporter.acquainted(address)) waiting_.insert(address);
    start_lookups();
}

net::Task<void> NamePrefetch::look_up_waiting(std::shared_ptr<Context> keep) {
    while (!waiting_.empty() && !lookups_.stopping()) {
        const Address address = std::move(waiting_.extract(waiting_.begin()).value());
        auto lookup = keep->runtime.resolve(address.host.value_or(""), address.port.value_or(0),
                                            Instant::max(), net::NamedBy::Member);
        const auto found = co_await std::move(lookup);
        if (lookups_.stopping()) break;
        if (found) {
            keep->runtime.metrics().counter("transport.prefetch.resolved").add();
            continue;
        }
        keep->runtime.metrics().counter("transport.prefetch.failed").add();
        failed_.insert(address);
        if (!retry_timer_.is_set()) retry_timer_.set(keep->now() + retry_after);
    }
    is_running_ = false;
}

} // namespace muster::transport
