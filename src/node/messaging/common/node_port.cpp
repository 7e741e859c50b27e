// SPDX-License-Identifier: Apache-2.0
#include "node_port.hpp"

namespace muster {

void NodePort::set_uid(Uid uid) {
    if (prefixes_.front().uid() != uid)
        prefix_.store(&prefixes_.emplace_front(uid), std::memory_order_release);
}

std::string_view NodePort::parse_own_path(std::string_view path) const noexcept {
    const auto named = parse_incarnation_path(path);
    return named && named->uid == prefix().uid() ? named->path : path;
}

void NodePort::note_handler_failed(std::string_view target, const std::string& what) const {
    node.gate->pass([&](net::Runtime& runtime) {
        mailboxes.failed->add();
        runtime.log().error("node.mailbox.threw", {}, {{"target", std::string{target}}, {"error", what}});
    });
}

} // namespace muster
