// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The transport's counters, looked up once. src/doc/metrics.md says what each counts.
#include "transport/link/action.hpp"
#include <muster/metrics.hpp>
#include <muster/transport/transport.hpp>
#include <optional>

namespace muster::transport {

struct Counters {
    explicit Counters(Metrics& m)
        : tells_sent(m.counter("transport.tells.sent")),
          tells_delivered(m.counter("transport.tells.delivered")),
          tells_copied(m.counter("transport.tells.copied")),
          tells_sink_failed(m.counter("transport.tells.dropped.sink_failed")),
          tells_no_sink(m.counter("transport.tells.dropped.no_sink")),
          messages_closing(m.counter("transport.messages.dropped.closing")),
          bytes_discarded(m.counter("transport.bytes.discarded")),
          tells_refused_full(m.counter("transport.tells.refused.full")),
          tells_refused_no_route(m.counter("transport.tells.refused.no_route")),
          tells_refused_unreachable(m.counter("transport.tells.refused.unreachable")),
          tells_refused_too_large(m.counter("transport.tells.refused.too_large")),
          tells_refused_not_utf8(m.counter("transport.tells.refused.not_utf8")),
          tells_unreachable(m.counter("transport.tells.dropped.unreachable")),
          tells_refused_by_peer(m.counter("transport.tells.dropped.refused")),
          tells_other_incarnation(m.counter("transport.tells.dropped.other_incarnation")),
          tells_foreign_sender(m.counter("transport.tells.dropped.foreign_sender")),
          tells_quarantined(m.counter("transport.tells.dropped.quarantined")),
          tells_shutdown(m.counter("transport.tells.dropped.shutdown")),
          messages_sent(m.counter("transport.messages.sent")),
          messages_received(m.counter("transport.messages.received")),
          messages_rate(m.counter("transport.messages.dropped.rate")),
          messages_stranger(m.counter("transport.messages.dropped.stranger")),
          messages_full(m.counter("transport.messages.dropped.full")),
          messages_expired(m.counter("transport.messages.dropped.expired")),
          messages_no_route(m.counter("transport.messages.dropped.no_route")),
          messages_encoding(m.counter("transport.messages.dropped.encoding")),
          messages_unknown_to_peer(m.counter("transport.messages.dropped.unknown_to_peer")),
          messages_lost(m.counter("transport.messages.dropped.link_ended")),
          messages_other_incarnation(m.counter("transport.messages.dropped.other_incarnation")),
          messages_quarantined(m.counter("transport.messages.dropped.quarantined")),
          messages_shutdown(m.counter("transport.messages.dropped.shutdown")),
          bytes_sent(m.counter("transport.bytes.sent")),
          bytes_received(m.counter("transport.bytes.received")), sends(m.counter("transport.sends")),
          sends_direct(m.counter("transport.sends.direct")),
          frames_unknown(m.counter("transport.frames.skipped.unknown")),
          frames_rest(m.counter("transport.frames.rest_skipped")),
          frames_foreign(m.counter("transport.frames.skipped.foreign")),
          frames_malformed(m.counter("transport.frames.malformed")),
          frames_too_large(m.counter("transport.frames.too_large")),
          connects_failed(m.counter("transport.connects.failed")),
          connects_refused(m.counter("transport.connects.refused")),
          resolves_failed(m.counter("transport.resolves.failed")),
          dials_delayed(m.counter("transport.dials.delayed")),
          accepts_failed(m.counter("transport.accepts.failed")),
          accepts_over_limit(m.counter("transport.accepts.over_limit")),
          accepts_per_ip(m.counter("transport.accepts.refused.per_ip")),
          accepts_displaced(m.counter("transport.accepts.displaced")),
          accepts_strangers(m.counter("transport.accepts.refused.strangers")),
          handshakes_done(m.counter("transport.handshakes.done")),
          handshakes_spared(m.counter("transport.handshakes.spared")),
          handshakes_refused(m.counter("transport.handshakes.refused")),
          handshakes_failed(m.counter("transport.handshakes.failed")),
          handshakes_timed_out(m.counter("transport.handshakes.timed_out")),
          handshakes_probed(m.counter("transport.handshakes.probed")),
          claims_questions(m.counter("transport.claims.questions")),
          claims_taken(m.counter("transport.claims.refused.address_taken")),
          claims_unanswered(m.counter("transport.claims.refused.unanswered")),
          claims_too_many(m.counter("transport.claims.refused.too_many")),
          probes_too_many(m.counter("transport.probes.too_many")),
          links_half_open(m.counter("transport.links.half_open")),
          links_idle_closed(m.counter("transport.links.idle_closed")),
          links_broken(m.counter("transport.links.broken")),
          links_superseded(m.counter("transport.links.superseded")),
          links_mute(m.counter("transport.links.mute")),
          links_no_memory(m.counter("transport.links.no_memory")),
          frames_no_room(m.counter("transport.frames.refused.no_room")),
          texts_no_room(m.counter("transport.texts.refused.no_room")),
          frames_waited(m.counter("transport.frames.waited")),
          frames_timed_out(m.counter("transport.frames.timed_out")),
          credit_withheld(m.counter("transport.credit.withheld")),
          frames_set_aside(m.counter("transport.frames.set_aside")),
          tells_too_large_for_peer(m.counter("transport.tells.dropped.too_large")),
          proofs_unknown(m.counter("transport.proofs.unknown")),
          peers_unproven(m.counter("transport.tls.refused")),
          joins_unproven(m.counter("transport.tls.joins.refused")),
          turns_over(m.counter("transport.turns.over")),
          same_host_failed(m.counter("transport.same_host.failed")),
          same_host_refused(m.counter("transport.same_host.refused")),
          tells_unconfirmed(m.counter("transport.tells.dropped.unconfirmed")),
          sessions_opened(m.counter("transport.sessions.opened")),
          sessions_resumed(m.counter("transport.sessions.resumed")),
          sessions_ended(m.counter("transport.sessions.ended")),
          sessions_refused(m.counter("transport.sessions.refused")),
          sessions_violations(m.counter("transport.sessions.violations")),
          own_tells_dropped(m.counter("transport.sessions.own_tells_dropped")),
          links_renewed(m.counter("transport.links.renewed")),
          links_stalled(m.counter("transport.links.stalled")),
          side_channels(m.counter("transport.side_channels.opened")),
          silent_connections(m.gauge("transport.connections.silent")),
          outbound(m.gauge("transport.links.outbound")), same_host(m.gauge("transport.links.same_host")),
          inbound(m.gauge("transport.links.inbound")), associations(m.gauge("transport.associations")) {
        // Released names that nothing counts any more.
        m.counter("transport.tells.dropped.closing");
        m.counter("transport.tells.dropped.link_ended");
        m.counter("transport.tells.dropped.unfinished");
        m.counter("transport.messages.dropped.no_identity");
    }

