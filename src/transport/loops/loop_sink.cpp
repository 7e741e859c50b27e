// SPDX-License-Identifier: Apache-2.0
#include "loop_sink.hpp"

#include "base/ensure.hpp"
#include <algorithm>

namespace muster::transport {
namespace {

class SinkCaller final : public LoopReceiver, public LaneReceiver {
public:
    SinkCaller(std::shared_ptr<RemoteMessageSink> sink, std::shared_ptr<RuntimeGate> gate) noexcept
        : sink_(std::move(sink)), gate_(std::move(gate)) {}

    std::unique_ptr<LaneReceiver> open_lane() override { return std::make_unique<SinkCaller>(sink_, gate_); }
    void flush() noexcept override {}
    void receive(std::span<const ReceivedTell> tells, Detour& detour) override {
        if (gate_->pass([&](net::Runtime&) { sink_->deliver_batch(tells); })) return;
        for (const ReceivedTell& tell : tells) detour.add(tell);
    }

private:
    const std::shared_ptr<RemoteMessageSink> sink_;
    const std::shared_ptr<RuntimeGate> gate_;
};

} // namespace

std::unique_ptr<LoopReceiver> receiver_that_calls(std::shared_ptr<RemoteMessageSink> sink,
                                                  std::shared_ptr<RuntimeGate> gate) {
    return std::make_unique<SinkCaller>(std::move(sink), std::move(gate));
}

class LoopSink::Lane final : public Detour {
public:
    Lane(LoopSink& sink, const std::shared_ptr<ReceiveAccount>& account)
        : sink_(sink), shared_(std::make_shared<DetourLane>(sink.index_, account)),
          receiver_(sink.receiver_ ? sink.receiver_->open_lane() : nullptr) {}
    virtual ~Lane() = default;
    Lane(const Lane&) = delete;
    Lane& operator=(const Lane&) = delete;

    void receive(std::span<const ReceivedTell> tells) {
        is_used_ = true;
        from_ = tells.front().from;
        // A paused lane may still hand over the tells that it had collected. They extend the fence.
        const bool is_fenced = shared_->account.is_paused();
        // After the node's end the detour drops and counts them.
        if (receiver_ && !is_fenced && !sink_.node_.has_node_ended()) return receiver_->receive(tells, *this);
        for (const ReceivedTell& tell : tells) add(tell);
        if (is_fenced) fence();
    }

    void add(const ReceivedTell& tell) override {
        DetourBatch& batch = open_batch();
        const std::size_t added = batch.tells.add(tell);
        batch.end = shared_->account.add_detoured();
        ++sink_.loop_.tells_detoured;
        if (shared_->bytes.fetch_add(added, std::memory_order_relaxed) + added >= detour_bytes_max) fence();
    }
    bool is_empty() const noexcept override { return shared_->bytes.load(std::memory_order_acquire) == 0; }
    void fence() override {
        DetourBatch& batch = open_batch();
        if (!batch.pause) batch.pause = shared_->account.pause();
    }

    /// Whether tells or a fence wait for the node's loop.
    bool awaits_node() const noexcept { return !is_empty() || shared_->account.is_paused(); }
    /// Whether it has been idle since the last call.
    bool has_rested() noexcept { return !std::exchange(is_used_, false) && !awaits_node(); }

private:
    /// The lane's last batch of this iteration.
    DetourBatch& open_batch() {
        std::vector<DetourBatch>& batches = sink_.batches_;
        const bool is_open = batch_ < batches.size() && batches[batch_].lane == shared_ &&
                             batches[batch_].tells.from() == *from_;
        if (is_open) return batches[batch_];

        batches.push_back({shared_, TellParcel{*from_}, nullptr, shared_->account.detoured()});
        batch_ = batches.size() - 1;
        return batches.back();
    }

    LoopSink& sink_;
    const std::shared_ptr<DetourLane> shared_;
    const std::unique_ptr<LaneReceiver> receiver_;
    const UniqueAddress* from_ = nullptr; ///< valid inside receive()
    std::size_t batch_ = 0;               ///< where its batch in LoopSink::batches_ is, if it has one
    bool is_used_ = false;
};

LoopSink::LoopSink(Context& loop, std::size_t index, WayToNode node,
                   std::unique_ptr<LoopReceiver> receiver) noexcept
    : loop_(loop), index_(index), node_(std::move(node)), receiver_(std::move(receiver)) {}

LoopSink::~LoopSink() = default;

void LoopSink::deliver(std::string_view /*target_path*/, std::string_view /*manifest*/,
                       const Slice& /*payload*/, std::optional<std::string_view> /*sender_path*/) {
    MUSTER_ENSURE(false, "a transport delivers batches");
}

void LoopSink::deliver_batch(std::span<const ReceivedTell> tells) {
    MUSTER_ENSURE(loop_.runtime.in_runtime_thread() && !is_stopped_,
                  "tells are delivered on a running I/O loop");
    if (!is_flush_posted_) post_flush();
    lane_of(tells.front()).receive(tells);
}

LoopSink::Lane& LoopSink::lane_of(const ReceivedTell& tell) {
    MUSTER_ENSURE(tell.gate != nullptr && tell.from != nullptr, "a peer's tell has a lane and a sender");
    if (const auto found = lanes_.find(tell.gate->get()); found != lanes_.end()) return *found->second;
    auto lane = std::make_unique<Lane>(*this, std::static_pointer_cast<ReceiveAccount>(*tell.gate));
    return *lanes_.emplace(tell.gate->get(), std::move(lane)).first->second;
}

void LoopSink::post_flush() {
    loop_.runtime.post([weak = weak_from_this()] {
        const std::shared_ptr<LoopSink> self = weak.lock();
        if (!self) return;
        self->is_flush_posted_ = false;
        self->flush();
    });
    is_flush_posted_ = true;
}

void LoopSink::flush() {
    if (receiver_) receiver_->flush();
    if (!batches_.empty()) node_.post_tells(std::exchange(batches_, {}), loop_.counters.tells_shutdown);
}

void LoopSink::on_gate_opened() const {
    if (std::ranges::any_of(lanes_, [](const auto& lane) { return lane.second->awaits_node(); }))
        node_.post([](NodeSide& node) { node.detours.retry(); });
}

void LoopSink::trim() {
    std::erase_if(lanes_, [](const auto& lane) { return lane.second->has_rested(); });
}

void LoopSink::stop() {
    if (std::exchange(is_stopped_, true)) return;
    flush();
    lanes_.clear();
    receiver_.reset();
}

} // namespace muster::transport
