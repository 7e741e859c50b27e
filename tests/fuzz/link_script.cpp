// SPDX-License-Identifier: Apache-2.0
#include "link_script.hpp"

#include "../wire/samples.hpp"
#include "script.hpp"
#include "session_model.hpp"
#include "transport/link/link.hpp"
#include "transport/link/peer_proof.hpp"
#include "wire/extensions.hpp"

#include "base/ensure.hpp"
#include "wire/envelope.hpp"
#include <algorithm>
#include <muster/wire/frame.hpp>
#include <optional>

namespace muster::transport::fuzz {
namespace {

using muster::fuzz::Script;
using std::chrono::milliseconds;

constexpr std::size_t steps_max = 300;
constexpr LinkLimits limits{.handshake_timeout = milliseconds{5000},
                            .idle_timeout = milliseconds{30'000},
                            .gossip_idle_timeout = milliseconds{5000},
                            .half_open_timeout = milliseconds{30'000},
                            .frame_timeout = milliseconds{30'000},
                            .tell_bytes_max = 4096,
                            .tell_window_bytes = 64U * 1024};

/// First byte of a step.
enum class Step : std::uint8_t {
    Frame,
    Time,
    Written,
    Sending,
    Sent,
    Flushed,
    Stuck,
    FramesTaken,
    Verdict,
    Close,
    Superseded,
    Fail,
    StreamEnds,
    Node,
    Count
};

/// This node, as the script changes it.
struct Node final : NodeView {
    Identity identity() const override { return {wire::samples::hello().cluster_name, self, {}}; }
    bool stops() const override { return (flags & 1U) != 0; }
    bool acquainted(const Address&) const override { return (flags & 2U) != 0; }
    bool has_place_for_stranger() const override { return (flags & 4U) == 0; }
    Quarantined quarantine_of(const UniqueAddress&) override {
        return (flags & 8U) == 0 ? Quarantined::No : Quarantined::Yes;
    }
    bool is_claimed(const UniqueAddress&) override { return (flags & 16U) != 0; }
    wire::Interner& interner() override { return interner_; }
    MemoryBudget& text_memory() override { return texts; }
    Pair* pair_with(const Address&) override { return (flags & 64U) == 0 ? &pair : nullptr; }
    std::optional<wire::Pairing> pairing_for(const Address&) override {
        return pair.dials({std::byte{1}}, {std::byte{2}}, {});
    }

    UniqueAddress self{wire::samples::hello().to, Uid{5}};
    unsigned flags = 0;
    Pair pair;
    MemoryBudget texts{64U * 1024};

private:
    wire::Interner interner_;
};

/// Of an encrypted connection: good is a proof whose key begins with 1.
struct Proof final : PeerProof {
    bool is_needed() const noexcept override { return true; }
    void sign(wire::Hello& hello) const override { wire::add_extension(hello.extensions, good()); }
    void sign(wire::HelloReply& reply, const UniqueAddress&) const override {
        wire::add_extension(reply.extensions, good());
    }
    std::optional<Error> objection(const wire::Hello& hello) const override {
        return objection(hello.extensions);
    }
    std::optional<Error> objection(const wire::HelloReply& reply, const UniqueAddress&) const override {
        return objection(reply.extensions);
    }
    std::optional<std::string> objection(const Join& join) const override {
        if (join.roles.size() % 2 == 0) return std::nullopt;
        return "an odd number of roles";
    }
    bool is_member(const UniqueAddress& peer) const override { return peer == wire::samples::hello().from; }
    static wire::IncarnationProof good() { return {{std::byte{1}}, {}}; }

    mutable bool is_given = false; ///< the peer has proven itself

private:
    std::optional<Error> objection(std::span<const std::byte> extensions) const {
        const auto proof = wire::incarnation_proof(extensions);
        is_given = proof && *proof && (*proof)->key.front() == std::byte{1};
        if (is_given) return std::nullopt;
        return Error{Errc::mismatch, "TLS", "no proof", {}};
    }
};

class Driver {
public:
    explicit Driver(Script script)
        : script_(script), kind_(script_.below(4)), dials_(kind_ % 2 == 1), is_encrypted_(kind_ >= 2),
          link_(dials_ ? Link::Role::Dialler : Link::Role::Acceptor, limits, node_) {
        if (is_encrypted_) link_.prove_by(&proof_);
        if (dials_)
            input([&](LinkActions& out) {
                link_.dialled(wire::samples::hello().from.address(), now_ + limits.handshake_timeout,
                              LogLevel::Warning, out);
            });
        else
            link_.accepted("10.0.0.1:1", now_);
    }

    void run() {
        for (std::size_t i = 0; i < steps_max && !script_.ended() && !ended_; ++i) step();
        finish();
    }

private:
    using Phase = Link::Phase;

    template <class Call>
    void input(Call&& call) {
        const bool took = link_.takes_frames();
        LinkActions out;
        call(out);
        for (const LinkAction& action : out) carry_out(action, took);
    }

    void carry_out(const LinkAction& action, bool took) {
        const auto* const shows = std::get_if<action::Shaken>(&action);
        const bool tells = !dials_ && std::holds_alternative<action::Write>(action);
        const bool opens = std::holds_alternative<action::Opened>(action) ||
                           (shows && shows->outcome == action::Shaken::Outcome::Open);
        MUSTER_ENSURE(!is_encrypted_ || proof_.is_given || (!tells && !opens),
                      "who has not proven itself learns nothing, and has no link");
        if (const auto* deliver = std::get_if<action::Deliver>(&action)) {
            MUSTER_ENSURE(took, "only an open link delivers");
            MUSTER_ENSURE(is_made_by(link_.about().peer, deliver->message), "by whom shook hands");
        }
        MUSTER_ENSURE(!std::holds_alternative<action::AskVerdict>(action) ||
                          can_be_dialled(link_.about().peer.address()),
                      "who lives at an address is asked there");
        if (std::holds_alternative<action::Opened>(action)) {
            MUSTER_ENSURE(!opened_ && !dials_, "a link opens once");
            MUSTER_ENSURE(link_.about().lane != question_lane, "a question opens nothing");
            opened_ = true;
        }
        if (const auto* shaken = std::get_if<action::Shaken>(&action)) {
            MUSTER_ENSURE(!shaken_ && dials_, "a handshake has one outcome");
            shaken_ = true;
            MUSTER_ENSURE((shaken->outcome == action::Shaken::Outcome::Open) == link_.about().was_open,
                          "an open link has shaken hands");
        }
        if (const auto* grant = std::get_if<action::Grant>(&action)) {
            MUSTER_ENSURE(!said_goodbye_ && !granted_, "Credit is sent once, before any Goodbye");
            granted_ = std::holds_alternative<wire::Credit>(decoded(grant->credit));
        }
        if (std::holds_alternative<action::Proven>(action)) {
            MUSTER_ENSURE(!dials_ && !sends_ && link_.about().lane == 0, "a peer is proven once");
            sends_ = true;
            served_later_ = true;
        }
        if (const auto* write = std::get_if<action::Write>(&action)) written_by_link(write->bytes);
        if (const auto* leave = std::get_if<action::Leave>(&action)) decoded(leave->goodbye);
        const auto* close = std::get_if<action::CloseStream>(&action);
        aborted_ = aborted_ || (close && close->how == action::CloseStream::How::Abort);
    }

    /// As whoever sends on it does before.
    void serve() {
        if (link_.is_open() && std::exchange(served_later_, false))
            input([&](LinkActions& out) { link_.serve(now_, out); });
    }

    static wire::ClusterFrame decoded(const Slice& bytes) {
        MUSTER_ENSURE(bytes.size() > wire::frame_header_bytes, "a frame");
        auto frame =
            wire::decode_frame(bytes.sub(wire::frame_header_bytes, bytes.size() - wire::frame_header_bytes));
        MUSTER_ENSURE(frame.has_value(), "what a link says can be understood");
        return std::move(*frame);
    }

    void written_by_link(const Slice& bytes) {
        MUSTER_ENSURE(!writing_, "one frame of its own at a time");
        MUSTER_ENSURE(!said_goodbye_, "Goodbye is the last frame");
        writing_ = true;
        said_goodbye_ = std::holds_alternative<wire::Goodbye>(decoded(bytes));
    }

    void written(bool well) {
        if (!std::exchange(writing_, false)) return;
        const result<void> outcome = well ? result<void>{} : result<void>{Error{Errc::reset, "peer", {}, {}}};
        input([&](LinkActions& out) { link_.written(outcome, now_, out); });
    }

    void pass(Duration time) {
        now_ += time;
        input([&](LinkActions& out) { link_.time(now_, out); });
        MUSTER_ENSURE(!link_.deadline() || *link_.deadline() > now_, "a deadline that has passed is over");
    }

    void step() {
        switch (static_cast<Step>(script_.below(static_cast<std::size_t>(Step::Count)))) {
        case Step::Frame: {
            const auto body = script_.bytes(script_.byte() + 256U * script_.below(4));
            // While it waits the driver does not look at the next frame.
            if (link_.phase() == Phase::Replying || link_.phase() == Phase::Claiming) return;
            if (link_.phase() == Phase::Greeting && writing_) return; // Hello is being sent
            link_.received(now_);
            if (const auto frame = link_.session_frame(body)) {
                MUSTER_ENSURE(link_.takes_frames(), "only an open link has a session");
                if (!session_) session_.emplace(link_.origin());
                return session_->take(*frame, script_, now_);
            }
            input([&](LinkActions& out) { link_.frame({body, nullptr, false}, now_, out); });
            return;
        }
        case Step::Time: return pass(milliseconds{1} * (std::int64_t{1} << script_.below(18)));
        case Step::Written: return written(script_.byte() < 230);
        case Step::Sending:
            serve();
            if (sends_ && link_.is_open() && !writing_) link_.outflow().begins(now_);
            return;
        case Step::Sent:
            if (!sends_ || !link_.about().was_open) return;
            if (script_.byte() < 200) return link_.outflow().ends();
            return link_.send_failed(Error{Errc::reset, "peer", {}, {}}, now_);
        case Step::Flushed:
            if (sends_) input([&](LinkActions& out) { link_.flushed(now_, out); });
            return;
        case Step::Stuck: {
            const auto why = script_.below(2) == 0 ? FrameReader::Next::TooLarge : FrameReader::Next::NoRoom;
            const bool looks = link_.phase() == Phase::Greeting || link_.is_open();
            if (looks && (why == FrameReader::Next::TooLarge || link_.is_open()))
                input([&](LinkActions& out) { link_.stuck(why, 1000, 10, now_, out); });
            return;
        }
        case Step::FramesTaken: {
            const bool any = script_.below(2) == 1;
            const bool incomplete = script_.below(2) == 1;
            return link_.frames_taken(any, incomplete);
        }
        case Step::Verdict: {
            const auto verdict = static_cast<Verdict>(script_.below(3));
            const auto owner = verdict == Verdict::Unanswered ? std::nullopt : std::optional{node_.self};
            return input([&](LinkActions& out) { link_.verdict(verdict, owner, now_, out); });
        }
        case Step::Close: {
            const auto reason = static_cast<wire::GoodbyeReason>(script_.below(9));
            return input([&](LinkActions& out) { link_.close(reason, "detail", now_, out); });
        }
        case Step::Superseded:
            if (link_.about().was_open && link_.phase() != Phase::Ended)
                input([&](LinkActions& out) { link_.superseded(node_.self, now_, out); });
            return;
        case Step::Fail:
            if (link_.about().was_open)
                input([&](LinkActions& out) { link_.fail(Errc::no_memory, {}, out); });
            return;
        case Step::StreamEnds: return end_stream();
        case Step::Node:
            node_.flags = script_.byte();
            if (script_.byte() < 20) node_.self = {node_.self.address(), Uid{node_.self.uid().value + 1}};
            return;
        case Step::Count: return;
        }
    }

    void end_stream() {
        ended_ = true;
        static constexpr Errc ends[] = {Errc::end_of_stream, Errc::reset, Errc::timed_out, Errc::closed};
        const Error error{ends[script_.below(std::size(ends))], "peer", {}, {}};
        input([&](LinkActions& out) { link_.stream_ended(error, out); });
    }

    /// Whatever was said: what is under way ends, time passes, and the link is open or gives its connection
    /// up.
    void finish() {
        for (int i = 0; i < 10; ++i) {
            written(true);
            if (link_.deadline()) pass(*link_.deadline() - now_);
        }
        if (!ended_) {
            MUSTER_ENSURE(link_.is_open() || aborted_ || link_.phase() == Phase::Ended,
                          "a link that is not open comes to an end");
            end_stream();
        }
        MUSTER_ENSURE(!link_.is_open(), "nothing is open behind its end");
        LinkActions out;
        link_.over(out);
        std::size_t reports = 0;
        for (const LinkAction& action : out)
            reports += std::holds_alternative<action::Report>(action) ? 1U : 0U;
        MUSTER_ENSURE(reports == (link_.about().was_open ? 1U : 0U), "an open link's end is reported once");
    }

    Script script_;
    Node node_;
    Proof proof_;
    const std::size_t kind_;
    const bool dials_;
    const bool is_encrypted_;
    Link link_;
    std::optional<SessionModel> session_;
    Instant now_{std::chrono::hours{1}};
    bool granted_ = false;
    bool sends_ = dials_;
    bool served_later_ = dials_; ///< Link::serve() is to come
    bool writing_ = false;
    bool said_goodbye_ = false;
    bool opened_ = false;
    bool shaken_ = false;
    bool aborted_ = false;
    bool ended_ = false;
};

} // namespace

void run_link_script(std::span<const std::byte> script) { Driver{Script{script}}.run(); }

std::vector<std::byte> link_script_of(bool dials, std::span<const std::vector<std::byte>> bodies,
                                      bool is_encrypted) {
    std::vector<std::byte> script;
    const auto put = [&script](std::size_t value) { script.push_back(static_cast<std::byte>(value)); };
    put((dials ? 1U : 0U) + (is_encrypted ? 2U : 0U));
    for (const auto& body : bodies) {
        put(static_cast<std::size_t>(Step::Written));
        put(0);
        if (body.size() > 1023) continue;
        put(static_cast<std::size_t>(Step::Frame));
        put(body.size() % 256);
        put(body.size() / 256);
        script.insert(script.end(), body.begin(), body.end());
    }
    put(static_cast<std::size_t>(Step::Written));
    put(0);
    return script;
}

} // namespace muster::transport::fuzz
