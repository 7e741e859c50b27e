// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A ConfirmedPrefix remembers how many members at the front of the member list have confirmed a
/// subscription. A call of async_subscribed looks for the first member that has not confirmed, and looks
/// again when that member replies. Members tend to reply in the order of the list, so searches that all began
/// at the front would have a quadratic cost.
#include <cstdint>
#include <memory>
#include <span>

namespace muster::topics {

class ConfirmedPrefix {
public:
    /// The prefix is valid only while neither part changes.
    struct Version {
        std::shared_ptr<const void> membership{}; ///< owns the member list
        std::uint64_t revocations = 0;            ///< as Directory::revocations()
        bool operator==(const Version&) const = default;
    };

    /// Extends the prefix as far as `has_confirmed` allows, and returns the members behind the prefix.
    template <class Item, class HasConfirmed>
    std::span<const Item> skip(std::span<const Item> members, const Version& version,
                               const HasConfirmed& has_confirmed) {
        if (version != version_) {
            version_ = version;
            size_ = 0;
        }
        while (size_ < members.size() && has_confirmed(members[size_])) ++size_;
        return members.subspan(size_);
    }

private:
    Version version_;
    std::size_t size_ = 0;
};

} // namespace muster::topics
