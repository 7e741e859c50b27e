// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the hosts of Actors send to each other and keep in a store, in the evolving format
/// (internals/actors.md, Messages).
#include "return_address.hpp"
#include "wire/entity_commands.hpp"
#include <boost/serialization/version.hpp>
#include <cstdint>
#include <map>
#include <muster/error.hpp>
#include <muster/sharding/fencing_token.hpp>
#include <muster/time.hpp>
#include <muster/wire/tell.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::sharding {

template <class Archive, class Field>
void serialize_field(Archive& archive, Field& field) {
    archive& field;
}
template <class Archive, class... Fields>
void serialize_fields(Archive& archive, Fields&... fields) {
    (serialize_field(archive, fields), ...);
}
#define MUSTER_RECORD_FIELDS(...)                                                                            \
    template <class Archive>                                                                                 \
    void serialize(Archive& archive, unsigned /*version*/) {                                                 \
        serialize_fields(archive, __VA_ARGS__);                                                              \
    }

// Routed to a key.
inline constexpr std::string_view room_manifest = "muster.room";
inline constexpr std::string_view wake_manifest = "muster.wake";
inline constexpr std::string_view return_manifest = "muster.return";
// Only the manifest of a letter that moves with its key.
inline constexpr std::string_view unsettled_tells_manifest = "muster.unsettled_tells";
// Routed to a shard, with a made-up key.
inline constexpr std::string_view prune_manifest = "muster.prune";
// Sent to a node's control path.
inline constexpr std::string_view busy_manifest = "busy";
inline constexpr std::string_view relay_manifest = "relay";
inline constexpr std::string_view census_manifest = "census";
inline constexpr std::string_view pulse_manifest = "pulse";
inline constexpr std::string_view erased_manifest = "erased";
inline constexpr std::string_view shapes_changed_manifest = "shapes changed";

inline constexpr std::string_view reply_manifest = "reply";

using muster::detail::AskTime;

/// The host that has accepted a letter or set a timer, and its shapes of that message.
struct MovedFrom {
    std::string host{}; ///< the text of its Address
    std::int64_t uid = 0;
    std::string shape{};
    std::string reply_shape{}; ///< empty unless it is an ask
    MUSTER_RECORD_FIELDS(host, uid, shape, reply_shape)
};

/// A message that waits for its key.
struct EntityLetter {
    bool is_ask_of_application() const noexcept { return !asker.empty() && !manifest.starts_with("muster."); }
    /// A sender's tell, or UnsettledTells.
    bool is_tell() const noexcept {
        return source == Source::Sender && asker.empty() && manifest != wake_manifest;
    }

    std::string manifest{}; ///< or the name of a timer
    std::string payload{};
    std::string chain{};
    std::string trace_context{};
    ReturnAddress asker{};
    // A letter of 0.14.0 ends here.
    std::string moved_from{}; ///< an encoded MovedFrom, once the letter has left its first host

    // These stay on one host.
    enum class Source : std::uint8_t { Sender, Timer };
    Source source = Source::Sender;
    std::uint64_t timer = 0; ///< its serial number
    std::uint64_t position = 0;
    Instant queued_at = Instant::max();
    AskTime time{};                         ///< between hosts it travels in `chain`
    std::optional<std::uint16_t> handler{}; ///< its index, unless it interleaves
    bool is_read = false;                   ///< an ask that cannot change a durable entity

    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, manifest, payload, chain, trace_context, asker);
        if (format >= 1) serialize_fields(archive, moved_from);
    }
};

/// The tells that have run in a commit whose outcome is unknown. They move as the payload of their key's
/// first letter. So a host of 0.15.0 keeps them in their place, and rejects the letter when its turn comes.
struct UnsettledTells {
    // The commit's fence.
    std::uint64_t generation = 0;
    FencingToken token{};
    std::uint64_t activation = 0;
    std::uint64_t base_version = 0; ///< of the row without the commit
    std::uint64_t version = 0;      ///< of the row with it
    std::vector<EntityLetter> tells{};
    MUSTER_RECORD_FIELDS(generation, token.epoch, token.counter, activation, base_version, version, tells)
};
/// 0 for any other letter.
std::size_t count_unsettled_tells(const EntityLetter& letter);

