// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Host names to addresses, off the Runtime's thread (architecture.md, Threads): getaddrinfo blocks.
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <muster/net/runtime.hpp>
#include <string>
#include <vector>

namespace muster::net {

/// The last addresses of at most `names_max` host names.
class RememberedNames {
public:
    explicit RememberedNames(std::size_t names_max) noexcept : names_max_(names_max) {}

    /// Whether another name had to be forgotten: first one that only strangers gave, and of these the one
    /// that was needed longest ago.
    bool put(const std::string& host, std::vector<Endpoint> addresses, NamedBy by);
    /// Null: none are known.
    const std::vector<Endpoint>* find(const std::string& host) noexcept;

private:
    struct Entry {
        NamedBy by = NamedBy::Stranger;
        std::uint64_t used = 0; ///< as of uses_
        std::vector<Endpoint> addresses;
    };
    const std::size_t names_max_;
    std::uint64_t uses_ = 0;
    std::map<std::string, Entry> names_;
};

/// A few threads `muster-resolve` of a Runtime, each started when a name needs it. Runtime's thread only.
///
/// getaddrinfo cannot be cancelled, and hangs for ten seconds and more where no name server answers. So that
/// this holds up nothing else:
/// - Who asks for a known name gets its last addresses after `patience`, or when the lookup fails. The lookup
///   goes on, and what it finds is remembered for who asks next.
/// - A name is looked up once at a time for all who ask. Those that strangers gave are apart.
/// - Known names keep half of the threads busy at most, and strangers' names one. A new name finds a thread.
///
/// The destructor waits for lookups in progress for `shutdown_grace` at most and then detaches their threads,
/// which end by themselves when getaddrinfo returns and touch neither the Resolver nor the Runtime any more.
class Resolver {
public:
    using Addresses = result<std::vector<Endpoint>>;
    /// Blocking; runs on the resolver's threads, several at a time. Must not throw. The ports are 0.
    using Lookup = std::function<Addresses(const std::string& host)>;
    static constexpr std::size_t threads_max = 4;
    static constexpr std::size_t remembered_max = 4096;
    static constexpr std::chrono::milliseconds patience{200};
    static constexpr std::chrono::milliseconds shutdown_grace{250};

    /// `queue_max`: names waiting for a thread, of each kind: new, known, strangers'. `lookup`: null is
    /// getaddrinfo(), other functions are for tests.
    Resolver(Runtime& runtime, std::size_t queue_max, Lookup lookup = nullptr);
    ~Resolver();
    Resolver(const Resolver&) = delete;
    Resolver& operator=(const Resolver&) = delete;

    /// As Runtime::resolve(). Literals complete without suspension and without a thread.
    Task<Addresses> resolve(std::string host, std::uint16_t port, Instant deadline,
                            NamedBy by = NamedBy::Member);

private:
    struct Question;
    struct Worker;
    struct State;
    class Ticket;
    static result<void> ask(const std::shared_ptr<State>& state, const Question& question);
    static result<void> start_thread(const std::shared_ptr<State>& state);
    static void serve(std::shared_ptr<State> state, Worker& worker);
    static Task<Addresses> look_up(std::shared_ptr<State> state, Question question, Instant deadline);

    std::shared_ptr<State> state_;
};

} // namespace muster::net
