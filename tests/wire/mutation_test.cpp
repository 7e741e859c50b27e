// SPDX-License-Identifier: Apache-2.0
/// Mutations of good bytes, the same in every run. They look for the same as the fuzz targets, in seconds and
/// without clang.
#include "../fuzz/check.hpp"
#include "../support/source_path.hpp"
#include "base/split_mix64.hpp"
#include "cluster/protocol/bootstrap_messages.hpp"
#include "cluster/protocol/electorate.hpp"
#include "golden_case.hpp"
#include "samples.hpp"
#include "wire/extensions.hpp"

#include <boost/json/parse.hpp>
#include <fstream>
#include <gtest/gtest.h>
#include <muster/wire/gossip_packet.hpp>
#include <sstream>

// AddressSanitizer ends the test at an allocation so large that only a claimed length can have asked for it.
extern "C" const char* __asan_default_options();
extern "C" const char* __asan_default_options() { return "max_allocation_size_mb=64"; }

namespace muster::wire {
namespace {

using Bytes = std::vector<std::byte>;

class Random {
public:
    explicit Random(std::uint64_t seed) : numbers_(seed) {}
    std::uint64_t next() { return numbers_(); }
    std::size_t below(std::size_t limit) { return static_cast<std::size_t>(next() % limit); }

private:
    SplitMix64 numbers_;
};

void mutate_once(Bytes& bytes, const Bytes& other, Random& random) {
    static const std::vector<Bytes> interesting{
        {std::byte{0xff}},
        {std::byte{0xfb}, std::byte{0xff}, std::byte{0xff}},
        {std::byte{0xfc}, std::byte{0xff}, std::byte{0xff}, std::byte{0xff}, std::byte{0xff}},
        Bytes{std::byte{0xfd}, {}, {}, {}, {}, {}, {}, {}, std::byte{0x10}},
        Bytes(9, std::byte{0xfd}),
        Bytes(64, std::byte{1})};
    const std::size_t at = bytes.empty() ? 0 : random.below(bytes.size());
    const auto here = bytes.begin() + static_cast<std::ptrdiff_t>(at);
    switch (random.below(6)) {
    case 0:
        if (!bytes.empty()) bytes[at] ^= static_cast<std::byte>(1U << random.below(8));
        break;
    case 1:
        if (!bytes.empty()) bytes[at] = static_cast<std::byte>(random.next());
        break;
    case 2: bytes.resize(at); break;
    case 3:
        if (!bytes.empty()) bytes.erase(here);
        break;
    case 4: {
        const Bytes& piece = interesting[random.below(interesting.size())];
        bytes.insert(here, piece.begin(), piece.end());
        break;
    }
    default: // the beginning of one frame and the end of another
        if (!other.empty()) {
            const auto from = other.begin() + static_cast<std::ptrdiff_t>(random.below(other.size()));
            bytes.erase(here, bytes.end());
            bytes.insert(bytes.end(), from, other.end());
        }
    }
}

template <class Check>
void mutate_all(const std::vector<Bytes>& seeds, std::size_t rounds, Check&& check) {
    Random random{20'240'601};
    for (const Bytes& seed : seeds) {
        check(seed);
        for (std::size_t round = 0; round < rounds; ++round) {
            Bytes bytes = seed;
            for (std::size_t n = 1 + random.below(3); n > 0; --n)
                mutate_once(bytes, seeds[random.below(seeds.size())], random);
            check(bytes);
        }
    }
}

Bytes body_of(std::span<const std::byte> frame) {
    const auto body = frame.subspan(frame_header_bytes);
    return {body.begin(), body.end()};
}

TEST(Mutation, NoBytesMakeTheFrameDecoderFailOtherThanWithAnError) {
    constexpr std::size_t long_frame =
        2000; // mutating each of its bytes would only repeat what shorter frames show
    std::vector<Bytes> seeds;
    std::ifstream in{test::source_path("tests/wire/golden/frames.json")};
    std::stringstream text;
    text << in.rdbuf();
    const auto golden_file = boost::json::parse(text.str());
    for (const auto& frame : golden_file.as_object().at("frames").as_array())
        seeds.push_back(body_of(golden::frame_bytes(frame.as_object())));
    for (const ClusterFrame& frame : samples::frames())
        seeds.push_back(body_of(encode_frame(frame)->bytes()));
    std::erase_if(seeds, [](const Bytes& seed) { return seed.size() > long_frame; });
    ASSERT_GT(seeds.size(), 60U);
    mutate_all(seeds, 200, fuzz::check_frame_body);
}

TEST(Mutation, AnyBytesAreAnErrorOrAGossipPacketThatSurvivesARoundTrip) {
    std::vector<Bytes> seeds;
    for (const ClusterMessage& message : samples::messages()) {
        const Slice packet = encode_gossip_packet(samples::node(2), message).value();
        seeds.emplace_back(packet.bytes().begin(), packet.bytes().end());
    }
    std::size_t decoded = 0;
    mutate_all(seeds, 1000, [&](const Bytes& bytes) {
        const auto packet = decode_gossip_packet(bytes);
        if (!packet) return;
        ++decoded;
        const Slice encoded = encode_gossip_packet(packet->to, packet->message).value();
        const GossipPacket again = decode_gossip_packet(encoded.bytes()).value();
        EXPECT_EQ(encode_gossip_packet(again.to, again.message)->text(), encoded.text());
    });
    EXPECT_GT(decoded, 10 * seeds.size());
}

SbrElectorateInfo sample_electorate() {
    using samples::node;
    const SbrDecree decree{node(1),
                           true,
                           {{node(1), ElectorStatus::Voting, 7, {"backend"}}, {node(2), ElectorStatus::Down}},
                           {node(3), node(4)}};
    return {{5, 99}, decree, SbrElectorate{}.after(decree), true, 34'000, {node(2)}, {0, 300}};
}

Bytes vote_with(SbrElectorateInfo info) {
    VoteRequest request{samples::node(1), samples::node(2), VotePhase::Accept, {7, 300}, {}};
    request.electorate = std::make_shared<const SbrElectorateInfo>(std::move(info));
    return body_of(encode_frame(ClusterMessage{request})->bytes());
}

TEST(Mutation, AnElectorateComesBackWholeAndNoBytesMakeItFailOtherThanWithAnError) {
    const Bytes body = vote_with(sample_electorate());
    const ClusterFrame frame = decode_frame(Slice::copy_of(body)).value();
    EXPECT_TRUE(*std::get<VoteRequest>(std::get<ClusterMessage>(frame)).electorate == sample_electorate());
    mutate_all({body}, 2000, fuzz::check_frame_body);
}

TEST(Mutation, AnElectorateOutOfOrderOrOutOfRangeIsRefused) {
    std::vector<SbrElectorateInfo> wrong(5, sample_electorate());
    std::ranges::reverse(wrong[0].decree->entries);
    std::ranges::reverse(wrong[1].decree->erased);
    std::ranges::reverse(wrong[2].snapshot->entries);
    wrong[3].snapshot->entries[0].up_number = ~std::uint32_t{0};
    wrong[4].id.version = SbrElectorate::version_max + 1;
    for (const SbrElectorateInfo& info : wrong) EXPECT_FALSE(decode_frame(Slice::copy_of(vote_with(info))));
}

TEST(Mutation, TheFieldsOfNotesFollowEvenTheFieldsThatAreNotSet) {
    const auto decoded = []<class Message>(const Message& message) {
        const Bytes body = body_of(encode_frame(ClusterMessage{message})->bytes());
        return std::get<Message>(std::get<ClusterMessage>(decode_frame(Slice::copy_of(body)).value()));
    };
    const UniqueAddress from = samples::node(1);
    const ElectorNote note{{5, 9}, 4, {{Uid{-1}, Uid{2}}, {Uid{2}}}, {Uid{2}}};
    const auto query =
        std::make_shared<const ClusterProbeQuery>(ClusterProbeQuery{.notes = NoteQuery::Erase});
    EXPECT_EQ(decoded(ClusterProbe{from, 7, {}, query}).query->notes, NoteQuery::Erase);
    for (const NoteReport& report : {NoteReport{}, NoteReport{note, true}}) {
        const auto detail =
            std::make_shared<const ClusterInfoDetail>(ClusterInfoDetail{.voters = {}, .notes = report});
        EXPECT_EQ(decoded(ClusterInfo{from, from, 7, {}, detail}).detail->notes, report);
    }
    const auto terms =
        std::make_shared<const BootstrapTerms>(BootstrapTerms{BootstrapRule::Forced, {}, true});
    EXPECT_TRUE(decoded(BootstrapRequest{from, 1, terms}).terms->is_first_round);
    EXPECT_EQ(*decoded(BootstrapCommit{from, from, 1, std::make_shared<const ElectorNote>(note)}).note, note);
}

TEST(Mutation, TheCountOfUnknownMembersFollowsEvenAnEmptyListOfAges) {
    const SbrElectorateInfo info{.id = {7, 8}, .unknown_to_silent = 2};
    VoteReply reply{samples::node(1), samples::node(2)};
    reply.electorate = std::make_shared<const SbrElectorateInfo>(info);
    const Bytes body = body_of(encode_frame(ClusterMessage{reply})->bytes());
    const ClusterFrame frame = decode_frame(Slice::copy_of(body)).value();
    EXPECT_EQ(*std::get<VoteReply>(std::get<ClusterMessage>(frame)).electorate, info);
}

Bytes info_with(std::vector<Address> voters) {
    ClusterInfo info{samples::node(1), samples::node(2), 77, {}};
    info.detail = std::make_shared<const ClusterInfoDetail>(ClusterInfoDetail{std::move(voters)});
    return body_of(encode_frame(ClusterMessage{info})->bytes());
}

TEST(Mutation, AwaitedVotersComeBackWholeAndMustBeRemoteAndInOrder) {
    const std::vector<Address> voters{samples::node(3).address(), samples::node(4).address()};
    const ClusterFrame frame = decode_frame(Slice::copy_of(info_with(voters))).value();
    EXPECT_EQ(std::get<ClusterInfo>(std::get<ClusterMessage>(frame)).detail->voters, voters);
    mutate_all({info_with(voters)}, 500, fuzz::check_frame_body);

    EXPECT_FALSE(decode_frame(Slice::copy_of(info_with({voters[1], voters[0]}))));
    EXPECT_FALSE(decode_frame(Slice::copy_of(info_with({Address::local("akka", "shop")}))));
}

SideReport sample_side() {
    return {ClusterId{5, 9},  "west", true, SideReport::Receiver::Removed, 3, true, {7, 8}, 1'700'000'000'000,
            samples::node(3), true,   true};
}

TEST(Mutation, ASideReportComesBackWholeFromAHelloReply) {
    HelloReply reply{.cluster_name = "shop", .from = samples::node(1)};
    add_extension(reply.extensions, sample_side());
    add_extension(reply.extensions, IncarnationProof{});
    EXPECT_EQ(side_report(reply.extensions).value(), sample_side());
    mutate_all({body_of(encode_frame(reply)->bytes())}, 500, fuzz::check_frame_body);

    SideReport wrong = sample_side();
    wrong.receiver = static_cast<SideReport::Receiver>(3);
    Bytes extensions;
    add_extension(extensions, wrong);
    EXPECT_FALSE(side_report(extensions));
}

TEST(Mutation, ASideReportAndItsRequestComeBackAndSurviveDamage) {
    const auto probe_with = [](bool wants_side) {
        const auto query = std::make_shared<const ClusterProbeQuery>(ClusterProbeQuery{{}, wants_side});
        return ClusterMessage{ClusterProbe{samples::node(1), 77, {}, query}};
    };
    const auto reply_with = [](std::optional<SideReport> side) {
        const auto detail =
            std::make_shared<const ClusterInfoDetail>(ClusterInfoDetail{{}, {}, std::move(side)});
        return ClusterMessage{ClusterInfo{samples::node(1), samples::node(2), 77, {}, detail}};
    };
    const Bytes probe = body_of(encode_frame(probe_with(true))->bytes());
    const Bytes reply = body_of(encode_frame(reply_with(sample_side()))->bytes());
    const auto decoded = [](const Bytes& body) {
        return std::get<ClusterMessage>(decode_frame(Slice::copy_of(body)).value());
    };
    EXPECT_TRUE(std::get<ClusterProbe>(decoded(probe)).query->wants_side);
    EXPECT_EQ(std::get<ClusterInfo>(decoded(reply)).detail->side, sample_side());
    mutate_all({probe, reply}, 500, fuzz::check_frame_body);
}

Bytes request_with(BootstrapTerms terms) {
    const BootstrapRequest request{samples::node(1), 3,
                                   std::make_shared<const BootstrapTerms>(std::move(terms))};
    return body_of(encode_frame(ClusterMessage{request})->bytes());
}

TEST(Mutation, TheTermsOfABootstrapComeBackWholeAndAnUnknownRuleIsRefused) {
    const std::vector<Address> off{samples::node(3).address()};
    const Bytes body = request_with({BootstrapRule::Forced, off});
    const ClusterFrame frame = decode_frame(Slice::copy_of(body)).value();
    const auto& request = std::get<BootstrapRequest>(std::get<ClusterMessage>(frame));
    EXPECT_EQ(rule_of(request), BootstrapRule::Forced);
    EXPECT_EQ(request.terms->confirmed_off, off);
    mutate_all({body}, 500, fuzz::check_frame_body);

    Bytes unknown_rule = request_with({BootstrapRule::Forced, {}});
    unknown_rule[unknown_rule.size() - 2] = std::byte{4};
    EXPECT_FALSE(decode_frame(Slice::copy_of(unknown_rule)));
}

TEST(Mutation, NoBytesMakeTheArchiveFailOtherThanWithAnError) {
    const std::vector<Bytes> seeds{Bytes(48, std::byte{0}), Bytes(64, std::byte{1}), fuzz::sample_archive(),
                                   fuzz::sample_evolving_archive()};
    mutate_all(seeds, 3000, fuzz::check_archive);
}

} // namespace
} // namespace muster::wire
