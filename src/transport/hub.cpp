// SPDX-License-Identifier: Apache-2.0
#include "hub.hpp"

#include "base/mutants.hpp"
#include "link/handshake.hpp"
#include "transport/association/association.hpp"
#include "transport/connecting/live_link.hpp"
#include "transport/flush_report.hpp"
#include <algorithm>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <exception>
#include <fmt/format.h>
#include <utility>

namespace muster::transport {
namespace asio = boost::asio;
namespace {

/// The last part of the time for a shutdown is kept for the Goodbyes.
constexpr Duration goodbye_time_max = std::chrono::milliseconds{250};

} // namespace

Identity HubView::identity() const {
    Identity mine = hub_.identity.get();
    mine.is_in_memory = hub_.pipes != nullptr;
    return mine;
}
bool HubView::stops() const { return hub_.stopping; }
bool HubView::acquainted(const Address& address) const { return hub_.reporter.acquainted(address); }
bool HubView::has_place_for_stranger() const { return hub_.acceptor_.has_place_for_stranger(); }
bool HubView::has_place_for_silent() { return hub_.acceptor_.has_place_for_silent(); }
/// A link asks this about the peer of its handshake, and must not be re-entered meanwhile.
Quarantined HubView::quarantine_of(const UniqueAddress& node) {
    const Quarantined quarantined = hub_.quarantine_of(node);
    if (quarantined != Quarantined::No)
        hub_.runtime.post([weak = hub_.weak_from_this(), node] {
            if (const auto context = weak.lock()) context->reporter.report(event::QuarantinedSeen{node});
        });
    return quarantined;
}
std::optional<SideReport> HubView::side_report_for(const UniqueAddress& dialler, bool is_quarantined) const {
    return hub_.budgets->side.report_for(dialler, is_quarantined, hub_.now());
}
bool HubView::is_claimed(const UniqueAddress& peer) {
    if (hub_.pipes) return false; // they give an address to one node at a time
    const auto association = hub_.table().find(peer.address());
    if (association && is_claim(peer, association->resident().known())) return true;
    return hub_.acceptor_.hears_from_another(peer);
}
wire::Interner& HubView::interner() { return hub_.interner; }
MemoryBudget& HubView::text_memory() { return hub_.texts; }
std::optional<wire::SameHostOffer> HubView::same_host_offer() { return hub_.same_host_.offer(); }
bool HubView::redeem(const UniqueAddress& peer, const wire::SameHostToken& token) {
    return hub_.acceptor_.redeem(peer, token);
}

Pair* HubView::pair_with(const Address& address) {
    const auto association = hub_.table().get(address);
    if (!association) return nullptr;
    association->notify(); // the caller may leave a Proof to be sent
    return &association->dialler().pair();
}
std::optional<wire::Pairing> HubView::pairing_for(const Address& to) {
    const auto association = hub_.table().find(to);
    if (!association) return std::nullopt;
    std::array<wire::Token, 2> drawn; // the name, which others may know, and the challenge
    for (wire::Token& token : drawn) hub_.runtime.fill_entropy(token);
    return association->dialler().pair().dials(drawn[0], drawn[1], hub_.acceptor_.held_from(to));
}
bool HubView::keeps(const UniqueAddress& peer) const { return hub_.reporter.keeps(peer); }

void HubControl::add_service(const wire::ServiceFrame& frame, FrameService& service) {
    hub_.service_table.add(frame, service);
}
bool HubControl::send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to,
                            std::span<const std::byte> fields) {
    return hub_.routes().send_frame(frame, to, fields);
}
void HubControl::keep_silent_connections(std::span<const UniqueAddress> monitors) {
    hub_.silent().keep(monitors);
}
std::optional<Errc> HubControl::shortage() { return hub_.shortage(); }

std::shared_ptr<wire::ExcessBudget> HubControl::excess_budget() const { return hub_.budgets->excess; }
void HubControl::set_own_side(const OwnSide& side) { hub_.budgets->side.set(side); }
void HubControl::mark_tells(const std::shared_ptr<FlushReport>& report, wire::Lane lane) {
    hub_.mark_tells(report, lane);
}

void HubControl::pause_senders(const wire::PauseRules& rules) { hub_.sessions().pause_senders(rules); }
void HubControl::close_intake() { hub_.sessions().close_intake(); }
void HubControl::count_last_senders(const std::shared_ptr<std::atomic<std::size_t>>& count) {
    *count += hub_.sessions().count_last_senders();
}
void HubControl::refuse_tells_to(const UniqueAddress& leaver) { hub_.refuse_tells_to(leaver); }

