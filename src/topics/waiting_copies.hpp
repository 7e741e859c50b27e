// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The publications that wait for one node's window.
#include "base/shares.hpp"
#include "publication.hpp"
#include "window.hpp"
#include <algorithm>
#include <functional>
#include <list>
#include <muster/transport/transport.hpp>

namespace muster::topics {

/// A message that has memory of its own, so that it can wait.
struct KeptMessage {
    static KeptMessage of(std::string_view topic, const Tell& message, FilterKeys filters = {});
    /// What of() would count.
    static std::size_t bytes_of(std::string_view topic, const Tell& message) noexcept;
    std::string_view topic() const noexcept { return tell->view().target_path; }
    FlowKeys keys() const noexcept { return {key, filters}; }

    std::shared_ptr<const KeptTell> tell;
    TopicKey key{};
    std::size_t bytes = 0; ///< with its bookkeeping, which also limits the number of messages
    FilterKeys filters{};
};

struct Copy {
    KeptMessage message;
    std::shared_ptr<Publication> publication{}; ///< null if no caller waits, so the copy is *owed*
    std::size_t loop = 0;                       ///< it is sent from there, behind that loop's earlier tells
    bool is_committed = false;                  ///< an entity has published it
    TopicKey party{};                           ///< of a committed one, as Window::party_of()

    bool is_replay() const noexcept { return !publication && !is_committed; }
    bool is_cancelled() const noexcept { return publication && publication->is_cancelled(); }
    bool skips_unreachable() const noexcept { return publication && publication->skips_unreachable(); }
};

/// A queue for each topic, so that a receipt does not have to look at the copies of a held one.
class WaitingCopies {
public:
    static constexpr std::size_t bytes_max = std::size_t{256} << 20;
    /// Each of the two reserves on top.
    static constexpr std::size_t reserve_bytes = std::size_t{32} << 20;

    static constexpr std::size_t committed_bytes_max = std::size_t{64} << 20;

    /// One party may fill committed_bytes_max, and the others then share a quarter more. One copy may exceed
    /// a limit.
    bool has_room_for_committed(TopicKey party) const noexcept {
        return fits_or_has_share(committed_bytes_.of(party), committed_bytes_.total(), committed_bytes_max,
                                 committed_bytes_max / 4);
    }
    /// The number of copies for which no caller waits.
    std::size_t owed() const noexcept { return owed_; }
    /// A topic may hold as much of bytes_max as is still free. Because many held topics can still use that
    /// up, there is a reserve for the first copy of each topic, and another for topics that are not held. One
    /// copy may exceed a limit.
    bool has_room(TopicKey topic, bool is_held) const noexcept;
    bool empty() const noexcept { return queues_.empty(); }
    bool contains(TopicKey topic) const noexcept { return bytes_.of(topic) != 0; }
    /// Null if the topic has no copy.
    const Copy* oldest(TopicKey topic) const noexcept;
    /// Whether a copy of a replay waits. Those are the oldest of their topic.
    bool has_replay() const noexcept {
        return std::ranges::any_of(queues_,
                                   [](const auto& one) { return one.second.front().copy.is_replay(); });
    }

    void push(Copy copy);
    /// The topic must have a copy.
    Copy pop(TopicKey topic);
    /// Offers the copies, oldest first. Those for which `take` answers true are removed; after false it
    /// gets no more of that topic.
    void release(const std::function<bool(const Copy&)>& take);
    std::vector<Copy> take_if(const std::function<bool(const Copy&)>& is_taken);

private:
    struct Entry {
        std::uint64_t number = 0;
        Copy copy;
    };

    void discharge(const Copy& copy) noexcept;

    std::map<TopicKey, std::list<Entry>> queues_; ///< none is empty
    PartyHoldings<TopicKey> bytes_;
    PartyHoldings<TopicKey> committed_bytes_; ///< a part of bytes_
    std::size_t owed_ = 0;
    std::uint64_t last_number_ = 0;
};

} // namespace muster::topics