struct TimerRecord {
    std::string name;
    std::string manifest;
    std::string payload;
    std::int64_t left_ns = 0;
    std::int64_t period_ns = 0; ///< 0: a single one
    bool keeps_alive = true;
    // A timer of 0.14.0 ends here.
    std::string moved_from{}; ///< as in EntityLetter

    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, name, manifest, payload, left_ns, period_ns, keeps_alive);
        if (format >= 1) serialize_fields(archive, moved_from);
    }
};

/// The last version that a plain Actor has loaded or saved. Two lives of a key can reach one version, so the
/// digest tells them apart.
struct KnownRow {
    std::uint64_t version = 0;
    std::uint64_t digest = 0; ///< of its state; 0 if the row is not known
};

/// What an entity leaves to the next one of its key.
struct Inheritance {
    bool has_state = false;
    std::string state{};
    std::uint64_t version = 0; ///< of the last write to the store that was attempted
    bool is_unsaved = false;   ///< the write at its stop has failed, or is still to come
    bool is_lost = false;
    bool starts_at_once = false;
    std::vector<TimerRecord> timers{};
    bool is_passivated = false;  ///< the state is only kept because its save has failed
    bool is_stateless = false;   ///< the program that left it has no `state`
    std::uint64_t shape_tag = 0; ///< of `state`; 0 if it has no tag
    std::string shape{};         ///< its text, for a type without a store
    bool is_durable = false;     ///< a DurableActor has left it; 0.14.0 does not say so
    bool is_stored = false;      ///< that entity's row had a state
    KnownRow known_row{};
    /// Saving::has_thrown(). Absent from a host of 0.15.0, which saves at a stop only with a save_interval.
    std::optional<bool> has_thrown{};
    std::string links{}; ///< wire::field_of_links(), if `state` has no place for it

    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, has_state, state, version, is_unsaved, is_lost, starts_at_once, timers,
                         is_passivated);
        if (format >= 1) serialize_fields(archive, is_stateless);
        if (format >= 2) serialize_fields(archive, shape_tag, shape);
        if (format >= 3) serialize_fields(archive, is_durable, is_stored);
        if (format >= 4) serialize_fields(archive, known_row.version, known_row.digest);
        if (format >= 5) serialize_fields(archive, has_thrown, links);
    }
};

/// Names a key's stay on a host that its shard has left.
struct LoanId {
    std::string holder; ///< the text of its control path's ActorAddress
    std::int64_t uid = 0;
    std::uint64_t number = 0;
    bool operator==(const LoanId&) const = default;
    MUSTER_RECORD_FIELDS(holder, uid, number)
};

/// Counts the letters that a holder has taken from the shard's owners. A shard that is created anew counts
/// from 0 in a higher era.
struct RelayMark {
    FencingToken era{};
    std::uint64_t count = 0;
    MUSTER_RECORD_FIELDS(era.epoch, era.counter, count)
};

/// A lent key, as its shard knows it.
struct Borrow {
    LoanId loan;
    RelayMark confirmed{};
    std::uint64_t unconfirmed = 0; ///< how many of the waiting letters the holder may have taken
    std::uint64_t held = 0;        ///< letters that wait on the holder
    std::string parcel{};          ///< the parts of the Return so far
    MUSTER_RECORD_FIELDS(loan, confirmed, unconfirmed, held, parcel)
};

/// One key in the state of a shard, or in a Return.
struct KeyRecord {
    bool is_unsaved() const noexcept { return inheritance && inheritance->is_unsaved; }

    std::optional<Inheritance> inheritance{};
    std::optional<Borrow> borrow{};
    std::vector<EntityLetter> letters{};
    RelayMark taken{}; ///< in a Return
    MUSTER_RECORD_FIELDS(inheritance, borrow, letters, taken)
};

struct Relay {
    LoanId loan;
    std::uint32_t shard = 0;
    RelayMark first; ///< counts the letters before these
    std::vector<EntityLetter> letters{};
    MUSTER_RECORD_FIELDS(loan, shard, first, letters)
};
struct RelayReply {
    bool is_known = false;
    bool is_returning = false;
    RelayMark taken{};
    std::uint64_t held = 0;
    MUSTER_RECORD_FIELDS(is_known, is_returning, taken, held)
};

/// A part of an encoded KeyRecord.
struct ReturnPart {
    LoanId loan;
    std::uint64_t offset = 0;
    std::uint64_t total = 0;
    std::string bytes;
    MUSTER_RECORD_FIELDS(loan, offset, total, bytes)
};
struct ReturnReply {
    std::uint64_t received = 0; ///< the total once the owner needs no more
    bool settles_tells = false; ///< the owner knows UnsettledTells; 0.15.0 omits it

    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, received);
        if (format >= 1) serialize_fields(archive, settles_tells);
    }
};

