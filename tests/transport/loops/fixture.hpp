// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One transport with three I/O loops, the *centre*, and its peers. The centre places peers in the order of
/// their first contact, so peer number i has loop i % 3. In the simulator each peer is a process of its own.
#include "../harness.hpp"
#include "../raw_peer.hpp"
#include "net/io_loops.hpp"
#include <algorithm>
#include <deque>
#include <gmock/gmock.h>
#include <map>
#include <mutex>

namespace muster::test {

using namespace std::chrono_literals;

inline constexpr std::size_t loop_count = 3;

/// Expects each sender's tells to be numbered from 0, and records on which loops they arrive. Thread-safe.
class NumberedSink final : public RemoteMessageSink {
public:
    static constexpr std::size_t node_loop = loop_count;

    /// `loops` are the I/O loops, and then the node's loop.
    NumberedSink(std::vector<net::Runtime*> loops, bool opts_in)
        : loops_(std::move(loops)), opts_in_(opts_in) {}

    bool accepts_calls_on_io_loops() const noexcept override { return opts_in_; }
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
        ADD_FAILURE() << "a transport delivers batches";
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        const auto loop = std::ranges::find_if(loops_, &net::Runtime::in_runtime_thread) - loops_.begin();
        for (const ReceivedTell& tell : tells) {
            record(tell, static_cast<std::size_t>(loop));
            if (also) also(tell);
        }
    }

    std::size_t count() const {
        const std::scoped_lock lock{mutex_};
        return count_;
    }
    std::set<std::size_t> loops_of(const Address& sender) const {
        const std::scoped_lock lock{mutex_};
        const auto found = senders_.find(sender);
        return found == senders_.end() ? std::set<std::size_t>{} : found->second.loops;
    }

    std::function<void(const ReceivedTell&)> also; ///< set it while no tell is under way

private:
    struct Sender {
        std::size_t next = 0;
        std::set<std::size_t> loops;
    };
    void record(const ReceivedTell& tell, std::size_t loop) {
        const std::scoped_lock lock{mutex_};
        Sender& sender = senders_[tell.from->address()];
        EXPECT_EQ(std::stoul(std::string{Slice{tell.payload}.text().substr(0, 10)}), sender.next++);
        sender.loops.insert(loop);
        ++count_;
    }

    const std::vector<net::Runtime*> loops_;
    const bool opts_in_;
    mutable std::mutex mutex_;
    std::map<Address, Sender> senders_;
    std::size_t count_ = 0;
};

struct NumberingNode {
    /// Sends the next number for `to`.
    TellResult tell(const NumberingNode& to, std::size_t bytes = 16, bool is_reply = false) {
        std::size_t& number = told[to.address];
        std::string text = std::to_string(number);
        text.resize(bytes, ' ');
        const Tell numbered{
            .target_path = "/user/a", .payload = std::as_bytes(std::span{text}), .reply = is_reply};
        const TellResult answer = transport->tell(to.address, numbered);
        if (answer == TellResult::Queued) ++number;
        return answer;
    }
    void tell_many(const NumberingNode& to, std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) ASSERT_EQ(tell(to), TellResult::Queued);
    }
    UniqueAddress self() const { return transport->self(); }
    std::size_t unconfirmed_bytes(const NumberingNode& to) const {
        return transport->traffic(to.address).waiting_bytes;
    }

    std::unique_ptr<sim::Runtime> process; ///< of a simulated peer
    RecordingHandler handler;
    std::shared_ptr<NumberedSink> sink;
    std::unique_ptr<TcpClusterTransport> transport;
    Address address;
    std::map<Address, std::size_t> told;
};

class IoLoopTest : public TransportTest {
protected:
    enum class SinkOn : std::uint8_t { NodeLoop, IoLoops };

    ~IoLoopTest() override {
        centre.transport.reset();
        for (NumberingNode& peer : peers) peer.transport.reset();
        run_for(10ms);
    }

