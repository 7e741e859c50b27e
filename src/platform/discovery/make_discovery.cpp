// SPDX-License-Identifier: Apache-2.0
#include <muster/platform/discovery.hpp>

#include "platform/support/text.hpp"
#include "sources.hpp"

namespace muster::platform {

result<std::shared_ptr<Discovery>> make_discovery(std::string_view source, const DiscoveryOptions& options) {
    const auto colon = source.find(':');
    if (colon != std::string_view::npos && colon + 1 < source.size()) {
        const std::string_view kind = source.substr(0, colon);
        const std::string_view rest = source.substr(colon + 1);
#ifdef MUSTER_HAS_CARES
        if (kind == "dns") return make_dns_discovery(rest, options);
        if (kind == "srv") return make_srv_discovery(rest, options);
#else
        if (kind == "dns" || kind == "srv")
            return bad_discovery_setting(
                "this build has no DNS client: install c-ares and build muster again");
#endif
        if (kind == "file") return make_file_discovery(rest);
        if (kind == "kubernetes") return make_kubernetes_discovery(rest, options);
    }
    return bad_discovery_setting("use dns:NAME:PORT, srv:NAME, file:PATH or kubernetes:SELECTOR, not \"" +
                                 printable(source, 80) + '"');
}

} // namespace muster::platform
