// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node replies by dialling the address of the asker. If that is a loopback address, a node on another
/// machine would run the ask, and dial itself. LoopbackAsks finds out where a host is before an ask to it is
/// sent. It exists only on a node that advertises loopback.
///
/// An IP address is judged at once. Asks to a name wait for its lookup, in their order. Tells do not wait.
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <muster/actor_address.hpp>
#include <muster/net/runtime.hpp>
#include <muster/unique_function.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace muster {

/// Thread-safe.
class LoopbackAsks : public std::enable_shared_from_this<LoopbackAsks> {
public:
    /// A name that does not resolve counts as Here, so that the transport reports it.
    enum class Place : std::uint8_t { Here, OtherMachine };
    /// Called on the node's loop, unless that ends first.
    using Resume = UniqueFunction<void(Place)>;

    /// Of all asks that wait for lookups. A single larger one passes.
    static constexpr std::size_t waiting_bytes_max = std::size_t{8} << 20U;
    /// With more, all that have no lookup in progress are forgotten.
    static constexpr std::size_t hosts_max = 256;

    /// Nothing for a name that needs a lookup. `runtime` is that of the node's loop.
    std::optional<Place> place_of(net::Runtime& runtime, const std::string& host);
    /// Looks the name up, unless that is in progress. False, without a call, beyond waiting_bytes_max.
    bool await_lookup(net::Runtime& runtime, const std::string& name, std::size_t bytes, Resume resume);

    static Error refusal(const Address& self, const ActorAddress& to);

private:
    struct Waiting {
        std::size_t bytes = 0;
        Resume resume;
    };
    struct Host {
        Place place = Place::Here;
        Instant known_until{};
        bool is_looked_up = false; ///< in progress
        std::vector<Waiting> waiting{};
    };

    static net::Task<void> look_up(std::shared_ptr<LoopbackAsks> self, net::Runtime* runtime,
                                   std::string name);
    void finish_lookup(const std::string& name, std::optional<Place> place, Instant now);
    Host& entry_of(const std::string& host); ///< under mutex_

    std::mutex mutex_;
    std::map<std::string, Host> hosts_;
    std::size_t waiting_bytes_ = 0;
};

} // namespace muster
