// SPDX-License-Identifier: Apache-2.0
#include "hub_transport.hpp"

#include "wire/ask_path.hpp"
#include "wire/report_paths.hpp"
#include <string_view>
#include <utility>

namespace muster::detail {
namespace {

constexpr std::string_view own_manifest_front = "muster.";
/// A larger message of muster's may carry the state of an entity.
constexpr std::size_t own_payload_bytes_max = 2048;

/// Whether a tell to `path` is a message of muster's own protocols: leases, watches, reports, or the control
/// of shards and topics. They share their prefix with the paths of asks, where programs can register no
/// handler.
bool is_own_tell(std::string_view path, const Tell& tell) noexcept {
    if (is_report(tell)) [[unlikely]]
        return true;
    const bool has_own_manifest = tell.manifest.starts_with(own_manifest_front);
    if (!tell.priority && !has_own_manifest) [[likely]]
        return false;
    // The application's replies, publications and tells to a forwarded sender are below that prefix too.
    const std::string_view handler = wire::handler_path_of(path);
    return tell.payload.size() <= own_payload_bytes_max &&
           handler.starts_with(has_own_manifest ? wire::ask_path_front : service_path_front) &&
           !handler.starts_with(publication_path_front);
}

/// Sends a tell of muster's own, and counts it as such. Only the Hub's loop may count. If the lane's account
/// has moved on by the time that loop does so for another thread, the tell counts as the application's.
TellResult tell_as_own(transport::Hub& hub, const std::shared_ptr<transport::Association>& association,
                       const Tell& tell) {
    const wire::Lane lane = association->tells().lane_for(tell);
    transport::LaneQueue& queue = association->tells().get(lane);
    const std::uint32_t period = queue.account_period().get();
    const TellResult result = is_watch_message(tell) ? association->tells().tell_watch_message(tell)
                                                     : association->tells().tell(tell);
    if (result != TellResult::Queued) return result;

    auto count = [weak = hub.weak_from_this(), association, &queue, lane, period] {
        const auto context = weak.lock();
        if (!context || queue.account_period().get() != period) return;
        if (const auto account = context->account_of(association->address()))
            account->add_own(lane);
        else if (association->address() != context->identity.address()) // a Loopback keeps no count
            association->note_own_without_session(lane);
    };
    if (hub.runtime.in_runtime_thread())
        count();
    else
        hub.runtime.post(std::move(count));
    return result;
}

} // namespace

HubTransport::HubTransport(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}

HubTransport::~HubTransport() {
    if (!impl_) return;
    if (impl_->fork_stamp.is_orphaned()) {
        keep_for_ever(std::move(impl_));
        return;
    }
    if (impl_->loops) impl_->loops->abandon();
    impl_->abandon();
}

TransportMedium HubTransport::medium() const noexcept {
    return impl_->pipes ? TransportMedium::Memory : TransportMedium::Network;
}

UniqueAddress HubTransport::self() const { return impl_->identity.self(); }

void HubTransport::start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) {
    if (impl_->loops) return impl_->loops->start(handler, std::move(sink));
    impl_->start(handler, std::move(sink));
}

void HubTransport::send(const Destination& to, const ClusterMessage& message) noexcept {
    if (impl_->loops) return impl_->loops->send(to, message);
    impl_->routes().send(to, message);
}

TellResult HubTransport::tell(const Address& to, const Tell& tell) {
    transport::Hub* const hub = impl_->hub_of(to);
    const auto association = hub ? hub->table().get(to) : nullptr;
    if (is_own_tell(tell.target_path, tell)) [[unlikely]]
        return association ? tell_as_own(*hub, association, tell) : TellResult::NoRoute;
    if (!association || impl_->is_unregistered(to)) {
        impl_->counters.tells_refused_no_route.add();
        return TellResult::NoRoute;
    }
    return association->tells().tell(tell);
}

TellResult HubTransport::tell_actor(const ActorAddress& to, const Tell& tell) {
    if (tell.priority && !to.is_nobody() && is_own_tell(to.path(), tell)) [[unlikely]]
        return this->tell(to.node(), tell);
    if (impl_->is_unregistered(to)) [[unlikely]]
        return or_no_route(std::nullopt, impl_->counters);
    return or_no_route(impl_->loops ? impl_->loops->tell(to, tell) : impl_->table().tell(to, tell),
                       impl_->counters);
}

TellResult HubTransport::tell_from_loop(const ActorAddress& to, const Tell& tell) {
    if (impl_->is_unregistered(to)) [[unlikely]]
        return or_no_route(std::nullopt, impl_->counters);
    return or_no_route(impl_->loops ? impl_->loops->tell(to, tell) : impl_->table().tell_from_loop(to, tell),
                       impl_->counters);
}

TellRoute HubTransport::route(const Address& to) {
    const auto association = impl_->association_with(to);
    return association ? association->route() : TellRoute{};
}

WaitTicket HubTransport::tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                                        WaitKind kind) {
    if (const auto association = impl_->is_unregistered(to) ? nullptr : impl_->association_with(to))
        return association->tells().tell_when_room(tell, std::move(done), kind);
    impl_->counters.tells_refused_no_route.add();
    impl_->runtime.post([done = std::move(done)]() mutable { done(TellResult::NoRoute); });
    return {};
}

void HubTransport::quarantine(const UniqueAddress& node, bool harmless) {
    if (impl_->loops) return impl_->loops->quarantine(node, harmless);
    impl_->quarantine(node, harmless);
}

void HubTransport::prove(const UniqueAddress& node) {
    if (impl_->loops) return impl_->loops->prove(node);
    impl_->claims().prove(node);
}

void HubTransport::probe(const UniqueAddress& node) {
    if (impl_->loops) return impl_->loops->probe(node);
    impl_->claims().probe(node);
}

void HubTransport::expect(const UniqueAddress& node) {
    if (impl_->loops) return impl_->loops->expect(node);
    impl_->expect(node);
}

PeerTraffic HubTransport::traffic(const Address& peer) {
    return impl_->loops ? impl_->loops->traffic(peer) : impl_->traffic(peer);
}

std::optional<Uid> HubTransport::next_incarnation() {
    if (!impl_->guard) return std::nullopt;
    return impl_->guard->next_incarnation();
}
bool HubTransport::is_encrypted() const noexcept { return impl_->guard != nullptr; }
void HubTransport::renew_incarnation(Uid uid) {
    if (impl_->loops) return impl_->loops->renew_incarnation(uid);
    impl_->renew_incarnation(uid);
}

void HubTransport::shutdown(Instant deadline, UniqueFunction<void()> done) {
    if (impl_->loops) return impl_->loops->shutdown(deadline, std::move(done));
    impl_->shutdown(deadline, std::move(done));
}

} // namespace muster::detail
