// SPDX-License-Identifier: Apache-2.0
// A program written against release 5f064bc. Frozen: if it fails, fix the library.
#include "check.hpp"
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <future>
#include <muster/cluster/compat/membership.hpp>
#include <muster/muster.hpp>
#include <muster/node/file_lease.hpp>
#include <muster/node/in_memory_lease.hpp>
#include <muster/sim/world/scenario.hpp>

using namespace muster;
using namespace std::chrono_literals;

struct OwnRuntime : net::Runtime {
    net::Task<result<std::vector<net::Endpoint>>> resolve(std::string host, std::uint16_t port,
                                                          Instant deadline, net::NamedBy by) override = 0;
};

namespace {

void views() {
    MembershipState state;
    state.self = {Address::remote("akka.tcp", "shop", "127.0.0.1", 1), Uid{1}};
    join(state, state.self, {"web"});
    const auto snapshot = [&] {
        DaemonSnapshot made;
        made.state = std::make_shared<const MembershipState>(state);
        return made;
    };
    const Member* const stored = state.latest().members().data();
    const std::span<const Member> span = snapshot().members();
    const auto found = std::ranges::find(snapshot().members(), state.self, &Member::unique_address);
    check("views of a temporary point into the shared state", span.data() == stored && &*found == stored);
    check("so do those of a temporary Gossip", Gossip{state.latest()}.members().data() == stored);
    auto members = snapshot().members();
    members = members.subspan(1);
    const auto either = members.empty() ? span : members;
    members = span;
    check("members() behaves as a span", std::as_bytes(members).size() == either.size_bytes());
    members = {};
    check("members() can be reset", members.empty());
    check("accessors are projections", std::invoke(&Member::roles, *stored).size() == 2 &&
                                           std::invoke(&DaemonSnapshot::members, snapshot()).size() == 1);
}

LeaseAnswer acquire(const std::string& owner) {
    std::promise<LeaseAnswer> answer;
    FileLease lease("lease.txt", owner);
    lease.acquire([&](LeaseAnswer given) { answer.set_value(std::move(given)); });
    return answer.get_future().get();
}

void saved_files() {
    const LeaseAnswer other = acquire("127.0.0.1:2552");
    check("lease file 2 excludes another node", other.outcome != LeaseOutcome::Held && other.watch &&
                                                    other.watch->owner == "127.0.0.1:2551" &&
                                                    other.watch->time_to_live == 90s);
    check("lease file 2 keeps its owner", acquire("127.0.0.1:2551").outcome == LeaseOutcome::Held);
    check("an in-memory lease takes a monotonic clock",
          InMemoryLeaseStore([] { return Instant{}; }).acquire("l", "a", 1s));
    check("a secret file loads", tls::Credentials::load_secrets("secrets.txt").has_value());
    const auto scenario = sim::Scenario::from_json(read_file("scenario.json")).value();
    check("a scenario loads", scenario.fault_time == 20s && scenario.faults.size() == 2 &&
                                  scenario.faults[1].kind == sim::Fault::Kind::Crash);
}

void two_nodes() {
    boost::asio::io_context context;
    const auto runtime = make_runtime(context);
    auto ada = start_node(*runtime, "shop", "127.0.0.1:0").value();
    auto bob =
        start_node(*runtime, "shop", "127.0.0.1:0", {"127.0.0.1:" + std::to_string(*ada.address().port)})
            .value();
    while (ada.snapshot().up_members().size() < 2 || bob.snapshot().up_members().size() < 2)
        context.run_one();
    check("nodes agree on the owner of a key", ada.snapshot().owner_of("k") == bob.snapshot().owner_of("k"));
    std::string received;
    const auto handler = ada.receive("/user/a", [&](const Delivery& message) { received = message.text(); });
    const Tell tell{.target_path = "/user/a", .manifest = "text", .payload = payload_of("hello")};
    check("a tell is queued", bob.tell(ada.address(), tell) == TellResult::Queued);
    while (received.empty()) context.run_one();
    check("a tell reaches its handler", received == "hello");
    bob.leave();
    while (!bob.snapshot().stopped) context.run_one();
    check("a node leaves", bob.snapshot().shutdown_reason == ShutdownReason::Leaving);
}

} // namespace

int main() {
    views();
    saved_files();
    two_nodes();
}