    Counter& of(Counted what) noexcept;

    Counter& tells_sent;
    Counter& tells_delivered;
    Counter& tells_copied;
    Counter& tells_sink_failed;
    Counter& tells_no_sink;
    Counter& messages_closing;
    Counter& bytes_discarded;
    Counter& tells_refused_full;
    Counter& tells_refused_no_route;
    Counter& tells_refused_unreachable;
    Counter& tells_refused_too_large;
    Counter& tells_refused_not_utf8;
    Counter& tells_unreachable;
    Counter& tells_refused_by_peer;
    Counter& tells_other_incarnation;
    Counter& tells_foreign_sender;
    Counter& tells_quarantined;
    Counter& tells_shutdown;
    Counter& messages_sent;
    Counter& messages_received;
    Counter& messages_rate;
    Counter& messages_stranger;
    Counter& messages_full;
    Counter& messages_expired;
    Counter& messages_no_route;
    Counter& messages_encoding;
    Counter& messages_unknown_to_peer;
    Counter& messages_lost;
    Counter& messages_other_incarnation;
    Counter& messages_quarantined;
    Counter& messages_shutdown;
    Counter& bytes_sent;
    Counter& bytes_received;
    Counter& sends;
    Counter& sends_direct;
    Counter& frames_unknown;
    Counter& frames_rest;
    Counter& frames_foreign;
    Counter& frames_malformed;
    Counter& frames_too_large;
    Counter& connects_failed;
    Counter& connects_refused;
    Counter& resolves_failed;
    Counter& dials_delayed;
    Counter& accepts_failed;
    Counter& accepts_over_limit;
    Counter& accepts_per_ip;
    Counter& accepts_displaced;
    Counter& accepts_strangers;
    Counter& handshakes_done;
    Counter& handshakes_spared;
    Counter& handshakes_refused;
    Counter& handshakes_failed;
    Counter& handshakes_timed_out;
    Counter& handshakes_probed;
    Counter& claims_questions;
    Counter& claims_taken;
    Counter& claims_unanswered;
    Counter& claims_too_many;
    Counter& probes_too_many;
    Counter& links_half_open;
    Counter& links_idle_closed;
    Counter& links_broken;
    Counter& links_superseded;
    Counter& links_mute;
    Counter& links_no_memory;
    Counter& frames_no_room;
    Counter& texts_no_room;
    Counter& frames_waited;
    Counter& frames_timed_out;
    Counter& credit_withheld;
    Counter& frames_set_aside;
    Counter& tells_too_large_for_peer;
    Counter& proofs_unknown;
    Counter& peers_unproven;
    Counter& joins_unproven;
    Counter& turns_over;
    Counter& same_host_failed;
    Counter& same_host_refused;
    Counter& tells_unconfirmed;
    Counter& sessions_opened;
    Counter& sessions_resumed;
    Counter& sessions_ended;
    Counter& sessions_refused;
    Counter& sessions_violations;
    Counter& own_tells_dropped;
    Counter& links_renewed;
    Counter& links_stalled;
    Counter& side_channels;
    Gauge& silent_connections;
    Gauge& outbound;
    Gauge& same_host;
    Gauge& inbound;
    Gauge& associations;
};

/// The result of a tell. Counts the refusal if there is none, because the tell has found no association.
inline TellResult or_no_route(std::optional<TellResult> told, Counters& counters) noexcept {
    if (told) [[likely]]
        return *told;
    counters.tells_refused_no_route.add();
    return TellResult::NoRoute;
}

} // namespace muster::transport