struct RunningLoan {
    LoanId loan;
    std::uint32_t shard = 0;
    std::string key;
    MUSTER_RECORD_FIELDS(loan, shard, key)
};
struct CensusReply {
    std::vector<RunningLoan> loans;
    MUSTER_RECORD_FIELDS(loans)
};

struct BusyKey {
    std::string key;
    bool refuses_all = false; ///< also interleaving messages
    MUSTER_RECORD_FIELDS(key, refuses_all)
};

/// A committed send, as its row has it.
struct CarriedSend {
    std::string name;
    std::string record;
    MUSTER_RECORD_FIELDS(name, record)
};
/// The committed sends of one sender that a Wake does not carry.
struct AnnouncedSends {
    std::string sender; ///< sender_name()
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;
    MUSTER_RECORD_FIELDS(sender, count, bytes)
};

/// Tells a key that the store may have a message for it.
struct Wake {
    bool is_from_sender() const noexcept { return !carried.empty() || !announced.empty(); }

    std::int64_t now_ms = 0; ///< of the poll that has found the key; 0 from a sender
    // A sender fills one of these two.
    std::vector<CarriedSend> carried{};
    std::vector<AnnouncedSends> announced{};
    /// From a poll: the senders whose first sends it has found, possibly none. Absent: any may be due.
    std::optional<std::vector<std::string>> due_senders{};
    MUSTER_RECORD_FIELDS(now_ms, carried, announced, due_senders)
};
/// Sent only if the senders are to pause.
struct WakeReply {
    std::map<std::string, std::int64_t> pause_ms_by_sender{}; ///< unused; it keeps its place in the format
    std::int64_t pause_ms = 0;
    MUSTER_RECORD_FIELDS(pause_ms_by_sender, pause_ms)
};

/// A Pulse carries a host's wall clock and its view of the store. The host that polls for reminders sends
/// pulses to the other hosts, and so does a host that doubts its own clock. The other hosts reply with a
/// Pulse.
struct Pulse {
    std::int64_t wall_ms = 0;
    bool is_reply = false;
    bool has_polled = false;        ///< just now, with success
    bool hears_half = false;        ///< PollDuty::hears_half()
    std::uint64_t generation = 0;   ///< Generation::newest()
    std::uint32_t reconnects = 0;   ///< Storage::reconnects()
    std::uint64_t clock_round = 0;  ///< of MajorityClock, or 0; a reply repeats it
    bool prunes = false;            ///< always sent as true, since a poller of 0.15.0 waits for it
    bool takes_erased_rows = false; ///< 0.15.0 omits it

    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, wall_ms, is_reply, has_polled, hears_half, generation, reconnects,
                         clock_round);
        if (format >= 3) serialize_fields(archive, prunes);
        if (format >= 4) serialize_fields(archive, takes_erased_rows);
    }
};

/// An UnusedRow.
struct ListedRow {
    std::string key;
    std::uint64_t generation = 0;
    FencingToken token{};
    std::uint64_t activation = 0;
    std::uint64_t version = 0;
    MUSTER_RECORD_FIELDS(key, generation, token.epoch, token.counter, activation, version)
};
/// The rows of the keys that a host has just erased, for the poller.
struct ErasedRows {
    std::vector<ListedRow> rows{};
    MUSTER_RECORD_FIELDS(rows)
};
/// Unused rows of one shard, from which no send waits.
struct PruneRequest {
    std::string server; ///< ScanProgress::server
    std::vector<ListedRow> rows{};
    MUSTER_RECORD_FIELDS(server, rows)
};
struct PruneReply {
    std::uint64_t deleted_rows = 0;
    MUSTER_RECORD_FIELDS(deleted_rows)
};

