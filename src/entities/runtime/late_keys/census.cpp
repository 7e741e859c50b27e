// SPDX-License-Identifier: Apache-2.0
#include "census.hpp"

#include "base/sorted_vector.hpp"
#include "entities/runtime/common/back_off.hpp"
#include "entities/runtime/common/callback_asker.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds census_timeout{2};
/// A slow host is asked again by every heir of the lost shards, so the pause grows.
constexpr BackOff census_back_off{std::chrono::milliseconds{100}, std::chrono::milliseconds{800}};

} // namespace

void Takeovers::after_next(std::vector<UniqueAddress> holders, UniqueFunction<void()> done) {
    node_.post([self = shared_from_this(), holders = std::move(holders), done = std::move(done)]() mutable {
        for (const UniqueAddress& holder : holders) sorted_insert(self->next_holders_, holder);
        self->next_.push_back(std::move(done));
        if (self->current_.empty()) self->start();
    });
}

void Takeovers::start() {
    current_ = std::exchange(next_, {});
    takeover_ = lease_.take_over_from(std::exchange(next_holders_, {}), 0,
                                      [weak = weak_from_this()](OwnershipLease::Epoch) {
                                          const auto self = weak.lock();
                                          if (!self) return;
                                          for (auto& done : std::exchange(self->current_, {})) done();
                                          if (!self->next_.empty()) self->start();
                                      });
}

Census::Census(std::shared_ptr<ShardGroup::Impl> group, std::string control_path,
               std::shared_ptr<Takeovers> takeovers)
    : group_(std::move(group)), control_path_(std::move(control_path)), takeovers_(std::move(takeovers)) {}

void Census::take(UniqueFunction<void(result<Loans>)> done) {
    group_->node().post([self = shared_from_this(), done = std::move(done)]() mutable {
        self->next_.push_back(std::move(done));
        if (self->current_.empty()) self->start();
    });
}

std::vector<UniqueAddress> Census::hosts() const {
    return group_->core() ? group_->core()->hosts() : std::vector<UniqueAddress>{};
}

void Census::start() {
    group_->node().count("sharding.censuses");
    current_ = std::exchange(next_, {});
    const std::vector<UniqueAddress> all = hosts();
    hosts_left_ = all.size() + 1;
    for (const UniqueAddress& host : all) ask(host, 0);
    on_host_done();
}

void Census::ask(const UniqueAddress& host, unsigned failures) {
    const NodeInternals& node = group_->node();
    node.ask(
        ActorAddress::of(host.address(), control_path_).value(), {.manifest = census_manifest},
        census_timeout,
        node_loop_asker(node, weak_from_this(), [host, failures](Census& self, const result<Answer>& answer) {
            self.on_reply(host, failures, answer);
        }));
}

void Census::on_reply(const UniqueAddress& host, unsigned failures, const result<Answer>& answer) {
    if (answer && answer->from == host) {
        if (auto reply = decode_record<CensusReply>(answer->payload.text())) {
            std::ranges::move(reply->loans, std::back_inserter(loans_));
            return on_host_done();
        }
    }
    // Until it replies or is gone.
    const auto again = [weak = weak_from_this(), host, failures] {
        const auto self = weak.lock();
        if (!self) return;
        const std::vector<UniqueAddress> all = self->hosts();
        if (std::ranges::find(all, host) == all.end()) return self->on_host_done();
        self->ask(host, failures + 1);
    };
    group_->node().call_after(census_back_off.after(failures), again).detach();
}

void Census::on_host_done() {
    if (--hosts_left_ > 0) return;
    // A host that was removed meanwhile has not replied.
    auto holders = group_->core() ? group_->core()->former_participants() : std::vector<UniqueAddress>{};
    takeovers_->after_next(std::move(holders), [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->finish();
    });
}

void Census::finish() {
    const Loans loans = std::make_shared<const std::vector<RunningLoan>>(std::exchange(loans_, {}));
    for (auto& done : std::exchange(current_, {})) done(loans);
    if (!next_.empty()) start();
}

} // namespace muster::sharding