void HubControl::stop_intake() {
    if (!hub_.is_intake_stopped) hub_.sessions().stop_intake();
}

Hub::Hub(net::Runtime& r, TcpTransportOptions o, std::unique_ptr<Guard> g,
         std::unique_ptr<net::Listener> listener, UniqueAddress self)
    : Context(r, std::move(o), std::move(g), std::move(self)),
      acceptor_(link_services_, same_host_, std::move(listener)) {
    sweep = [this] { check_deadlines(); };
    if (options.io_loops == 0) listen_on_this_host(); // else each I/O loop does, for its own peers
    if (guard)
        guard->hear_knocks(
            [this](wire::Token held, wire::Token challenge) { return answer_knock(held, challenge); });
}

Hub::Hub(net::Runtime& io_loop, const Context& node)
    : Context(io_loop, node), acceptor_(link_services_, same_host_, nullptr) {
    sweep = [this] { check_deadlines(); };
}

Hub::~Hub() = default;

void Hub::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> s) {
    serve(attach(handler, control_), std::move(s));
}

HandlerAdapter& Hub::attach(TransportHandler& handler, TransportControl& control) {
    HandlerAdapter& adapter = adapter_.emplace(handler, service_table);
    adapter.hooks().attach(control);
    budgets->shapes = adapter.hooks().shapes();

    wire::Offer offer = identity.offer();
    for (const ServiceTable::Entry& entry : service_table.entries()) offer.features |= entry.frame.feature;
    identity.set_offer(offer);
    return adapter;
}

void Hub::serve(ReportTarget& node, std::shared_ptr<RemoteMessageSink> s) {
    reporter.start(node);
    sink = std::move(s);
    if (std::exchange(started, true)) return;
    neighbours_ = LoopNeighbours::of(runtime);
    neighbours_->push_back(this);
    acceptor_.start();
    for (const auto& association : table_.all())
        if (!association->dormant()) association->kick();
}

void Hub::refuse_tells_to(const UniqueAddress& leaver) {
    if (const auto association = table_.get(leaver.address())) association->refuse_tells_to(leaver);
}

void Hub::mark_tells(const std::shared_ptr<FlushReport>& report, wire::Lane lane) {
    for (const auto& association : table_.all())
        if (association->address() != identity.address() && !report->has_departed(association->address()))
            association->mark_tells(report, lane);
}

PeerTraffic Hub::traffic(const Address& peer) {
    const auto association = table_.find(peer);
    return association ? association->traffic() : PeerTraffic{};
}

net::Task<bool> Hub::answer_knock(wire::Token held, wire::Token challenge) {
    if (!peer_loops) co_return answers_knock(held, challenge);
    const bool is_answered = co_await peer_loops->answer_knock(held, challenge);
    co_return is_answered;
}

bool Hub::answers_knock(const wire::Token& held, const wire::Token& challenge) {
    const bool is_answered = std::ranges::any_of(table_.running(), [&](Association* there) {
        if (!there->dialler().is_asked(held, challenge)) return false;
        there->notify();
        return true;
    });
    if (is_answered) counters.handshakes_spared.add();
    return is_answered;
}

void Hub::gate_opened(const Address& peer) {
    state_pause_rules(peer);
    if (peer != identity.address()) return retry_delivery();
    if (const auto loopback = table_.find(peer)) loopback->notify();
}

void Hub::state_pause_rules(const Address& peer) {
    if (peer != identity.address()) return sessions_.schedule_rules(peer);
    if (const auto loopback = table_.find(peer)) {
        TellQueues& tells = loopback->tells();
        const wire::RuleUpdate update = budget_.take_rule_update(peer, this, tells.needs_all_pause_rules());
        tells.update_pause_rules(update.rules, update.changed);
    }
    arm_sweep();
}

void Hub::check_deadlines() {
    const Instant at = now();
    for (Association* association : table_.running()) association->sweep(at);
    // The loopback does not run while it has nothing to deliver, as during a pause.
    if (const auto loopback = table_.find(identity.address())) loopback->report_paused_recipients();
    acceptor_.sweep(at);
    sessions_.sweep(at);
    deadlocks_.sweep(table_.running(), sessions_, reporter, at);
    if (budget_.sweep()) arm_sweep();
    renew_links();
    std::erase_if(accounts, [](const auto& account) { return account.second.expired(); });
    const bool keeps_blocks = budgets->blocks->sweep(at);
    if (keeps_blocks || !table_.running().empty() || !sessions_.empty() || !acceptor_.empty()) arm_sweep();
}

