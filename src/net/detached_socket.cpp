// SPDX-License-Identifier: Apache-2.0
#include "detached_socket.hpp"

#include "base/ensure.hpp"
#include "owned_loop.hpp"
#include <sys/socket.h>
#include <unistd.h>

namespace muster::net {

DetachedSocket::~DetachedSocket() {
    if (descriptor_ < 0) return;
    const ::linger reset{.l_onoff = 1, .l_linger = 0};
    if (!made_.is_foreign()) ::setsockopt(descriptor_, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    ::close(descriptor_);
}

result<std::unique_ptr<Connection>> DetachedSocket::attach(Runtime& loop) {
    auto* const owned = dynamic_cast<OwnedLoop*>(&loop);
    MUSTER_ENSURE(owned != nullptr && owned->role().kind == LoopRole::Kind::IoLoop &&
                      loop.in_runtime_thread(),
                  "a connection is attached to an I/O loop, on its thread");
    MUSTER_ENSURE(descriptor_ >= 0, "a connection is attached once");
    return owned->adopt(*this);
}

} // namespace muster::net
