// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Completes a name with the search domains of resolv.conf(5). The search of c-ares ends at the first domain
/// whose servers fail, and that of glibc at the first whose servers refuse. This one goes on.
#include "dns_client.hpp"
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::platform::dns {

struct SearchList {
    std::vector<std::string> domains;
    /// A name with at least so many dots is first tried as it is.
    std::size_t ndots = 1;

    /// Reads the lines `search`, `domain` and `options`. Without domains, that of `host_name` is used.
    static SearchList parse(std::string_view resolv_conf, std::string_view host_name);
    /// From /etc/resolv.conf, LOCALDOMAIN, RES_OPTIONS and the host name. Blocks.
    static SearchList of_system();

    /// The names to try for `name`, in order, without a final dot.
    std::vector<std::string> candidates(std::string_view name) const;
};

/// One outcome per type, for the first candidate that has records of any of them. If none has, the outcomes
/// of the first that failed, so that a failure never looks like an empty answer. Otherwise as resolve().
std::vector<Discovery::Nodes> search(const std::string& servers, const SearchList& list,
                                     std::string_view name, std::span<const RecordType> types,
                                     Deadline deadline);

} // namespace muster::platform::dns
