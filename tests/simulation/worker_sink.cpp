// SPDX-License-Identifier: Apache-2.0
#include "worker_sink.hpp"

#include <fmt/format.h>
#include <muster/hash.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

/// Small, so that a stall pauses lanes.
constexpr std::size_t mailbox_tells_max = 64;

Hash128 digest_of(const Delivery& tell) {
    return Hasher{"tell"}.add(tell.manifest()).add(tell.payload()).finish();
}

} // namespace

void WorkerSink::deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                         std::optional<std::string_view> sender_path) {
    const ReceivedTell tell{target_path, manifest, sender_path, payload.bytes()};
    deliver_batch({&tell, 1});
}

void WorkerSink::deliver_batch(std::span<const ReceivedTell> tells) {
    arrivals_->deliver_batch(tells);
    for (const ReceivedTell& tell : tells) {
        const Delivery delivery = Delivery::of(tell);
        Recipient& recipient = recipient_at(delivery.path());
        recipient.waiting.push_back(digest_of(delivery));
        recipient.mailbox.put(delivery);
    }
}

WorkerSink::Recipient& WorkerSink::recipient_at(std::string_view path) {
    if (const auto found = recipients_.find(path); found != recipients_.end()) return found->second;
    const ClusterDaemonHandle& daemon = world_[node_].daemon();
    const std::size_t worker = recipients_.size() % daemon.workers().size();
    Recipient& recipient = recipients_[std::string{path}];
    recipient.worker = daemon.workers()[worker];
    MailboxOptions options = on_worker(worker);
    options.tells_max = mailbox_tells_max;
    const auto handler = [this, &recipient](const Delivery& tell) { handle(recipient, tell); };
    recipient.mailbox = daemon.dispatcher().make_mailbox(std::string{path}, handler, options).value();
    return recipient;
}

void WorkerSink::handle(Recipient& recipient, const Delivery& tell) {
    const auto report = [&](const char* what) {
        world_.checker().report("worker-tell", fmt::format("{} on node {} {}", tell.path(), node_, what));
    };
    if (!recipient.worker->in_runtime_thread()) return report("is handled outside its worker");
    if (recipient.waiting.empty() || recipient.waiting.front() != digest_of(tell))
        return report("gets a tell that is not the next one to have arrived");
    recipient.waiting.pop_front();
    dynamic_cast<Runtime&>(*recipient.worker).spend(cost_);
}

std::size_t WorkerSink::waiting() const noexcept {
    std::size_t count = 0;
    for (const auto& [path, recipient] : recipients_) count += recipient.waiting.size();
    return count;
}

void run_on_worker(World::Node& node, std::size_t index, UniqueFunction<void()> action) {
    const auto workers = node.daemon().workers();
    if (workers.empty()) return action();
    workers[index % workers.size()]->post([&node, action = std::move(action)]() mutable {
        if (node.running()) action(); // the worker ends with its process, so this is the same one
    });
}

} // namespace muster::sim
