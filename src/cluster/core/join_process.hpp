// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a node finds a cluster through its seeds (protocol.md §5.2, §5.3): a value that is told answers and
/// the time.
#include <cstdint>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// What a seed list asks for.
enum class SeedChoice : std::uint8_t {
    Nothing,   ///< empty list: a manual join or an external bootstrap must come
    JoinSelf,  ///< only self is listed
    FirstSeed, ///< self is first of several: may found the cluster
    OtherSeed, ///< may never found a cluster: what prevents two clusters at first boot
};
/// Entries are compared by Address; duplicates count once.
SeedChoice choose_seed_process(const Address& self, std::span<const Address> seeds);

/// The first-seed or other-seed process. Every call answers with what to do now. Deterministic; one thread.
class SeedProcess {
public:
    struct Options {
        Duration seed_node_timeout = std::chrono::seconds{5};
        Duration retry_interval = std::chrono::seconds{1}; ///< between two InitJoins to a silent seed
        /// A refused connection counts as a Nack when it was refused again at least this much later; nullopt:
        /// never.
        std::optional<Duration> refusals_apart = std::chrono::milliseconds{100};
        /// Other seed: a seed that answered Nack, or where nobody listens yet, is asked again after this; the
        /// first of the list is asked alone, and the others when it has not let this node in by then.
        Duration ask_again_after = std::chrono::milliseconds{250};
        /// Other seed: the others are asked so late while the first has not answered; nullopt: after
        /// ask_again_after.
        std::optional<Duration> ask_others_after;
        /// First seed: bootstraps no sooner, so that members of an existing cluster can contact it. Does not
        /// apply when all other seeds answer Nack, unless needs_permission is set.
        Duration listen_min{};
        /// First seed: bootstraps only while set_permitted() allows it.
        bool needs_permission = false;
        /// First seed: relist() supplies the seeds (§5.8). A round asks only some of them, and
        /// seed_node_timeout counts for each from its first InitJoin.
        bool is_discovered = false;
        /// A terminating seed holds back bootstrapping until it has been silent for so long; nullopt: no
        /// limit.
        std::optional<Duration> terminating_timeout;
        /// A seed that relist() omits has ended, so its holds end too (§5.12).
        bool is_list_current = false;
    };
    /// A node that this process asks.
    struct Peer {
        Address address;
        bool is_silent = false; ///< it has not replied recently
        bool is_terminating = false;
    };
    /// A seed that may be a member, although it has sent no Ack.
    struct Objection {
        Address seed;
        std::string reason; ///< for the log
        bool is_terminating = false;
    };
    struct Step {
        std::vector<Address> init_join_to; ///< send InitJoin to these, in list order
        std::optional<Address> join; ///< join this node (self: found the cluster); the process has ended
        bool retried = false;        ///< other seed: the timeout passed without an Ack, worth a warning
        /// First seed: the timeout passed, and because of these it founds no cluster but asks on; worth an
        /// error.
        std::vector<Objection> objections;
        /// Send ClusterProbe to these nodes found under a seed's name; on_deployment() takes the result.
        std::vector<Address> probe_to;
    };

    /// `kind` must be FirstSeed or OtherSeed (ENSURE). Nothing happens before start().
    SeedProcess(SeedChoice kind, Address self, std::span<const Address> seeds, Options options);

    Step start(Instant now);
    /// The first Ack wins, whoever sends it (a seed may be listed by another of its names); later ones are
    /// ignored.
    Step on_ack(const Address& from, Instant now);
    Step on_nack(const Address& from, Instant now);
    /// All resolved addresses of this seed refused the connection.
    Step on_refused(const Address& from, Instant now);
    /// Somebody who may be a member runs at this seed's address, but the handshake failed. A first seed
    /// founds no cluster for a minute after it.
    void on_handshake_refused(const Address& from, std::string reason, Instant now);
    /// This seed may be a member, but could not be asked or has not answered. A first seed founds no cluster
    /// for a minute after it.
    void hold_bootstrap_for(const Address& seed_address, std::string reason, Instant now);
    /// A handshake with this seed completed. It holds back bootstrapping until it answers.
    void on_connected(const Address& from);
    /// The connection ended. A seed that has not answered holds back bootstrapping for another minute.
    void on_disconnected(const Address& from, Instant now);
    /// Holds back bootstrapping for 30 s from the first such report about this seed.
    void on_lookup_delayed(const Address& seed, Instant now);
    /// A node answered at `seed` under its own address. It counts as a seed once its deployment is known. If
    /// it never replies at its own address, it holds back bootstrapping until another node has taken its
    /// place.
    Step on_other_address(const Address& seed, const Address& advertised, Instant now);
    /// Another node answered at the address of `node`. If that one was found under a seed's name and has
    /// replied at this address before, its process has ended. It is then forgotten, and the result is true.
    bool forget_if_displaced(const Address& node);
    /// Whether a node of Step::probe_to belongs to this deployment.
    Step on_deployment(const Address& node, bool is_same, Instant now);
    /// Replaces the seeds; both lists are sorted. A seed that holds back bootstrapping stays until that ends,
    /// for a minute at most. One in `terminating` holds it back unless it has answered recently.
    void relist(std::span<const Address> seeds, std::span<const Address> terminating, Instant now);
    /// See Options::needs_permission. Takes effect with the next call that returns a Step.
    void set_permitted(bool is_permitted) noexcept { is_permitted_ = is_permitted; }
    /// While set, it does not bootstrap, whatever its options say.
    void set_suspended(bool is_suspended) noexcept { is_suspended_ = is_suspended; }
    /// Any time; deadlines are exact to the interval of the calls.
    Step tick(Instant now);

