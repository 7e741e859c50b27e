// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The links that peers have opened, by the address in their Hello.
///
/// A leader has a link with every member, and each new connection needs several lookups. A link learns its
/// peer while it greets and never changes it afterwards, so it enters the index at the first lookup after
/// its greeting.
#include <memory>
#include <muster/address.hpp>
#include <unordered_map>
#include <vector>

namespace muster::transport {

class LiveLink;

class AcceptedLinks {
public:
    using List = std::vector<std::shared_ptr<LiveLink>>;

    void add(const std::shared_ptr<LiveLink>& link);
    void remove(const LiveLink& link);

    // --- Each list is in the order of arrival.
    const List& all() const noexcept { return all_; }
    /// The links whose Hello is awaited.
    const List& greeting() const;
    /// The links whose Hello named `address`. It is a copy, because closing one may end others.
    List from(const Address& address) const;

private:
    List all_;
    mutable List unindexed_;
    mutable std::unordered_map<Address, List> by_address_;
};

} // namespace muster::transport