/// StoredReminder::message.
struct ReminderRecord {
    std::string manifest;
    std::string payload;
    std::int64_t period_ms = 0; ///< 0: a single one
    // A record that 0.4.0 has stored ends here.
    std::uint64_t attempts = 0; ///< that have not succeeded
    /// A reminder's time before those postponed it. A send's or kept reply's creation, or a send's next
    /// attempt.
    std::int64_t time_ms = 0;
    // A record that 0.5.0 has stored ends here.
    std::string sender_type{};
    std::string sender_key{};
    std::string trace_context{};
    std::int64_t sent_ms = 0; ///< for a reminder: ReminderMessage::uncounted_from, or 0
    std::string last_error{};
    std::uint64_t postponements = 0;
    std::int64_t postponed_to_ms = 0;
    std::string successor{}; ///< an encoded record, or empty
    std::int64_t successor_due_ms = 0;
    // A record that 0.6.0 has stored ends here.
    std::string shape{}; ///< of `payload`; empty if it is not known
    // A record that 0.14.0 has stored ends here.
    std::string ask_digest{}; ///< of a kept reply

    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, manifest, payload, period_ms);
        if (format >= 1) serialize_fields(archive, attempts, time_ms);
        if (format >= 2)
            serialize_fields(archive, sender_type, sender_key, trace_context, sent_ms, last_error,
                             postponements, postponed_to_ms, successor, successor_due_ms);
        if (format >= 3) serialize_fields(archive, shape);
        if (format >= 4) serialize_fields(archive, ask_digest);
    }
};

/// The first fields of a BeatRecord: the cluster with the highest generation.
struct LifeRecord {
    std::uint64_t generation = 0;
    std::string identity;
    MUSTER_RECORD_FIELDS(generation, identity)
};

/// The state in a type's row of "muster.lives". BeatRecord and LifeRecord read each other's bytes, because a
/// host of 0.12.0 begins a generation with a LifeRecord.
struct BeatRecord {
    std::uint64_t generation = 0;
    std::string identity{};
    std::uint64_t writer = 0; ///< the NodeId of the last beat's host, or 0
    /// The NodeId of the last host whose beat was overwritten by a host that did not list the earlier writer
    /// as a member. 0 if there was no such host.
    std::uint64_t non_member = 0;
    bool is_shared = false; ///< two sides of the cluster have used this generation
    // A record that 0.12.0 has stored ends here.
    std::vector<std::uint64_t> members{}; ///< NodeIds of the writer's side: OwnSide::members_to_name()
    std::int64_t written_at_ms = 0;       ///< by the writer's wall clock; 0 in a record of 0.12.0
    bool has_stopped = false;             ///< the writer was its side's last host, and has left gracefully

    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, generation, identity);
        if (format >= 1) serialize_fields(archive, writer, non_member, is_shared);
        if (format >= 2) serialize_fields(archive, members, written_at_ms, has_stopped);
    }
};

/// The state in a type's row of "muster.shapes".
struct ShapeRecord {
    /// In the order of their first use. Untagged rows count as the first one, so an operator may move one
    /// there.
    std::vector<std::string> shapes{};
    /// A host that cannot tag has written states that do not fit the first shape.
    bool has_mixed_untagged_rows = false;
    // A record that 0.6.0 has stored ends here.
    std::uint64_t named_tag = 0;                 ///< what an operator has named as the shape of untagged rows
    std::vector<std::uint64_t> forgotten_tags{}; ///< no host takes these shapes for lost by the database

    bool operator==(const ShapeRecord&) const = default;
    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        serialize_fields(archive, shapes, has_mixed_untagged_rows);
        if (format >= 1) serialize_fields(archive, named_tag, forgotten_tags);
    }
};

#undef MUSTER_RECORD_FIELDS

/// For the types above that are not only a field of another.
template <class Record>
std::string encode_record(const Record& record);
/// Errors: malformed.
template <class Record>
result<Record> decode_record(std::string_view bytes);

} // namespace muster::sharding

BOOST_CLASS_VERSION(muster::sharding::EntityLetter, 1)
BOOST_CLASS_VERSION(muster::sharding::TimerRecord, 1)
BOOST_CLASS_VERSION(muster::sharding::Inheritance, 5)
BOOST_CLASS_VERSION(muster::sharding::ReturnReply, 1)
BOOST_CLASS_VERSION(muster::sharding::ReminderRecord, 4)
BOOST_CLASS_VERSION(muster::sharding::BeatRecord, 2)
BOOST_CLASS_VERSION(muster::sharding::ShapeRecord, 1)
// The previous release reads the later fields of these three only if their numbers announce them.
BOOST_CLASS_VERSION(muster::sharding::Wake, 2)
BOOST_CLASS_VERSION(muster::sharding::WakeReply, 1)
BOOST_CLASS_VERSION(muster::sharding::Pulse, 4)