    SeedChoice kind() const noexcept { return kind_; }
    bool has_ended() const noexcept { return ended_; }
    /// How often the other-seed process has asked all seeds, or 1.
    unsigned attempts() const noexcept { return attempts_; }
    /// Whether this is a listed seed, or a node of this deployment found under a seed's name.
    bool is_seed(const Address& address) const noexcept;
    /// Whether a seed of relist() that is not terminating leads to this node.
    bool lists_self() const noexcept;
    /// The listed seed under whose name `node` answered.
    std::optional<Address> name_of(const Address& node) const;
    /// `listed`, with each name replaced by the node that has replied there, which may be this one. Sorted,
    /// and without duplicates.
    std::vector<Address> nodes_at(std::span<const Address> listed) const;
    /// The seeds, with the nodes that were found under a name in place of that name.
    std::vector<Peer> peers(Instant now) const;
    /// The seeds that hold back bootstrapping.
    std::vector<Objection> objections(Instant now) const;
    /// Whether a seed has completed a handshake, but none has ever replied. A reply needs a connection to
    /// this node's advertised address.
    bool has_only_handshakes(Instant now) const;
    /// The terminating seeds that have been silent for Options::terminating_timeout.
    std::vector<Address> overdue(Instant now) const;

private:
    enum class Deployment : std::uint8_t { Same, Unknown, Other };
    struct Seed {
        Address address;
        std::optional<Address> name; ///< the listed seed under which it was found
        Deployment deployment = Deployment::Same;
        std::optional<Instant> refused_at;  ///< the first refusal of a pair
        std::optional<Instant> objected_at; ///< the last sign that it may be a member
        std::string reason;                 ///< of that
        std::optional<Instant> lookup_delayed_since;
        std::optional<Instant> ask_again_at;
        bool is_asked = false;    ///< in this attempt
        bool is_absent = false;   ///< known to be no member
        bool owes_answer = false; ///< connected, and no answer since
        std::optional<Instant> first_asked_at;
        std::optional<Instant> answered_at;
        std::optional<Address> leads_to; ///< the node that answered here under another address
        /// When and how often this node has answered at the address of another seed.
        Instant first_met_at{};
        Instant last_met_at{};
        std::uint64_t meetings = 0;
        std::optional<Instant> terminating_since;
        std::optional<Instant> unlisted_since;
    };
    Seed* find(const Address& address) noexcept;
    Step ask_all(Instant now);
    Step ask_first(Instant now);
    Step ask_due(Instant now);
    Step ask_some(Instant now);
    static void ask(Seed& seed, Instant now, Step& step);
    std::optional<std::string_view> hold_of(const Seed& seed, Instant now) const;
    bool is_overdue(const Seed& seed, Instant now) const;
    Step end_with(const Address& join);
    Step mark_absent(Seed& seed, Instant now);
    bool may_bootstrap(Instant now) const;
    /// Forgets the nodes that have answered only under `name`, and not since `successor_came_at`.
    void forget_replaced(const Address& name, Instant successor_came_at, Instant now);
    void ask_again(const Address& seed, Instant now);

    SeedChoice kind_;
    Address self_;
    std::vector<Seed> seeds_; ///< without self
    Options options_;
    Instant started_{};
    Instant deadline_{};
    Instant next_ask_{};
    unsigned attempts_ = 0;
    std::size_t turn_ = 0; ///< the index at which ask_some() goes on
    std::size_t listed_ = 0;
    bool is_self_listed_ = false;
    bool is_permitted_ = false;
    bool is_suspended_ = false;
    bool ended_ = false;
};

} // namespace muster
