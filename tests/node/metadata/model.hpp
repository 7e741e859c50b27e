// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Instances of metadata::Protocol on a seeded model of a network. The test dictates the membership, and each
/// node learns it after a delay. The model checks every report: it is a state that its owner had, it is newer
/// than the one before, and its owner is a member in the reporter's view.
#include "node/metadata/protocol.hpp"
#include <deque>
#include <functional>
#include <muster/sim/random.hpp>
#include <set>

namespace muster::test {

class MetadataModel {
public:
    struct Traits {
        bool is_voting = true;
        std::string data_center = "default";
    };
    struct Network {
        Duration delay = std::chrono::microseconds{100};
        Duration jitter{}; ///< reorders messages
        std::uint64_t lost_permille = 0;
        std::uint64_t repeated_permille = 0;
        Duration view_delay_max{}; ///< of the membership
    };
    struct Node {
        UniqueAddress address;
        Traits traits;
        std::unique_ptr<metadata::Protocol> protocol;
        MemberStatus status = MemberStatus::Up; ///< Removed: not listed
        bool is_running = true;
        std::uint64_t bytes_per_second = 0; ///< of each link to it; 0: unlimited

        std::vector<MemberMetadata> written{};                   ///< the state with the key "n" at n - 1
        std::map<std::size_t, std::vector<std::size_t>> heard{}; ///< each "n", by owner
        std::optional<Instant> may_exit_at{};
        std::uint64_t merged = 0;
        std::uint64_t leaves_unconfirmed = 0;

        GossipPtr view{};
        std::uint64_t view_number = 0;
        std::set<std::size_t> monitored{};
        Instant timer = Instant::max();
    };
    struct Traffic {
        std::uint64_t frames = 0;
        std::uint64_t bytes = 0;   ///< of frames, with length and number
        std::uint64_t digests = 0; ///< that have arrived; one in several parts counts once
        std::set<std::pair<std::size_t, std::size_t>> unmonitored_links; ///< that have carried a frame
        Duration queueing_max{};                                         ///< on a link with a limit
    };

    explicit MetadataModel(std::uint64_t seed,
                           const FailureDetectorSettings& detector = FailureDetectorSettings::lan())
        : random(seed), detector_(detector) {}

    // --- these take effect with publish()
    std::size_t add(const Traits& traits);
    void add_many(std::size_t count);
    void accuse(std::size_t observer, std::size_t subject) { accusations_.emplace(observer, subject); }
    void withdraw_accusations() { accusations_.clear(); }
    void publish();

    /// Changes "n", and `more`.
    void update(std::size_t node, const MemberMetadata& more = {});
    void prepare_exit(std::size_t node);
    void run_for(Duration time);
    bool run_until(const std::function<bool()>& done, Duration limit);

    bool knows(std::size_t node, std::size_t owner) const;
    /// Whether every running member that stays has the latest state of every other.
    bool has_converged() const;
    /// Whether no message is under way, and no timer is set.
    bool is_quiet() const;
    std::vector<std::size_t> tree_neighbours(std::size_t node) const;

    sim::Random random;
    Network network;
    std::set<std::pair<std::size_t, std::size_t>> cuts; ///< from, to
    std::deque<Node> nodes;
    Traffic traffic;
    Instant now{};
    std::function<void(std::size_t node, std::size_t owner, std::size_t n)> on_heard;

private:
    void at(Instant when, std::function<void()> action) { events_.emplace(when, std::move(action)); }
    bool step(Instant until);
    void show(std::size_t node, const GossipPtr& gossip, std::uint64_t number);
    std::vector<UniqueAddress> monitored_by(const Node& node) const;
    void flush(std::size_t node);
    void send_frame(std::size_t from, std::size_t to, const metadata::EncodedFrame& bytes);
    void transmit(std::size_t from, std::size_t to, std::size_t bytes, const std::function<void()>& deliver);
    void check(std::size_t node, const MetadataChanged& change);

    const FailureDetectorSettings detector_;
    std::map<UniqueAddress, std::size_t> index_;
    std::set<std::pair<std::size_t, std::size_t>> accusations_;
    std::uint64_t publications_ = 0;
    std::map<std::pair<std::size_t, std::size_t>, Instant> busy_until_;
    std::multimap<Instant, std::function<void()>> events_;
};

} // namespace muster::test
