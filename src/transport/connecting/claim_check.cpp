// SPDX-License-Identifier: Apache-2.0
#include "claim_check.hpp"

#include "greeting.hpp"
#include "live_link.hpp"
#include "transport/association/association.hpp"
#include "transport/hub.hpp"
#include "transport/link/handshake.hpp"
#include <fmt/format.h>
#include <string>
#include <utility>
#include <vector>

namespace muster::transport {

namespace {

/// For the peer's word on the link that exists, which was asked for before the new connection was dialled.
constexpr std::chrono::milliseconds word_awaited{250};

} // namespace

ClaimCheck::ClaimCheck(Hub& hub) : hub_(hub), questions_(hub.runtime) {}

void ClaimCheck::settle(const UniqueAddress& claimed, Done done) {
    if (!can_be_asked(claimed.address())) return done(Verdict::Unanswered, std::nullopt);
    const auto whose =
        hub_.reporter.acquainted(claimed.address()) ? Claims::Whose::Members : Claims::Whose::Strangers;
    const auto id = stopped_ ? std::nullopt : claims_.add(claimed, whose);
    if (!id) {
        hub_.counters.claims_too_many.add();
        done(Verdict::Unanswered, std::nullopt);
        return;
    }
    waiting_.emplace(*id, std::move(done));
    ask_next();
}

bool ClaimCheck::can_be_asked(const Address& address) const {
    return can_be_dialled(address) && address != hub_.identity.address();
}

void ClaimCheck::prove(const UniqueAddress& node) {
    if (hub_.stopping || !can_be_asked(node.address())) return;
    if (!proving_.insert(node).second) return;
    auto done = [this, node](Verdict verdict, const std::optional<UniqueAddress>& owner) {
        proving_.erase(node);
        if (verdict == Verdict::Owner) return;
        Denial denial = denial_of(node, verdict, owner);
        hub_.counters.of(denial.counted).add();
        const auto links = hub_.acceptor().links_of(node);
        if (!links.empty())
            denial.record.fields.push_back({"from", links.front()->connection().remote().to_string()});
        hub_.log().write(denial.record.level, denial.record.code, node.address().to_string(),
                         std::move(denial.record.fields));
        for (const auto& link : links)
            if (link->is_open()) link->close(wire::GoodbyeReason::Overloaded, denial.detail);
    };
    settle(node, std::move(done));
}

void ClaimCheck::probe(const UniqueAddress& node) {
    if (!can_be_asked(node.address()) || stopped_) return;
    if (probes_ == probes_max) {
        hub_.counters.probes_too_many.add();
        return;
    }
    ++probes_;
    questions_.spawn(dial_once(hub_.shared_from_this(), node));
}

net::Task<void> ClaimCheck::dial_once(std::shared_ptr<Hub> keep, UniqueAddress node) {
    const Instant began = hub_.now();
    const Answer answer = co_await answer_from(node.address());
    --probes_;
    if (stopped_ || keep->cancelled()) co_return;
    if (answer.from) hub_.answered_at_its_address(*answer.from);
    if (answer.is_refused) hub_.reporter.link(node, LinkEvent::ReconnectRefused);
    if (answer.from != node || hub_.mute_links(node, began).empty()) co_return;
    auto waited = co_await hub_.runtime.sleep_for(word_awaited);
    if (!waited || stopped_ || keep->cancelled()) co_return;
    for (const auto& link : hub_.mute_links(node, began)) {
        link->drive([this](Link& l, LinkActions& out) { l.give_up_mute(hub_.now(), out); });
    }
}

bool ClaimCheck::is_claimed(const UniqueAddress& peer) {
    const auto association = hub_.table().find(peer.address());
    if (association && is_claim(peer, association->resident().known())) return true;
    return hub_.acceptor().hears_from_another(peer);
}

void ClaimCheck::stop() {
    stopped_ = true;
    waiting_.clear();
    questions_.cancel();
    if (timer_ != net::TimerId::None) hub_.runtime.cancel(std::exchange(timer_, net::TimerId::None));
}

net::Task<void> ClaimCheck::join() { co_await questions_.join(); }

void ClaimCheck::ask_next() {
    if (stopped_) return;
    const Instant now = hub_.now();
    while (auto address = claims_.next_question(now)) {
        hub_.counters.claims_questions.add();
        questions_.spawn(ask(hub_.shared_from_this(), std::move(*address)));
    }
    const auto at = claims_.next_time();
    if (!at || timer_ != net::TimerId::None) return;
    auto action = [this, weak = hub_.weak_from_this()] {
        const auto hub = weak.lock();
        if (!hub) return;
        timer_ = net::TimerId::None;
        ask_next();
    };
    timer_ = hub_.runtime.schedule(*at, std::move(action));
}

net::Task<void> ClaimCheck::ask(std::shared_ptr<Hub> keep, Address address) {
    const Answer answer = co_await answer_from(address);
    if (!stopped_ && !keep->cancelled()) answered(address, answer.from);
}

net::Task<ClaimCheck::Answer> ClaimCheck::answer_from(Address address) {
    const Instant deadline = hub_.now() + question_timeout;
    const Reached reached = co_await connect(address, deadline);
    const std::shared_ptr<net::Connection>& connection = reached.connection;
    if (!connection) co_return Answer{std::nullopt, reached.is_refused};
    const AbortAt enough{hub_.runtime, deadline, connection};
    wire::Hello hello = make_hello(hub_.identity.get(), address);
    hello.lane = question_lane;
    const auto greeted = co_await greet(hub_, connection, std::move(hello));
    if (!greeted) co_return Answer{};
    if (!stopped_) hub_.leave(connection, goodbye_frame(wire::GoodbyeReason::Link, {}, wire::agreed_by_all));
    co_return Answer{answer_of(address, hub_.identity.get().cluster_name, greeted->reply), false};
}

net::Task<ClaimCheck::Reached> ClaimCheck::connect(Address address, Instant deadline) {
    const auto by = hub_.reporter.acquainted(address) ? net::NamedBy::Member : net::NamedBy::Stranger;
    auto resolved = co_await hub_.runtime.resolve(*address.host, *address.port, deadline, by);
    if (!resolved) co_return Reached{};
    const std::vector<net::Endpoint> endpoints = std::move(*resolved);
    bool is_refused = !endpoints.empty();
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
        const Instant now = hub_.now();
        const Duration share = (deadline - now) / static_cast<std::int64_t>(endpoints.size() - i);
        const net::ConnectOptions options{.deadline = now + share};
        auto connection = co_await hub_.runtime.connect(endpoints[i], options);
        if (connection)
            co_return Reached{hub_.decorated(std::move(*connection), net::ConnectionRole::Dialled), false};
        is_refused = is_refused && connection.error() == Errc::refused;
        if (connection.error() == Errc::cancelled) break;
    }
    co_return Reached{nullptr, is_refused};
}

void ClaimCheck::answered(const Address& address, const std::optional<UniqueAddress>& answer) {
    if (answer) hub_.answered_at_its_address(*answer);
    for (const Claims::Settled& settled : claims_.answered(address, answer, hub_.now())) {
        auto waiting = waiting_.extract(settled.id);
        if (waiting) waiting.mapped()(settled.verdict, answer);
        if (stopped_) return;
    }
    ask_next();
}

} // namespace muster::transport
