// SPDX-License-Identifier: Apache-2.0
#include "manifest_owners.hpp"

#include "declaration.hpp"
#include <fmt/format.h>
#include <functional>
#include <string_view>

namespace muster::wire {
namespace {

std::uint64_t scoped_manifest_hash(std::uint64_t scope, std::string_view manifest) noexcept {
    return scope * 0x9e3779b97f4a7c15ULL + std::hash<std::string_view>{}(manifest);
}

} // namespace

result<bool> ManifestOwners::claim(std::uint64_t scope, const detail::MessageUse& use) {
    const std::uint64_t place = scoped_manifest_hash(scope, use.key);
    const std::scoped_lock lock{mutex_};
    if (owners_.size() >= owners_max || names_.size() >= owners_max) {
        owners_.clear();
        names_.clear();
    }
    auto name = names_.find(use.type);
    if (name == names_.end()) name = names_.emplace(use.type, Declaration::name_of(*use.type)).first;

    const auto [owner, is_new] = owners_.try_emplace(place, &name->second);
    if (owner->second == &name->second || *owner->second == name->second) return is_new;
    return Error{Errc::invalid_argument, fmt::format("manifest \"{}\"", use.key),
                 fmt::format("both {} and {} have it, so one would be read as the other; give each type a "
                             "manifest of its own",
                             *owner->second, name->second)};
}

std::optional<std::string> ManifestOwners::other_owner(std::uint64_t scope,
                                                       const detail::MessageUse& use) const {
    const std::scoped_lock lock{mutex_};
    const auto owner = owners_.find(scoped_manifest_hash(scope, use.key));
    if (owner == owners_.end()) return std::nullopt;
    const auto name = names_.find(use.type);
    const bool is_own = name != names_.end() ? *owner->second == name->second
                                             : *owner->second == Declaration::name_of(*use.type);
    return is_own ? std::nullopt : std::optional{*owner->second};
}

} // namespace muster::wire
