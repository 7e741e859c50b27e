// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What an operator can do when a newly named data center meets the rows of the data center "default".
#include <muster/sharding/entity_store.hpp>
#include <string>
#include <string_view>

namespace muster::store {

/// A state under this key of the type "muster.lives" lets a data center start all its types empty. No type
/// can have this name. It is a stored format.
inline constexpr std::string_view empty_site_key = "muster.site";

/// Each is one line.
struct SiteStatements {
    /// A transaction that gives all rows of "default" to the data center. The cluster must have stopped. It
    /// fails if both have a state for one key, or a reminder of one name.
    std::string rename;
    /// Writes the row of empty_site_key.
    std::string start_empty;
};

/// A further base of an EntityStore in an SQL database.
class HasSiteStatements {
public:
    virtual ~HasSiteStatements() = default;
    /// For the scope's cluster and data center.
    virtual SiteStatements site_statements(const StoreScope& scope) const = 0;
};

} // namespace muster::store
