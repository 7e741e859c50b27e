// SPDX-License-Identifier: Apache-2.0
// Checks that need the current API: views of temporaries, and the migration of saved scenarios.
#include "check.hpp"
#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <malloc.h>
#include <muster/cluster/compat/membership.hpp>
#include <muster/node/daemon.hpp>
#include <muster/node/services.hpp>
#include <muster/sim/world/scenario.hpp>
#include <muster/wire/detail/shape_of.ipp>

// Programs of 0.13.0 had to write this themselves. This one keeps only the path.
namespace boost::serialization {
template <class Archive>
void serialize(Archive& archive, muster::ActorAddress& address, unsigned /*version*/) {
    std::string path{address.path()};
    archive& path;
}
} // namespace boost::serialization

// A program's own name, which must not become ambiguous.
constexpr bool mail = true;

// Freed memory is poisoned and never reused, so a dangling view is detected without a sanitizer.
constexpr unsigned char poison = 0xdd;
void* operator new(std::size_t size) {
    if (void* memory = std::malloc(size)) return memory;
    throw std::bad_alloc();
}
void operator delete(void* memory) noexcept {
    if (memory != nullptr) std::memset(memory, poison, malloc_usable_size(memory));
}
void operator delete(void* memory, std::size_t /*size*/) noexcept { operator delete(memory); }

namespace {

using namespace muster;
static_assert(mail);

UniqueAddress node(std::uint16_t port) {
    return {Address::remote("akka.tcp", "shop", "127.0.0.1", port), Uid{port}};
}

/// The only owner of its state.
DaemonSnapshot snapshot() {
    auto state = std::make_shared<MembershipState>();
    state->self = node(1);
    for (std::uint16_t port = 1; port <= 3; ++port) join(*state, node(port));
    remove(*state, node(3), WallTime{1});
    DaemonSnapshot made;
    made.state = state;
    return made;
}
Gossip gossip() { return snapshot().state->latest(); }
Reachability reachability() { return Reachability{}.unreachable(node(1), node(2)); }

/// The temporaries of `make_view` are destroyed before the view is read, as in a range-based for loop.
void check_alive(const std::string& name, auto make_view) {
    const auto view = make_view();
    check(name + " outlives a temporary",
          std::ranges::any_of(std::as_bytes(view), [](std::byte b) { return b != std::byte{poison}; }));
}

void views() {
    check_alive("DaemonSnapshot::members", [] { return snapshot().members(); });
    check_alive("a subspan", [] { return snapshot().members().subspan(1).first(1).last(1); });
    check_alive("MembershipState::members", [] { return snapshot().state->members(); });
    check_alive("Member::roles", [] { return snapshot().find(node(1).address())->roles(); });
    check_alive("Gossip::members", [] { return gossip().members(); });
    check_alive("Gossip::tombstones", [] { return gossip().tombstones(); });
    check_alive("VectorClock::entries", [] { return VectorClock{gossip().version()}.entries(); });
    check_alive("Reachability::records", [] { return reachability().records(); });
    check_alive("Reachability::records_of", [] { return reachability().records_of(node(1)); });
    check_alive("Reachability::versions", [] { return reachability().versions(); });
    check_alive("Slice::bytes", [] { return Slice::copy_of("payload").bytes(); });
}

void scenarios() {
    using sim::Scenario;
    const auto migrated = Scenario::from_json(read_file("0f72c34/scenario.json"));
    const auto expected = Scenario::from_json(read_file("5f064bc/scenario.json")).value();
    check("a scenario of 0f72c34 loads whole", migrated && *migrated == expected);
    check("a scenario with an old and a new key for one field is refused",
          !Scenario::from_json(R"({"faults":[],"misfortunes":[]})") &&
              !Scenario::from_json(R"({"faults_ms":1000,"fault_time_ms":1000})"));
}

void own_serialize_of_an_address() {
    const ActorAddress address = ActorAddress::of(node(1).address(), "/a").value();
    check("a program's own serialize() of an ActorAddress is used",
          wire::encode(address)->text() == "\2/a" && wire::detail::shape_of<ActorAddress>() == "class");
}

} // namespace

int main() {
    own_serialize_of_an_address();
    views();
    scenarios();
}
