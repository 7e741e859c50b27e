// SPDX-License-Identifier: Apache-2.0
#include <muster/actor_address.hpp>

#include "setting_limits.hpp"
#include "utf8.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <mutex>
#include <new>
#include <utility>

namespace muster {
namespace {

/// A peer may have sent the text, so its shown part is bounded and printable.
std::string shown(std::string_view text) {
    constexpr std::size_t shown_max = 200;
    std::string front = to_utf8(utf8_front(text, shown_max));
    for (char& c : front)
        if (static_cast<unsigned char>(c) < ' ' || c == 0x7f) c = '?';
    return front + (text.size() > shown_max ? ".." : "");
}

} // namespace

ActorAddress::ActorAddress() noexcept {
    // Never destroyed: an ActorAddress may live in a static object that dies later.
    static const auto& nobody = *new ActorAddress{make(new Node{Address{}, std::string{}, 0}, {})};
    rep_ = nobody.rep_;
}

void ActorAddress::Rep::release() const noexcept {
    if (references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    this->~Rep();
    ::operator delete(const_cast<Rep*>(this));
}

/// A bounded cache of recent nodes. A collision costs memory only: actors then share fewer Nodes.
boost::intrusive_ptr<const ActorAddress::Node> ActorAddress::shared_node(const Address& address) {
    struct Slot {
        std::mutex mutex;
        boost::intrusive_ptr<const Node> node;
    };
    static auto& slots = *new std::array<Slot, 1024>{}; // never destroyed, as above
    const std::size_t hash = hash_value(address);
    Slot& slot = slots[hash % slots.size()];
    const std::scoped_lock lock{slot.mutex};
    if (!slot.node || slot.node->address != address) slot.node = new Node{address, address.to_string(), hash};
    return slot.node;
}

ActorAddress ActorAddress::make(boost::intrusive_ptr<const Node> node, std::string_view path) {
    const std::size_t path_at = node->text.size();
    const std::size_t size = path_at + path.size();
    auto* const memory = static_cast<char*>(::operator new(sizeof(Rep) + size + 1));
    char* const path_begin = std::ranges::copy(node->text, memory + sizeof(Rep)).out;
    *std::ranges::copy(path, path_begin).out = '\0';
    return ActorAddress{new (memory) Rep{std::move(node), static_cast<std::uint32_t>(size),
                                         static_cast<std::uint32_t>(path_at)}};
}

result<void> ActorAddress::check_path(std::string_view path) {
    const auto bad = [&](Errc code, const char* advice) {
        return Error{code, fmt::format("actor path \"{}\"", shown(path)), advice, {}};
    };
    if (path.size() > path_bytes_max) return bad(Errc::too_large, "use at most 1024 bytes");
    if (path.size() < 2 || path.front() != '/')
        return bad(Errc::invalid_argument, R"(begin it with '/', as in "/user/name")");
    if (!is_label(path)) return bad(Errc::invalid_argument, "use UTF-8 text without control characters");
    return {};
}

result<ActorAddress> ActorAddress::of(const Address& node, std::string_view path) {
    if (auto ok = check_path(path); !ok) return std::move(ok).error();
    return make(shared_node(node), path);
}

result<ActorAddress> ActorAddress::parse(std::string_view text) {
    const auto scheme_end = text.find("://");
    const auto path_at = scheme_end == std::string_view::npos ? scheme_end : text.find('/', scheme_end + 3);
    if (path_at == std::string_view::npos)
        return Error{Errc::invalid_argument,
                     fmt::format("actor address \"{}\"", shown(text)),
                     R"(use "protocol://system@host:port/path")",
                     {}};
    auto node = Address::parse(text.substr(0, path_at));
    if (!node) return std::move(node).error();
    return of(*node, text.substr(path_at));
}

} // namespace muster
