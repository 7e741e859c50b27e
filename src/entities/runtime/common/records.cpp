// SPDX-License-Identifier: Apache-2.0
#include "records.hpp"

#include "encoded.hpp"
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/actor/ref.hpp>
#include <muster/sharding/shard_group.hpp>

namespace muster::sharding {

template <class Record>
std::string encode_record(const Record& record) {
    return Encoded{detail::encodable(record)}.text();
}

template <class Record>
result<Record> decode_record(std::string_view bytes) {
    Record record{};
    if (auto ok = Serializer<Record>::decode(record, payload_of(bytes)); !ok) return std::move(ok).error();
    return record;
}

// NOLINTBEGIN(bugprone-macro-parentheses): a type cannot have them
#define MUSTER_ACTOR_RECORD(Record)                                                                          \
    template std::string encode_record(const Record&);                                                       \
    template result<Record> decode_record(std::string_view)
// NOLINTEND(bugprone-macro-parentheses)
MUSTER_ACTOR_RECORD(MovedFrom);
MUSTER_ACTOR_RECORD(KeyRecord);
MUSTER_ACTOR_RECORD(UnsettledTells);
MUSTER_ACTOR_RECORD(Relay);
MUSTER_ACTOR_RECORD(RelayReply);
MUSTER_ACTOR_RECORD(ReturnPart);
MUSTER_ACTOR_RECORD(ReturnReply);
MUSTER_ACTOR_RECORD(CensusReply);
MUSTER_ACTOR_RECORD(BusyKey);
MUSTER_ACTOR_RECORD(Pulse);
MUSTER_ACTOR_RECORD(ErasedRows);
MUSTER_ACTOR_RECORD(PruneRequest);
MUSTER_ACTOR_RECORD(PruneReply);
MUSTER_ACTOR_RECORD(Wake);
MUSTER_ACTOR_RECORD(WakeReply);
MUSTER_ACTOR_RECORD(ReminderRecord);
MUSTER_ACTOR_RECORD(LifeRecord);
MUSTER_ACTOR_RECORD(BeatRecord);
MUSTER_ACTOR_RECORD(ShapeRecord);
MUSTER_ACTOR_RECORD(StoredKeyQuery);
MUSTER_ACTOR_RECORD(StoredKeyPage);
#undef MUSTER_ACTOR_RECORD

std::size_t count_unsettled_tells(const EntityLetter& letter) {
    if (letter.manifest != unsettled_tells_manifest) return 0;
    const auto unsettled = decode_record<UnsettledTells>(letter.payload);
    return unsettled ? unsettled->tells.size() : 1;
}

} // namespace muster::sharding
