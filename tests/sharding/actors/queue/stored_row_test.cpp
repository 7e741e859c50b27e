// SPDX-License-Identifier: Apache-2.0
/// The rows of sends, reminders and kept replies, also in the stored format of 0.5.0.
#include "entities/runtime/common/encoded.hpp"
#include "entities/runtime/common/records.hpp"
#include "send_rows.hpp"
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/actor/ref.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/random.hpp>

namespace release_0_5 {

struct ReminderRecord {
    std::string manifest{};
    std::string payload{};
    std::int64_t period_ms = 0;
    std::uint64_t attempts = 0;
    std::int64_t time_ms = 0;

    bool operator==(const ReminderRecord&) const = default;
    template <class Archive>
    void serialize(Archive& archive, unsigned format) {
        muster::sharding::serialize_fields(archive, manifest, payload, period_ms);
        if (format >= 1) muster::sharding::serialize_fields(archive, attempts, time_ms);
    }
};

} // namespace release_0_5

BOOST_CLASS_VERSION(release_0_5::ReminderRecord, 1)

namespace muster::sharding {
namespace {

using namespace std::chrono_literals;
using OldRecord = release_0_5::ReminderRecord;

template <class Message>
Message parse_old_row(std::string name, WallTime due, const OldRecord& record) {
    return std::get<Message>(
        parse_row({{}, std::move(name), 0, due, Encoded{detail::encodable(record)}.text()}));
}

OldRecord as_read_by_old_release(const ReminderChange& row) {
    OldRecord record;
    Serializer<OldRecord>::decode(record, payload_of(row.message.value())).value();
    return record;
}

TEST(StoredRow, ASendOfTheLastReleaseHasItsAgeOrElseItsNextAttempt) {
    const std::string name = send_from(1, 0).name;
    const auto fresh = parse_old_row<SentMessage>(name, {}, {"add", "x", 0, 0, noon.ms});
    EXPECT_EQ(fresh.manifest + fresh.payload, "addx");
    EXPECT_EQ(fresh.sent_at, noon);
    EXPECT_FALSE(fresh.unreadable);

    const auto failing = parse_old_row<SentMessage>(name, {}, {"add", "x", 0, 3, noon.ms});
    EXPECT_EQ(failing.attempts, 3U);
    EXPECT_EQ(failing.next_attempt_at, noon);
    EXPECT_EQ(failing.sent_at, WallTime{});
}

TEST(StoredRow, AReminderAndAReplyOfTheLastReleaseKeepTheirTimes) {
    const auto reminder = parse_old_row<ReminderMessage>("r", noon + 6s, {"tick", "x", 60'000, 2, noon.ms});
    EXPECT_EQ(reminder.scheduled_at, noon);
    EXPECT_EQ(reminder.next_attempt_at, noon + 6s);
    EXPECT_EQ(reminder.period, 1min);

    const auto reply = parse_old_row<KeptReply>(reply_name("k"), noon + 1h, {"add", "x", 0, 0, noon.ms});
    EXPECT_EQ(reply.manifest + reply.bytes, "addx");
    EXPECT_EQ(reply.kept_at, noon);
    EXPECT_EQ(reply.expires_at, noon + 1h);
}

TEST(StoredRow, TheLastReleaseFindsASendAlwaysDueWithItsNextAttemptInTheRecord) {
    SentMessage send = send_from(1, 0);
    send.attempts = 2;
    send.next_attempt_at = noon + 6s;
    send.last_error = "no";
    send.trace_context = "trace";
    const ReminderChange row = row_of(send);
    EXPECT_EQ(row.due, WallTime{});
    EXPECT_EQ(row.wake_at, noon + 6s);
    EXPECT_EQ(as_read_by_old_release(row), (OldRecord{"add", "x", 0, 2, noon.ms + 6000}));
}

TEST(StoredRow, TheLastReleaseReadsARemindersScheduleAndAReply) {
    const ReminderChange reminder =
        row_of(ReminderMessage{{"r", "tick", "x", 2, noon + 6s, "no"}, noon, 1min});
    EXPECT_EQ(reminder.due, noon + 6s);
    EXPECT_EQ(as_read_by_old_release(reminder), (OldRecord{"tick", "x", 60'000, 2, noon.ms}));

    const ReminderChange reply = row_of(KeptReply{reply_name("k"), "add", "x", noon, noon + 1h});
    EXPECT_EQ(reply.due, noon + 1h);
    EXPECT_EQ(as_read_by_old_release(reply), (OldRecord{"add", "x", 0, 0, noon.ms}));
}

TEST(StoredRow, ASendKeepsWhatAnOperatorSeesAndIsOfferedAfterItsPostponement) {
    SentMessage send = send_from(7, 0);
    send.trace_context = "trace";
    send.postponements = 4;
    send.postponed_to = noon + 1min;
    note_error(send, {Errc::closed, {}, std::string(10'000, 'e')});
    const ReminderChange row = row_of(send);
    EXPECT_EQ(row.wake_at, noon + 1min);

    const auto read = std::get<SentMessage>(parse_row(stored_form_of(row)));
    EXPECT_EQ(read.sender_type + '/' + read.sender_key + ' ' + read.trace_context, "senders/7 trace");
    EXPECT_EQ(read.sent_at, noon);
    EXPECT_EQ(read.postponements, 4U);
    EXPECT_EQ(read.postponed_to, noon + 1min);
    EXPECT_EQ(read.last_error, std::string(512, 'e'));
}

TEST(StoredRow, TheNamesOfASendersSendsSortInTheirOrderWhateverTheFence) {
    sim::Random random{1};
    std::string last;
    for (std::uint64_t version = 1; version < (std::uint64_t{1} << 60); version += 1 + random.below(version))
        for (const std::uint64_t index : {0U, 127U, 128U, 255U, 256U, 65'535U}) {
            const std::string name = send_name(sender_numbered(1), version, index, {random.next(), {}, 1});
            ASSERT_LT(std::exchange(last, name), name);
        }
    EXPECT_NE(send_name(sender_numbered(1), 1, 0, {1, {}, 1}),
              send_name(sender_numbered(1), 1, 0, {2, {}, 1}));
}

TEST(StoredRow, ADamagedRecordIsKeptAsItIs) {
    sim::Random random{1};
    int unreadable = 0;
    for (int draw = 0; draw < 2000; ++draw) {
        StoredReminder row = stored_form_of(row_of(send_from(1, 0)));
        const std::size_t at = random.below(row.message.size());
        row.message[at] = static_cast<char>(random.next());
        if (random.chance(1, 2)) row.message.resize(at);
        const auto send = std::get<SentMessage>(parse_row(row));
        if (!send.unreadable) continue;
        ++unreadable;
        ASSERT_EQ(row_of(send).message, row.message);
    }
    EXPECT_GT(unreadable, 500);
}

} // namespace
} // namespace muster::sharding
