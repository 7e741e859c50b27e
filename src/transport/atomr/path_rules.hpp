// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which paths and manifests may cross an atomr-cluster link. No I/O.
#include <muster/address.hpp>
#include <muster/wire/tell.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace muster::transport::atomr {

/// The path to which a received tell is delivered: its target without the address, which the crate's users
/// write in several forms. Absent if the path is outside `path_prefix` or the manifest is muster's own.
std::optional<std::string_view> permitted_target(const Tell& tell, std::string_view path_prefix) noexcept;

/// Whether a tell is an ask or one of muster's own messages. Their replies could not be authenticated.
bool needs_member(const Tell& tell) noexcept;

/// Checks the sender paths of one connection. A handler replies to the sender in this node's name, so a
/// sender that names a member would let the peer reach that member's asks and internal paths.
class SenderCheck {
public:
    /// Both arguments outlive this object.
    SenderCheck(const Address& self, std::span<const Address> peers) noexcept : self_(self), peers_(peers) {}
    /// True if the path is not below /temp/ask/, and the address is a configured peer or outside this
    /// cluster.
    bool permits(std::string_view sender);

private:
    const Address& self_;
    std::span<const Address> peers_;
    std::string last_address_; ///< saves parsing it for each tell
    bool last_verdict_ = false;
};

/// Gives this node's actors the address of the atomr-cluster listener, because a peer cannot reply to the
/// cluster port.
class SenderRewriter {
public:
    SenderRewriter(const Address& self, const std::optional<Address>& listener);
    /// Valid until the next call. Other nodes' paths are unchanged, as are all paths without a listener.
    std::string_view rewrite(std::string_view sender);

private:
    const std::string self_;
    const std::string listener_;
    std::string text_;
};

} // namespace muster::transport::atomr
