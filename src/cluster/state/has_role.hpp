// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Member::has_role() for a pass over all members. Most of them share the memory of their roles, so one
/// search among strings answers for many.
#include <muster/cluster/state/member.hpp>
#include <string>
#include <string_view>

namespace muster {

/// The role and the members that it has tested must outlive it.
class HasRole {
public:
    explicit HasRole(std::string_view role) noexcept : role_(role) {}

    bool operator()(const Member& member) noexcept {
        const std::string* const roles = member.borrowed_roles().data();
        if (roles != tested_) {
            tested_ = roles;
            has_role_ = member.has_role(role_);
        }
        return has_role_;
    }

private:
    std::string_view role_;
    const std::string* tested_ = nullptr;
    bool has_role_ = false; ///< whether tested_ includes the role
};

} // namespace muster
