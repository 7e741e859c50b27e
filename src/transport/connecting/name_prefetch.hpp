// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Looks up the host name of each member when it joins (runtime.md, DNS). The Runtime keeps the last answer,
/// so the first dial to a member succeeds even if the name server has failed in the meantime.
#include "transport/common/context.hpp"
#include <map>
#include <memory>
#include <muster/net/task_group.hpp>
#include <set>

namespace muster::transport {

/// Runs one lookup at a time, which leaves the resolver's other threads to dials. Runtime's thread.
class NamePrefetch {
public:
    /// Of the names that wait or have failed. As many names as the resolver keeps.
    static constexpr std::size_t members_max = 4096;
    /// The resolver evicts its least recently used name. So the names of members and seeds are looked up
    /// again after this many additions, before those of departed members can displace them.
    static constexpr std::size_t refresh_after_additions = members_max / 4;
    /// A name without an address is tried again after this time, while its address is a member's or a seed's.
    static constexpr std::chrono::seconds retry_after{30};

    explicit NamePrefetch(Context& context);

    /// Once for each incarnation, because a restart may move a name. Ignores literal addresses.
    void add(const UniqueAddress& member);
    void stop();
    net::Task<void> join() { return lookups_.join(); }

private:
    void refresh();
    /// False if the queue is full.
    bool enqueue(const Address& address);
    void start_lookups();
    void retry();
    net::Task<void> look_up_waiting(std::shared_ptr<Context> keep);

    Context& context_;
    std::map<Address, Uid> added_; ///< the members and seeds at the last refresh, and the additions since
    std::size_t additions_ = 0;
    std::set<Address> waiting_; ///< when it and failed_ are full together, a member is counted and skipped
    std::set<Address> failed_;
    DeadlineTimer retry_timer_;
    net::TaskGroup lookups_;
    bool is_running_ = false;
};

} // namespace muster::transport
