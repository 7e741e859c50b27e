// SPDX-License-Identifier: Apache-2.0
// The specialisation of Serializer in persistence.md, with messages that protoc generates.
#include <awards.pb.h>
#include <gtest/gtest.h>
#include <muster/muster.hpp>
#include <muster/node/typed.hpp>

#include "../../src/examples/protobuf/serializer.hpp"

namespace {

using namespace std::chrono_literals;
using awards::NewAward;
using awards::OldAward;

NewAward award(std::int64_t points, std::string reason) {
    NewAward made;
    made.set_points(points);
    made.set_reason(std::move(reason));
    return made;
}

template <class T>
std::shared_ptr<muster::wire::Codec> codec_of() {
    auto codec = std::make_shared<muster::wire::Codec>();
    codec->add<T>("award").value();
    return codec;
}

TEST(Protobuf, AppendsExactlyItsOwnBytesToTheSink) {
    for (const NewAward& sent : {NewAward{}, award(7, "win"), award(-1, std::string(200'000, 'x'))}) {
        muster::wire::PayloadSink sink;
        sink.append(1)[0] = std::byte{'>'};
        ASSERT_TRUE(muster::Serializer<NewAward>::encode(sent, sink));
        const muster::Slice payload = sink.finish();
        EXPECT_EQ(payload.text(), ">" + sent.SerializeAsString());
        NewAward received;
        ASSERT_TRUE(muster::Serializer<NewAward>::decode(received, payload.bytes().subspan(1)));
        EXPECT_EQ(received.points(), sent.points());
        EXPECT_EQ(received.reason(), sent.reason());
    }
}

TEST(Protobuf, BadBytesGetAnErrorThatNamesManifestAndType) {
    const std::array truncated{std::byte{0x08}};
    const muster::Error error = codec_of<NewAward>()->decode<NewAward>("award", truncated).error();
    EXPECT_EQ(error.code, muster::Errc::malformed);
    EXPECT_EQ(error.subject, "manifest \"award\", awards.NewAward");
}

TEST(Protobuf, AnOldHandlerAnswersANewNodeAndKeepsTheFieldThatItDoesNotKnow) {
    const auto runtime = muster::make_runtime().value();
    auto old_node = muster::start_node(*runtime, "test", "127.0.0.1:0").value();
    auto new_node =
        muster::start_node(*runtime, "test", "127.0.0.1:0", {old_node.address().host_port()}).value();
    const auto twice = [](OldAward won) {
        won.set_points(2 * won.points());
        return won;
    };
    muster::TypedNode old_types{old_node, codec_of<OldAward>()};
    const auto handler = old_types.receive<OldAward>("/user/ada", twice).value();

    muster::result<NewAward> reply;
    const auto keep = [&](muster::result<NewAward> answer) {
        reply = std::move(answer);
        runtime->stop();
    };
    muster::TypedNode new_types{new_node, codec_of<NewAward>()};
    new_node.async_up([&](const muster::result<void>& /*up*/) {
        new_types.async_ask<NewAward>(old_node.actor("/user/ada"), award(21, "win"), 60s, keep);
    });
    runtime->run();
    ASSERT_TRUE(reply) << reply.error().message();
    EXPECT_EQ(reply->points(), 42);
    EXPECT_EQ(reply->reason(), "win");
}

} // namespace