    static TcpTransportOptions with_loops(std::size_t loops = loop_count) {
        TcpTransportOptions with = options();
        with.same_host = SameHost::Off;
        with.io_loops = loops;
        return with;
    }
    void start_centre(SinkOn sink, TcpTransportOptions with = with_loops()) {
        std::vector<net::Runtime*> loops;
        for (std::size_t i = 0; i < loop_count; ++i) loops.push_back(net::io_loop_of(*runtime_, i).value());
        loops.push_back(runtime_);
        awaited_io_loops_ = loop_count;
        centre.sink = std::make_shared<NumberedSink>(std::move(loops), sink == SinkOn::IoLoops);
        start(centre, *runtime_, std::move(with));
    }
    NumberingNode& add_stranger(TcpTransportOptions with = with_loops(0)) {
        NumberingNode& peer = peers.emplace_back();
        if (GetParam().simulated)
            peer.process = backend_.network->make_runtime(process().host(), {.log_sink = log_});
        peer.sink = std::make_shared<NumberedSink>(std::vector<net::Runtime*>{}, false);
        start(peer, peer.process ? *peer.process : *runtime_, std::move(with));
        return peer;
    }
    NumberingNode& add_member(TcpTransportOptions with = with_loops(0)) {
        NumberingNode& peer = add_stranger(std::move(with));
        centre.handler.acquainted.insert(peer.address);
        centre.handler.members.insert(peer.self());
        peer.handler.acquainted.insert(centre.address);
        peer.handler.members.insert(centre.self());
        return peer;
    }
    /// One member for each loop, which has sent one tell.
    void connect_members(const TcpTransportOptions& with = with_loops(0)) {
        for (std::size_t i = 0; i < loop_count; ++i) ASSERT_TRUE(delivers(add_member(with), centre));
        ASSERT_TRUE(run_until([this] { return is_all_confirmed(); }));
    }

    bool delivers(NumberingNode& from, const NumberingNode& to) {
        const std::size_t before = to.sink->count();
        return from.tell(to) == TellResult::Queued && arrive(to, before + 1);
    }
    bool arrive(const NumberingNode& at, std::size_t count) {
        return run_until([&] { return at.sink->count() == count; });
    }
    bool is_all_confirmed() const {
        return std::ranges::all_of(peers,
                                   [this](const auto& peer) { return peer.unconfirmed_bytes(centre) == 0; });
    }
    /// Of the centre and all peers.
    std::int64_t total(std::string_view name) {
        std::int64_t sum = metric(name);
        for (const NumberingNode& peer : peers) sum += peer.process ? peer.process->metrics().value(name) : 0;
        return sum;
    }
    bool has_connections(std::int64_t count) {
        return run_until([&] {
            return total("transport.links.outbound") == count && total("transport.links.inbound") == count;
        });
    }
    static UniqueAddress absent_node(std::size_t number) {
        return {Address::remote("akka.tcp", "test", "127.0.0.1", static_cast<std::uint16_t>(1 + number)),
                Uid{7}};
    }
    wire::Hello hello_from(const UniqueAddress& from) const {
        wire::Hello hello;
        hello.features = wire::features_required;
        hello.cluster_name = from.address().system;
        hello.from = from;
        hello.to = centre.address;
        return hello;
    }
    static bool is_accepted(const RawPeer& raw) {
        const auto reply = raw.first<wire::HelloReply>();
        return reply && std::holds_alternative<wire::HelloAccepted>(reply->answer);
    }

    // --- in the simulator
    sim::Runtime& process() const { return dynamic_cast<sim::Runtime&>(*runtime_); }
    sim::Runtime& io_loop(std::size_t index) const {
        return dynamic_cast<sim::Runtime&>(*net::io_loop_of(*runtime_, index).value());
    }
    /// Until process().resume().
    void pause_node_loop() const {
        process().pause();
        for (std::size_t i = 0; i < loop_count; ++i) io_loop(i).resume();
    }
    /// Pauses the loop, and waits until the centre has noticed.
    void stall(std::size_t loop) {
        io_loop(loop).pause();
        run_for(250ms);
    }

    NumberingNode centre;
    std::deque<NumberingNode> peers;
    std::function<void(transport::TransportControl&)> on_next_attach; ///< for the next node that starts

private:
    void start(NumberingNode& one, net::Runtime& on, TcpTransportOptions with) {
        one.transport = TcpClusterTransport::listen(on, std::move(with)).value();
        one.address = one.self().address();
        one.handler.on_attach = std::exchange(on_next_attach, nullptr);
        one.transport->start(one.handler, one.sink);
    }
};

} // namespace muster::test
