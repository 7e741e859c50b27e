// SPDX-License-Identifier: Apache-2.0
#include "claim_check.hpp"

#include "connections.hpp"
#include "greeting.hpp"
#include "live_link.hpp"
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

ClaimCheck::ClaimCheck(Context& context, Acceptor& acceptor, ClaimObserver& observer)
    : context_(context), acceptor_(acceptor), observer_(observer), questions_(context.runtime) {}

void ClaimCheck::settle(const UniqueAddress& claimed, Done done) {
    if (!can_be_asked(claimed.address())) return done(Verdict::Unanswered, std::nullopt);
    const auto whose =
        context_.reporter.acquainted(claimed.address()) ? Claims::Whose::Members : Claims::Whose::Strangers;
    const auto id = stopped_ ? std::nullopt : claims_.add(claimed, whose);
    if (!id) {
        context_.counters.claims_too_many.add();
        done(Verdict::Unanswered, std::nullopt);
        return;
    }
    waiting_.emplace(*id, std::move(done));
    ask_next();
}

bool ClaimCheck::can_be_asked(const Address& address) const {
    return (context_.pipes || can_be_dialled(address)) && address != context_.identity.address();
}

void ClaimCheck::prove(const UniqueAddress& node) {
    if (context_.stopping || !can_be_asked(node.address())) return;
    if (!proving_.insert(node).second) return;
    auto done = [this, node](Verdict verdict, const std::optional<UniqueAddress>& owner) {
        proving_.erase(node);
        if (verdict == Verdict::Owner) return;
        Denial denial = denial_of(node, verdict, owner);
        context_.counters.of(denial.counted).add();
        const auto links = acceptor_.links_of(node);
        if (!links.empty())
            denial.record.fields.push_back({"from", links.front()->connection().remote().to_string()});
        context_.log().write(denial.record.level, denial.record.code, node.address().to_string(),
                             std::move(denial.record.fields));
        for (const auto& link : links)
            if (link->is_open()) link->close(wire::GoodbyeReason::Overloaded, denial.detail);
    };
    settle(node, std::move(done));
}

void ClaimCheck::probe(const UniqueAddress& node) {
    if (!can_be_asked(node.address()) || stopped_) return;
    if (probes_ == probes_max) {
        context_.counters.probes_too_many.add();
        return;
    }
    ++probes_;
    questions_.spawn(dial_once(context_.shared_from_this(), node));
}

net::Task<void> ClaimCheck::dial_once(std::shared_ptr<Context> keep, UniqueAddress node) {
    const Instant began = context_.now();
    const Answer answer = co_await answer_from(node.address());
    --probes_;
    if (stopped_ || keep->cancelled()) co_return;
    if (answer.from) observer_.answered_at_its_address(*answer.from);
    if (answer.is_refused) {
        // A firewall may refuse new connections to a live peer, and the report would fail all asks to it.
        if (observer_.is_connected(node)) {
            auto listened = co_await context_.runtime.sleep_for(context_.stretched(word_awaited));
            if (!listened || stopped_ || keep->cancelled()) co_return;
            if (observer_.is_connected(node) && observer_.mute_links(node, began).empty()) co_return;
        }
        context_.reporter.report(event::LinkChanged{node, LinkEvent::ReconnectRefused});
    }
    if (answer.from != node || observer_.mute_links(node, began).empty()) co_return;
    auto waited = co_await context_.runtime.sleep_for(context_.stretched(word_awaited));
    if (!waited || stopped_ || keep->cancelled()) co_return;
    for (const auto& link : observer_.mute_links(node, began)) {
        link->drive([this](Link& l, LinkActions& out) { l.give_up_mute(context_.now(), out); });
    }
}

bool ClaimCheck::look_for_life(const Address& address) {
    if (context_.cancelled() || looks_ == looks_max || !can_be_asked(address)) return false;
    if (!context_.reporter.may_dial_extra(DialPriority::Low)) return false;
    ++looks_;
    context_.counters.handshakes_probed.add();
    // Not among the questions, which end when a shutdown begins: it may have tells to deliver.
    context_.tasks.spawn(look(context_.shared_from_this(), address));
    return true;
}

net::Task<void> ClaimCheck::look(std::shared_ptr<Context> keep, Address address) {
    const Answer answer = co_await answer_from(std::move(address));
    --looks_;
    if (answer.from && !keep->cancelled()) observer_.answered_at_its_address(*answer.from);
}

void ClaimCheck::stop() {
    stopped_ = true;
    waiting_.clear();
    questions_.cancel();
    if (timer_ != net::TimerId::None) context_.runtime.cancel(std::exchange(timer_, net::TimerId::None));
}

net::Task<void> ClaimCheck::join() { co_await questions_.join(); }

void ClaimCheck::ask_next() {
    if (stopped_) return;
    const Instant now = context_.now();
    while (auto address = claims_.next_question(now)) {
        context_.counters.claims_questions.add();
        questions_.spawn(ask(context_.shared_from_this(), std::move(*address)));
    }
    const auto at = claims_.next_time();
    if (!at || timer_ != net::TimerId::None) return;
    auto action = [this, weak = context_.weak_from_this()] {
        const auto context = weak.lock();
        if (!context) return;
        timer_ = net::TimerId::None;
        ask_next();
    };
    timer_ = context_.runtime.schedule(*at, std::move(action));
}

net::Task<void> ClaimCheck::ask(std::shared_ptr<Context> keep, Address address) {
    const Answer answer = co_await answer_from(address);
    if (!stopped_ && !keep->cancelled()) answered(address, answer.from);
}

net::Task<ClaimCheck::Answer> ClaimCheck::answer_from(Address address) {
    const Instant deadline = context_.now() + context_.extended(question_timeout);
    const auto by = context_.reporter.acquainted(address) ? net::NamedBy::Member : net::NamedBy::Stranger;
    auto attempt = connect_to(context_, address, {.deadline = deadline}, by);
    const ConnectOutcome reached = co_await std::move(attempt);
    const std::shared_ptr<net::Connection>& connection = reached.connection;
    if (!connection) co_return Answer{std::nullopt, reached.is_refused};
    const AbortAt enough{context_.runtime, deadline, connection};
    wire::Hello hello = make_hello(context_.identity.get(), address);
    hello.lane = question_lane;
    const auto greeted = co_await greet(context_, connection, std::move(hello));
    if (!greeted) co_return Answer{};
    if (!stopped_)
        leave_connection(context_, connection,
                         goodbye_frame(wire::GoodbyeReason::Link, {}, wire::agreed_by_all));
    const auto from = answer_of(address, context_.identity.get().cluster_name, greeted->reply);
    if (from) remember_endpoint(context_, address, reached.endpoint);
    if (const auto* accepted = std::get_if<wire::HelloAccepted>(&greeted->reply.answer); accepted && from)
        context_.reporter.features(*from, accepted->features);
    co_return Answer{from, false};
}

void ClaimCheck::answered(const Address& address, const std::optional<UniqueAddress>& answer) {
    if (answer) observer_.answered_at_its_address(*answer);
    for (const Claims::Settled& settled : claims_.answered(address, answer, context_.now())) {
        auto waiting = waiting_.extract(settled.id);
        if (waiting) waiting.mapped()(settled.verdict, answer);
        if (stopped_) return;
    }
    ask_next();
}

} // namespace muster::transport
