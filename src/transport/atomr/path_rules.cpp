// SPDX-License-Identifier: Apache-2.0
#include "path_rules.hpp"

#include "wire/ask_path.hpp"
#include <algorithm>
#include <muster/wire/frame.hpp>

namespace muster::transport::atomr {
namespace {

constexpr std::string_view own_manifest_prefix = "muster.";
/// Protocol, system and host, with their separators and the port.
constexpr std::size_t address_bytes_max = 3 * wire::name_bytes_max + 16;

} // namespace

std::optional<std::string_view> permitted_target(const Tell& tell, std::string_view path_prefix) noexcept {
    const std::string_view path = wire::path_of(tell.target_path);
    if (!path.starts_with(path_prefix) || tell.manifest.starts_with(own_manifest_prefix)) return std::nullopt;
    return path;
}

bool needs_member(const Tell& tell) noexcept {
    return tell.manifest.starts_with(own_manifest_prefix) ||
           (tell.sender_path && wire::is_ask_path(*tell.sender_path));
}

bool SenderCheck::permits(std::string_view sender) {
    const std::string_view path = wire::path_of(sender);
    const std::string_view address = sender.substr(0, sender.size() - path.size());
    if (address.size() > address_bytes_max || path.starts_with(wire::ask_path_front)) return false;
    if (address != last_address_) {
        const auto node = Address::parse(address);
        last_address_ = address;
        last_verdict_ = node && (node->protocol != self_.protocol || node->system != self_.system ||
                                 std::ranges::find(peers_, *node) != peers_.end());
    }
    return last_verdict_;
}

SenderRewriter::SenderRewriter(const Address& self, const std::optional<Address>& listener)
    : self_(self.to_string()), listener_(listener ? listener->to_string() : std::string{}) {}

std::string_view SenderRewriter::rewrite(std::string_view sender) {
    const std::string_view path = sender.starts_with(self_) ? sender.substr(self_.size()) : sender;
    if (listener_.empty() || !path.starts_with('/')) return sender;
    return text_.assign(listener_).append(path);
}

} // namespace muster::transport::atomr
