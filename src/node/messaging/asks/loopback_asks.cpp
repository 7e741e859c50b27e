// SPDX-License-Identifier: Apache-2.0
#include "loopback_asks.hpp"

#include "net/sockaddr.hpp"
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <cerrno>
#include <muster/net/log_uncaught.hpp>
#include <sys/socket.h>
#include <unistd.h>
#include <utility>

namespace muster {
namespace {

constexpr std::chrono::seconds place_lookup_timeout{5};
/// A name or an address may move to this machine. A host that was here is not checked again, because every
/// lookup lets tells pass the asks that wait for it.
constexpr std::chrono::seconds other_machine_known_for{10};

/// Only an address of this machine can be bound. A UDP socket does so without offering a service.
bool is_of_other_machine(net::Runtime& runtime, const net::Endpoint& address) {
    if (runtime.backend() == "sim") {
        const auto listener = runtime.listen(address, {});
        return !listener && listener.error() == Errc::address_not_available;
    }
    const net::SocketAddress bound{address};
    const int socket = ::socket(net::family_of(address), SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (socket < 0) return false;
    const bool is_foreign = ::bind(socket, bound.get(), bound.length) != 0 && errno == EADDRNOTAVAIL;
    ::close(socket);
    return is_foreign;
}

Instant end_of_knowledge(LoopbackAsks::Place place, Instant now) {
    return place == LoopbackAsks::Place::Here ? Instant::max() : now + other_machine_known_for;
}

} // namespace

std::optional<LoopbackAsks::Place> LoopbackAsks::place_of(net::Runtime& runtime, const std::string& host) {
    const Instant now = runtime.monotonic_now();
    const std::scoped_lock lock{mutex_};
    Host& known = entry_of(host);
    if (known.is_looked_up) return std::nullopt;
    if (now < known.known_until) return known.place;

    const auto literal = net::Endpoint::parse(host, 0);
    if (!literal) return std::nullopt;
    known.place = is_of_other_machine(runtime, *literal) ? Place::OtherMachine : Place::Here;
    known.known_until = end_of_knowledge(known.place, now);
    return known.place;
}

bool LoopbackAsks::await_lookup(net::Runtime& runtime, const std::string& name, std::size_t bytes,
                                Resume resume) {
    const std::scoped_lock lock{mutex_};
    if (waiting_bytes_ != 0 && waiting_bytes_ + bytes > waiting_bytes_max) return false;
    waiting_bytes_ += bytes;
    Host& host = entry_of(name);
    host.waiting.push_back({bytes, std::move(resume)});
    if (!std::exchange(host.is_looked_up, true))
        runtime.post([self = shared_from_this(), &runtime, name] {
            boost::asio::co_spawn(runtime.executor(), look_up(self, &runtime, name), log_uncaught);
        });
    return true;
}

Error LoopbackAsks::refusal(const Address& self, const ActorAddress& to) {
    return {Errc::unreachable, to.to_string(),
            "that node is on another machine and cannot reply to " + self.host_port() +
                ", so the ask has not run; set listen to an address that other hosts can dial"};
}

net::Task<void> LoopbackAsks::look_up(std::shared_ptr<LoopbackAsks> self, net::Runtime* runtime,
                                      std::string name) {
    auto lookup = runtime->resolve(name, 0, runtime->monotonic_now() + place_lookup_timeout);
    const auto addresses = co_await std::move(lookup);
    std::optional<Place> place;
    if (addresses) {
        const auto is_foreign = [runtime](const net::Endpoint& at) {
            return is_of_other_machine(*runtime, at);
        };
        place = std::ranges::all_of(*addresses, is_foreign) ? Place::OtherMachine : Place::Here;
    }
    self->finish_lookup(name, place, runtime->monotonic_now());
}

/// A completion may ask again, and that ask has to stay behind those that wait.
void LoopbackAsks::finish_lookup(const std::string& name, std::optional<Place> place, Instant now) {
    for (;;) {
        std::vector<Waiting> waiting;
        {
            const std::scoped_lock lock{mutex_};
            Host& host = hosts_.at(name);
            if (host.waiting.empty()) {
                host = place ? Host{*place, end_of_knowledge(*place, now)} : Host{};
                return;
            }
            waiting.swap(host.waiting);
            for (const Waiting& ask : waiting) waiting_bytes_ -= ask.bytes;
        }
        for (Waiting& ask : waiting) ask.resume(place.value_or(Place::Here));
    }
}

LoopbackAsks::Host& LoopbackAsks::entry_of(const std::string& host) {
    if (hosts_.size() >= hosts_max && !hosts_.contains(host))
        std::erase_if(hosts_, [](const auto& entry) { return !entry.second.is_looked_up; });
    return hosts_[host];
}

} // namespace muster
