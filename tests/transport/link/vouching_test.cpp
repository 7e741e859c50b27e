// SPDX-License-Identifier: Apache-2.0
/// What a Join claims beyond its sender's name (protocol.md §16, Encrypted links), in virtual time.
#include "link_driver.hpp"

namespace muster::transport::test {
namespace {

/// An encrypted connection whose peer proves itself, and may have the role "web" and no other.
struct OnlyWeb final : PeerProof {
    bool is_needed() const noexcept override { return true; }
    void sign(wire::Hello&) const override {}
    void sign(wire::HelloReply&, const UniqueAddress&) const override {}
    std::optional<Error> objection(const wire::Hello&) const override { return std::nullopt; }
    std::optional<Error> objection(const wire::HelloReply&, const UniqueAddress&) const override {
        return std::nullopt;
    }
    std::optional<std::string> objection(const Join& join) const override {
        if (join.roles == std::vector<std::string>{"web"}) return std::nullopt;
        return "only web";
    }
    bool is_member(const UniqueAddress& node) const override { return node == member; }

    UniqueAddress member;
};

class Vouching : public Accepting {
protected:
    Vouching() { link.link.prove_by(&proof_); }
    bool is_proven_by_credit() {
        return link.frame(wire::Credit{1'000'000, 1'000'000}).has<action::Proven>();
    }

    OnlyWeb proof_;
};

TEST_F(Vouching, JoinIsForTheNodeOnlyWithWhatItsCertificateHas) {
    open();
    EXPECT_TRUE(link.frame(ClusterMessage{Join{peer, {"web"}, {}}}).has<action::Deliver>());
    const auto made = link.frame(ClusterMessage{Join{peer, {"admin"}, {}}});
    EXPECT_FALSE(made.has<action::Deliver>());
    EXPECT_TRUE(made.counted(Counted::joins_unproven));
    EXPECT_TRUE(made.logged("transport.join.refused"));
    const auto answers = made.every<action::Answer>();
    ASSERT_EQ(answers.size(), 1U);
    const auto* const refused = std::get_if<JoinRefused>(&answers.front().message);
    ASSERT_TRUE(refused);
    EXPECT_EQ(refused->from, self);
    EXPECT_EQ(refused->to, peer);
    EXPECT_EQ(refused->reason, "only web");
    EXPECT_TRUE(link.link.is_open()) << "what else it says is judged by itself";
}

TEST_F(Vouching, AMemberIsProvenOnceItUsesTheConnection) {
    proof_.member = peer;
    open();
    EXPECT_FALSE(link.link.about().proven) << "it may still move to a Unix socket";
    EXPECT_TRUE(is_proven_by_credit());
    EXPECT_FALSE(is_proven_by_credit()) << "it is known";
}

TEST_F(Vouching, AMemberIsNotProvenIfItsSuccessorHasAppearedSinceTheHello) {
    proof_.member = peer;
    open();
    node.claimed.insert(peer);
    EXPECT_FALSE(is_proven_by_credit());
}

TEST_F(Vouching, JoinInAnothersNameIsAnsweredToNobody) {
    open();
    const auto made = link.frame(ClusterMessage{Join{stranger, {"admin"}, {}}});
    EXPECT_FALSE(made.has<action::Deliver>());
    EXPECT_FALSE(made.has<action::Answer>());
}

} // namespace
} // namespace muster::transport::test