/// By the sweep and not at the reload, so that it also finds the links whose handshake was under way then.
void Hub::renew_links() {
    if (stopping || !renewal_.is_idle()) return;
    for (const auto& link : acceptor_.links()) renewal_.consider(link);
    for (Association* association : table_.running())
        if (const auto& link = association->dialler().link(); link && link->dials()) renewal_.consider(link);
}

// --- what a link says about its peer

void Hub::inbound_established(LiveLink& link) {
    const UniqueAddress peer = link.peer();
    const bool is_new = acceptor_.established(link);
    sessions_.end_predecessors(peer);
    if (const auto there = table_.get(peer.address())) {
        link.count_into(there->received_bytes());
        there->seen_alive(peer);
        there->dialler().peer_answers();
        link.follow(there->dialler().former_of(link));
    }
    if (is_new) reporter.report(event::LinkChanged{peer, LinkEvent::Accepted});
}

void Hub::inbound_proven(const std::shared_ptr<LiveLink>& link) {
    acceptor_.proven(*link);
    if (const auto there = table_.get(link->peer().address())) {
        there->dialler().offer(link);
        there->dialler().peer_answers();
        there->kick();
    }
}

void Hub::inbound_ended(LiveLink& link) {
    acceptor_.hand_back(link);
    acceptor_.ended(link);
    // Its association may wait for its proof.
    const auto there = table_.find(link.peer().address());
    if (there && there->state() == Association::State::Handshaking) there->kick();
}

std::vector<std::shared_ptr<LiveLink>> Hub::links_of(const UniqueAddress& peer) {
    std::vector<std::shared_ptr<LiveLink>> links = acceptor_.links_of(peer);
    if (const auto there = table_.find(peer.address()))
        for (const auto& ours : {there->dialler().link(), there->dialler().left_link()})
            if (ours && ours->dials() && ours->peer() == peer) links.push_back(ours);
    return links;
}

void Hub::answered_at_its_address(const UniqueAddress& node) {
    if (quarantine_of(node) != Quarantined::No) return;
    if (const auto there = table_.find(node.address())) {
        there->seen_alive(node);
        there->dialler().peer_answers();
    }
    reporter.report(event::LinkChanged{node, LinkEvent::Answered});
}

std::vector<std::shared_ptr<LiveLink>> Hub::mute_links(const UniqueAddress& peer, Instant since) {
    std::vector<std::shared_ptr<LiveLink>> links = links_of(peer);
    std::erase_if(links, [since](const auto& link) { return !link->is_mute(since); });
    return links;
}

bool Hub::is_connected(const UniqueAddress& peer) {
    return std::ranges::any_of(links_of(peer), [](const auto& link) { return link->is_open(); });
}

void Hub::peer_stops(const UniqueAddress& node) {
    if (const auto there = table_.find(node.address())) there->resident().stops(node);
}

// --- the node's wishes

void Hub::quarantine(const UniqueAddress& node, bool harmless) {
    if (MUSTER_MUTANT(quarantine_forgotten)) return;
    note_quarantine(node, harmless);
    log().info("transport.quarantined", node.address().to_string(),
               {{"incarnation", node.to_string()},
                {"node", node.to_string()},
                {"harmless", harmless ? "yes" : "no"}});
    // If a former incarnation of this very node is quarantined, tells to its address still go to this node.
    if (node.address() != identity.address())
        if (const auto there = table_.get(node.address())) there->quarantine(node, harmless);
    sessions_.end(node);
    for (const auto& link : acceptor_.links_of(node))
        link->close(harmless ? wire::GoodbyeReason::Link : wire::GoodbyeReason::Quarantined, {});
}

void Hub::note_quarantine(const UniqueAddress& node, bool harmless) {
    quarantine_list.add(node, now() + options.quarantine_for, harmless);
}

/// Without this, tells to a restarted process would answer NoRoute for ever if it never contacts this node.
void Hub::expect(const UniqueAddress& node) {
    if (quarantine_of(node) != Quarantined::No) return;
    if (const auto there = table_.find(node.address())) there->expect(node);
    names_.add(node);
}

