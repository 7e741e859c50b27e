// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ManifestOwners keeps two types of one node from sharing a manifest (wire.md, Declarations).
///
/// A message carries only its manifest, so no reader can tell such types apart. The first type that uses a
/// manifest in a *scope*, such as a topic, *owns* it there. Types are compared by their C++ names.
#include <cstddef>
#include <cstdint>
#include <muster/wire/detail/shape_check.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

namespace muster::wire {

/// Thread-safe.
class ManifestOwners {
public:
    /// At this limit all owners are forgotten.
    static constexpr std::size_t owners_max = 16'384;

    /// `scope` is a hash or a number. Returns true if the type has become the owner, and false if it was.
    /// Error: invalid_argument, which names both types.
    result<bool> claim(std::uint64_t scope, const detail::MessageUse& use);
    /// The name of the owner, if that is another type than the one of `use`.
    std::optional<std::string> other_owner(std::uint64_t scope, const detail::MessageUse& use) const;

private:
    mutable std::mutex mutex_;
    /// A cache, since a name is expensive to make. No key is dereferenced: its library may be unloaded.
    std::unordered_map<const detail::MessageType*, std::string> names_;
    std::unordered_map<std::uint64_t, const std::string*> owners_; ///< by scope and manifest; into names_
};

} // namespace muster::wire
