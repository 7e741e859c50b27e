// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An operator's use of `muster bootstrap` (deployment.md, Cold start). The first call names no node. If that
/// reports silent nodes and none of them runs, a second call confirms that they are off.
#include <muster/sim/random.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim {

class BootstrapCommand {
public:
    BootstrapCommand(World& world, std::uint64_t seed) : world_(world), random_(seed ^ salt) {}

    /// Takes the next step. Call it every second while no member runs. After a failure it begins again, with
    /// any voter that waits.
    void advance();

private:
    static constexpr std::uint64_t salt = 0x666f726365ULL;

    struct Call {
        std::size_t node = 0;
        std::uint64_t life = 0;
        bool has_returned = false;
        std::vector<Address> silent{};
    };

    void call(std::size_t node, std::vector<Address> confirmed_off);
    bool are_off(const std::vector<Address>& addresses) const;

    World& world_;
    Random random_;
    std::shared_ptr<Call> latest_; ///< shared with its callback, which may outlive this object
};

} // namespace muster::sim