void Hub::renew_incarnation(Uid uid) {
    log().info("transport.incarnation.renewed", {},
               {{"self", UniqueAddress{identity.address(), uid}.to_string()}});
    take_uid(uid);
}

void Hub::take_uid(Uid uid) {
    if (guard) guard->renew(uid);
    identity.renew(uid);
    for (const auto& association : table_.all()) association->renew();
    sessions_.end_all();
    acceptor_.close_all(wire::GoodbyeReason::Incarnation, {});
    silent_.close_all();
}

void Hub::shutdown(Instant deadline, UniqueFunction<void()> done) {
    if (std::exchange(stopping, true)) {
        runtime.post(std::move(done));
        return;
    }
    flush_deadline = deadline - std::clamp((deadline - now()) / 4, Duration{}, goodbye_time_max);
    reporter.stop();
    acceptor_.close_listener();
    silent_.close_all();
    silent_.stop();
    claims_.stop();
    renewal_.stop();
    names_.stop();
    table_.close();
    for (const auto& association : table_.all()) {
        association->shut_down();
        // The wake-up for another thread's tell may arrive after the transport has ended.
        if (!association->tells().empty()) association->kick();
    }
    acceptor_.close_all(wire::GoodbyeReason::Stopping, {});
    auto ended = [keep = shared_from_this()](const std::exception_ptr&) {};
    asio::co_spawn(runtime.executor(), finish(share(), deadline, std::move(done)), std::move(ended));
}

/// Does not belong to `tasks`, since it waits for these.
net::Task<void> Hub::finish(std::shared_ptr<Hub> hub, Instant deadline, UniqueFunction<void()> done) {
    auto late = [weak = std::weak_ptr{hub}] {
        if (const auto h = weak.lock()) {
            h->log().warning("transport.shutdown.late", {},
                             {{"associations", fmt::to_string(h->table_.running().size())},
                              {"inbound", fmt::to_string(h->acceptor_.size())}});
            h->tasks.cancel();
        }
    };
    const net::TimerId timer = hub->runtime.schedule(deadline, std::move(late));
    co_await hub->silent_.join();
    co_await hub->claims_.join();
    co_await hub->names_.join();
    co_await hub->tasks.join();
    hub->runtime.cancel(timer);
    hub->tasks.cancel(); // nothing starts any more
    hub->drop_all();
    hub->reporter.report_sessions();
    hub->reporter.finish();
    done();
}

/// When a loop stops, the last acknowledgements between its nodes are still unsent or unread.
void Hub::leave_neighbours() {
    const std::shared_ptr<Neighbours> others = std::exchange(neighbours_, nullptr);
    if (!others) return;
    std::erase(*others, this);
    for (Hub* const other : *others) {
        confirm_delivered(*other);
        other->confirm_delivered(*this);
    }
}

void Hub::confirm_delivered(const Hub& sender) {
    const auto account = sender.account_of(identity.address());
    if (!account || !account->name()) return;
    const auto session = sessions_.find({.peer = sender.identity.self()}, *account->name()).session;
    if (!session) return;
    session->confirm_detoured();
    for (const wire::Lane lane : wire::all_lanes)
        account->set_delivered(lane, session->receiver().undelivered(lane).delivered());
}

void Hub::drop_all() {
    leave_neighbours();
    for (const auto& association : table_.all()) association->drop_all();
    sessions_.end_all();
    sweep_timer.set(std::nullopt);
    sink.reset();
    lifeline->cut();
}

void Hub::abandon() {
    if (std::exchange(abandoned_, true)) return;
    stopping = true;
    if (guard) guard->stop();
    reporter.finish();
    leave_neighbours();
    silent_.stop();
    claims_.stop();
    renewal_.stop();
    names_.stop();
    table_.close();
    for (const auto& association : table_.all()) association->shut_down();
    drop_all();
    acceptor_.close_listener();
    tasks.cancel();
    // The tasks hold the Hub, and the Hub holds their group. So outlive() holds the Hub until they have
    // ended.
    auto ended = [keep = shared_from_this()](const std::exception_ptr&) {};
    asio::co_spawn(runtime.executor(), outlive(share()), std::move(ended));
}

net::Task<void> Hub::outlive(std::shared_ptr<Hub> hub) {
    co_await hub->silent_.join();
    co_await hub->claims_.join();
    co_await hub->names_.join();
    co_await hub->tasks.join();
}

} // namespace muster::transport
