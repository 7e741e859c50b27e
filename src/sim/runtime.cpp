// SPDX-License-Identifier: Apache-2.0
#include <muster/sim/runtime.hpp>

#include "base/ensure.hpp"
#include "firewall.hpp"
#include "halt.hpp"
#include "net/connection_transfer.hpp"
#include "net/descriptor_reserve.hpp"
#include "net/io_loops.hpp"
#include "net/loop_runtime.hpp"
#include "socket.hpp"
#include <algorithm>
#include <boost/asio/deferred.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <vector>

namespace muster::sim {

namespace asio = boost::asio;

namespace {

/// The former loop stays the socket's Process until attach(), so the socket closes when the process ends.
class SimDetachedConnection final : public net::DetachedConnection {
public:
    explicit SimDetachedConnection(std::shared_ptr<Socket> socket)
        : socket_(std::move(socket)), leak_counter_(socket_->process()->leak_counter()) {
        leak_counter_->count_stream(1);
    }
    ~SimDetachedConnection() override {
        leak_counter_->count_stream(-1);
        if (socket_) socket_->close(net::Close::Abort);
    }
    result<std::unique_ptr<net::Connection>> attach(net::Runtime& loop) override;

private:
    std::shared_ptr<Socket> socket_; ///< null once attached
    std::shared_ptr<ProcessLeakCounter> leak_counter_;
};

class SimConnection final : public net::Connection,
                            public net::DirectSender,
                            public net::ReadableSignal,
                            public net::DetachableConnection {
public:
    SimConnection(std::shared_ptr<Socket> socket, std::shared_ptr<Metrics> metrics,
                  std::shared_ptr<ProcessLeakCounter> leak_counter)
        : socket_(std::move(socket)), metrics_(std::move(metrics)), leak_counter_(std::move(leak_counter)),
          open_(metrics_->gauge("net.connections.open")) {
        open_.add(1);
        leak_counter_->count_stream(1);
    }
    ~SimConnection() override {
        if (!is_detached_) open_.add(-1);
        leak_counter_->count_stream(-1);
        socket_->abandon();
    }
    net::Task<result<Slice>> receive() override { return Socket::receive(socket_); }
    bool try_receive(Slice& out) override { return socket_->try_receive(out); }
    std::size_t send_directly(std::span<const Slice> parts) noexcept override {
        return socket_->send_directly(parts);
    }
    bool post_sender(net::ReusableTask& sender) noexcept override { return socket_->post_sender(sender); }
    bool post_when_readable(net::ReusableTask& reader) noexcept override {
        return socket_->post_when_readable(reader);
    }
    void forget_reader() noexcept override { socket_->forget_reader(); }
    net::Task<result<void>> send(std::span<const Slice> parts) override {
        return Socket::send(socket_, parts);
    }
    void close(net::Close how) override { socket_->close(how); }
    const net::Endpoint& local() const noexcept override { return socket_->names().local; }
    const net::Endpoint& remote() const noexcept override { return socket_->names().remote; }
    net::Task<result<std::unique_ptr<net::DetachedConnection>>> detach() override {
        if (!self_) self_ = std::make_shared<SimConnection*>(this);
        return detach_if_alive(self_);
    }

private:
    static net::Task<result<std::unique_ptr<net::DetachedConnection>>>
    detach_if_alive(std::weak_ptr<SimConnection*> connection) {
        const auto cancellation = co_await asio::this_coro::cancellation_state;
        // As on io_uring, other work of the loop runs meanwhile.
        auto later = asio::post(asio::deferred);
        co_await std::move(later);
        if (cancellation.cancelled() != asio::cancellation_type::none)
            co_return Error{Errc::cancelled, "detach", {}, {}};
        const auto alive = connection.lock();
        if (!alive || !(*alive)->socket_->open()) co_return Error{Errc::closed, "detach", {}, {}};
        co_return (*alive)->give_up_socket();
    }

    /// Leaves this handle with a closed socket of the same names.
    std::unique_ptr<net::DetachedConnection> give_up_socket() {
        MUSTER_ENSURE(!socket_->has_operation(), "a connection is detached without a receive or send");
        auto closed = std::make_shared<Socket>(*socket_->process(), socket_->names(), socket_->connection());
        closed->close(net::Close::Abort);
        is_detached_ = true;
        open_.add(-1);
        return std::make_unique<SimDetachedConnection>(std::exchange(socket_, std::move(closed)));
    }

    std::shared_ptr<Socket> socket_;
    std::shared_ptr<Metrics> metrics_; // may outlive the Runtime with us
    std::shared_ptr<ProcessLeakCounter> leak_counter_;
    Gauge& open_;
    std::shared_ptr<SimConnection*> self_; ///< for a detach() that starts after this is destroyed
    bool is_detached_ = false;
};

class SimListener final : public net::Listener, public net::ShortageProbe {
public:
    SimListener(std::shared_ptr<ListenSocket> socket, std::shared_ptr<Metrics> metrics,
                std::shared_ptr<ProcessLeakCounter> leak_counter)
        : socket_(std::move(socket)), metrics_(std::move(metrics)), leak_counter_(std::move(leak_counter)) {
        leak_counter_->count_listener(1);
    }
    ~SimListener() override {
        leak_counter_->count_listener(-1);
        socket_->close();
    }
    net::Task<result<std::unique_ptr<net::Connection>>> accept() override {
        return accept(socket_, metrics_, leak_counter_);
    }
    void close() override { socket_->close(); }
    const net::Endpoint& local() const noexcept override { return socket_->at(); }
    std::optional<Errc> shortage() noexcept override {
        return socket_->lacks_descriptors() ? std::optional{Errc::no_descriptors} : std::nullopt;
    }

private:
    static net::Task<result<std::unique_ptr<net::Connection>>>
    accept(std::shared_ptr<ListenSocket> socket, std::shared_ptr<Metrics> metrics,
           std::shared_ptr<ProcessLeakCounter> leak_counter) {
        auto accepted = co_await ListenSocket::accept(socket);
        if (!accepted) {
            metrics->counter("net.accept.failed").add();
            co_return accepted.error();
        }
        metrics->counter("net.accept.opened").add();
        co_return std::make_unique<SimConnection>(std::move(*accepted), metrics, leak_counter);
    }

    std::shared_ptr<ListenSocket> socket_;
    std::shared_ptr<Metrics> metrics_;
    std::shared_ptr<ProcessLeakCounter> leak_counter_;
};

class SimRuntime final : public Runtime, public net::IoLoopOwner {
public:
    SimRuntime(Fabric& fabric, HostId host, net::RuntimeOptions options)
        : fabric_(fabric), process_(fabric, host, std::make_shared<ProcessLeakCounter>(metrics_, chunks_)),
          random_(fabric.fork_random()),
          log_(
              options.log_sink ? std::move(options.log_sink) : stderr_log_sink(),
              [this] { return process_.wall_now(); }, options.log),
          resolve_queue_max_(options.resolve_queue_max) {
        process_.set_runtime(*this);
        net::note_loop_of(*this);
        metrics_->gauge("runtime.backend.sim").set(1);
        log_.count_into(*metrics_);
        process_.measure(metrics_->histogram("runtime.timer.lateness_ns"));
    }

    /// The worker of `parent` with that index, or without one an I/O loop.
    SimRuntime(SimRuntime& parent, std::optional<std::size_t> worker_index)
        : metrics_(parent.metrics_), chunks_(parent.chunks_), fabric_(parent.fabric_),
          process_(fabric_, parent.host(), std::make_shared<ProcessLeakCounter>(metrics_, chunks_)),
          random_(fabric_.fork_random()), log_(stderr_log_sink(), [this] { return process_.wall_now(); }, {}),
          resolve_queue_max_(parent.resolve_queue_max_), parent_(&parent) {
        if (worker_index) as_worker_ = {*worker_index, this};
        process_.follow(parent.process_, as_worker_);
        net::note_loop_of(*this);
    }

    ~SimRuntime() override {
        MUSTER_ENSURE(!in_runtime_thread(), "a Runtime is not destroyed from inside itself");
        is_ending_ = true;
        process_.terminate();
        for_each_owned([](SimRuntime& loop) { loop.process_.terminate(); });
        destroy_late_posts();
        workers_.clear();
        io_loops_.clear();
        for (const auto& listener : listeners_) {
            if (const auto alive = listener.lock()) alive->close();
        }
        for (const auto& socket : fabric_.all_sockets()) {
            if (socket->process() == &process_) socket->orphan();
        }
    }

    std::string_view backend() const noexcept override { return "sim"; }
    asio::any_io_executor executor() noexcept override { return process_.executor(); }
    Instant monotonic_now() const noexcept override { return process_.now(); }
    WallTime wall_now() const noexcept override { return process_.wall_now(); }

    net::TimerId schedule(Instant when, UniqueFunction<void()> action) override {
        const net::TimerId id = process_.schedule(when, std::move(action));
        process_.timer_set();
        return id;
    }
    bool cancel(net::TimerId id) noexcept override { return process_.cancel_timer(id); }

    net::Task<result<std::vector<net::Endpoint>>> resolve(std::string host, std::uint16_t port,
                                                          Instant deadline, net::NamedBy by) override;
    net::Task<result<std::unique_ptr<net::Connection>>> connect(net::Endpoint to,
                                                                net::ConnectOptions options) override;
    result<std::unique_ptr<net::Listener>> listen(net::Endpoint at, net::ListenOptions options) override;

    void fill_entropy(std::span<std::byte> out) override { random_.fill(out); }
    void post(UniqueFunction<void()> action) override { process_.post(std::move(action)); }
    bool in_runtime_thread() const noexcept override { return process_.running_in_this_thread(); }

    void run() override {
        if (parent_) return;
        fabric_.run_while([] { return true; }, Instant::max(), false);
    }
    void run_until(Instant when) override {
        if (parent_) return;
        fabric_.run_while([] { return true; }, process_.to_world(when), true);
    }
    void stop() noexcept override {
        if (!parent_) fabric_.stop();
    }
    void start_thread() override {
        MUSTER_ENSURE(parent_ != nullptr, "a simulated world runs on its caller's thread");
    }
    result<net::Runtime*> worker(std::size_t index) override {
        if (parent_) return parent_->worker(index);
        if (auto ok = net::check_worker(index, is_ending_); !ok) return std::move(ok).error();
        auto& worker = workers_[index];
        if (!worker) worker = std::make_unique<SimRuntime>(*this, index);
        return worker.get();
    }
    result<net::Runtime*> io_loop(std::size_t index) override;
    /// As DetachedConnection::attach().
    std::unique_ptr<net::Connection> adopt(std::shared_ptr<Socket> socket);

    Logger& log() noexcept override { return parent_ ? parent_->log_ : log_; }
    Metrics& metrics() noexcept override { return *metrics_; }
    const std::shared_ptr<ChunkPool>& chunks() noexcept override { return chunks_; }

    HostId host() const noexcept override { return process_.host(); }
    void pause() noexcept override {
        process_.pause();
        for_each_owned([](SimRuntime& loop) { loop.pause(); });
    }
    void resume() noexcept override {
        process_.resume();
        for_each_owned([](SimRuntime& loop) { loop.resume(); });
    }
    bool paused() const noexcept override { return process_.paused(); }
    void set_clock(Clock clock) noexcept override {
        if (parent_) return parent_->set_clock(clock);
        process_.set_clock(clock);
        for_each_owned([this](SimRuntime& loop) { loop.process_.follow(process_, loop.as_worker_); });
    }
    std::shared_ptr<const LeakCounter> leak_counter() const override { return process_.leak_counter(); }
    bool settle() override {
        if (!io_loops_.empty()) return settle_with_io_loops();
        bool is_settled = process_.settle();
        for (const auto& [index, worker] : workers_) is_settled = worker->settle() && is_settled;
        return workers_.empty() ? is_settled : process_.settle() && is_settled;
    }
    void spend(Duration cost) noexcept override { process_.spend(cost); }
    void halt() noexcept {
        is_ending_ = true;
        process_.halt();
        for_each_owned([](SimRuntime& loop) { loop.process_.halt(); });
        destroy_late_posts();
    }
    void kill_connections() {
        for (const auto& socket : fabric_.all_sockets())
            if (socket->process() != nullptr && socket->process()->runtime() == this) socket->kill();
    }
    Machine& machine() { return process_.fabric().machine(host()); }
    bool can_resolve(const std::string& host) const {
        return net::Endpoint::parse(host, 0) || fabric_.find_name(host) != nullptr;
    }
    void owe(Duration work) noexcept { process_.owe(work); }
    void run_on(SharedCpu& cpu) noexcept {
        process_.run_on(cpu, 0);
        for (const auto& [index, loop] : io_loops_) loop->process_.run_on(cpu, 1 + index);
    }

private:
    /// The workers, then the I/O loops.
    template <class Visit>
    void for_each_owned(const Visit& visit) {
        for (const auto& [index, worker] : workers_) visit(*worker);
        for (const auto& [index, loop] : io_loops_) visit(*loop);
    }
    bool settle_with_io_loops();
    void destroy_late_posts() noexcept;
    result<Socket::Names> route(const net::Endpoint& to);

    std::shared_ptr<Metrics> metrics_ = std::make_shared<Metrics>();
    std::shared_ptr<ChunkPool> chunks_ = ChunkPool::create();
    Fabric& fabric_;
    Process process_;
    Random random_;
    Logger log_;
    std::vector<std::weak_ptr<ListenSocket>> listeners_;
    std::size_t resolve_queue_max_;
    std::size_t resolving_ = 0;
    SimRuntime* const parent_ = nullptr; ///< of a worker or I/O loop
    net::CurrentWorker as_worker_;
    std::map<std::size_t, std::unique_ptr<SimRuntime>> workers_;
    std::map<std::size_t, std::unique_ptr<SimRuntime>> io_loops_;
    bool is_ending_ = false;
};

result<net::Runtime*> SimRuntime::io_loop(std::size_t index) {
    if (parent_) return parent_->io_loop(index);
    if (auto ok = net::check_io_loop(index, is_ending_); !ok) return std::move(ok).error();
    auto& loop = io_loops_[index];
    if (loop) return loop.get();

    loop = std::make_unique<SimRuntime>(*this, std::nullopt);
    loop->process_.measure(metrics_->histogram("runtime.timer.lateness_ns"));
    process_.leak_counter()->add_io_loop(loop->process_.leak_counter());
    if (SharedCpu* const cpu = process_.cpu()) loop->process_.run_on(*cpu, 1 + index);
    return loop.get();
}

std::unique_ptr<net::Connection> SimRuntime::adopt(std::shared_ptr<Socket> socket) {
    MUSTER_ENSURE(parent_ != nullptr && as_worker_.runtime == nullptr && in_runtime_thread(),
                  "a connection is attached to an I/O loop, on its thread");
    MUSTER_ENSURE(socket->process() != nullptr && socket->process()->runtime() == parent_,
                  "a connection stays in its process");
    socket->move_to(process_);
    return std::make_unique<SimConnection>(std::move(socket), metrics_, process_.leak_counter());
}

result<std::unique_ptr<net::Connection>> SimDetachedConnection::attach(net::Runtime& loop) {
    MUSTER_ENSURE(socket_ != nullptr, "a connection is attached once");
    return dynamic_cast<SimRuntime&>(loop).adopt(std::move(socket_));
}

/// A transport ends by several posts between its loops, so all settle until none has woken another.
bool SimRuntime::settle_with_io_loops() {
    constexpr int rounds_max = 100;
    for (int round = 0; round < rounds_max; ++round) {
        bool is_settled = process_.settle();
        for_each_owned(
            [&is_settled](SimRuntime& loop) { is_settled = loop.process_.settle() && is_settled; });
        if (!is_settled) return false;

        bool is_woken = process_.is_woken();
        for_each_owned([&is_woken](SimRuntime& loop) { is_woken = is_woken || loop.process_.is_woken(); });
        if (!is_woken) return true;
    }
    return false;
}

/// A late post may own an object whose destructor uses any loop, so all are destroyed before the first loop.
void SimRuntime::destroy_late_posts() noexcept {
    for (bool found_any = true; found_any;) {
        found_any = process_.destroy_late_posts();
        for_each_owned(
            [&found_any](SimRuntime& loop) { found_any = loop.process_.destroy_late_posts() || found_any; });
    }
}

net::Task<result<std::vector<net::Endpoint>>> SimRuntime::resolve(std::string host, std::uint16_t port,
                                                                  Instant deadline, net::NamedBy /*by*/) {
    if (const auto literal = net::Endpoint::parse(host, port)) co_return std::vector<net::Endpoint>{*literal};
    const auto subject = [&host] { return fmt::format("host \"{}\"", host); };
    if (resolving_ >= resolve_queue_max_)
        co_return Error{Errc::limit_reached,
                        subject(),
                        fmt::format("{} name lookups are already pending", resolving_),
                        {}};
    struct Waiting {
        std::size_t& count;
        explicit Waiting(std::size_t& c) : count(c) { ++count; }
        ~Waiting() { --count; }
    };
    const Waiting waiting(resolving_);
    const Instant answer = process_.now() + fabric_.options().resolve_delay;
    auto slept = co_await sleep_until(std::min(answer, deadline));
    if (!slept) co_return Error{Errc::cancelled, "resolve", {}, {}};
    if (deadline < answer) co_return Error{Errc::timed_out, subject(), {}, {}};
    const auto* found = fabric_.find_name(host);
    if (!found) co_return Error{Errc::not_found, subject(), "add it with Network::set_name", {}};
    std::vector<net::Endpoint> addresses = *found;
    for (net::Endpoint& address : addresses) address.port = port;
    co_return addresses;
}

/// Both ends' names of a connection to `to`.
result<Socket::Names> SimRuntime::route(const net::Endpoint& to) {
    Socket::Names names;
    names.local_host = process_.host();
    names.remote = to;
    const HostId* host = fabric_.find_host(to, process_.host(), names.remote_host);
    if (!host) return Error{Errc::unreachable, to.to_string(), "no simulated machine has this address", {}};
    names.remote_host = *host;
    names.local = to; // loopback and own addresses answer under the same
    if (names.remote_host != names.local_host) {
        const auto& addresses = fabric_.machine(names.local_host).addresses;
        const auto same = std::find_if(addresses.begin(), addresses.end(),
                                       [&](const net::Endpoint& own) { return own.family == to.family; });
        if (same == addresses.end())
            return Error{Errc::unreachable, to.to_string(), "the name has no address of this family", {}};
        names.local = *same;
    }
    names.local.port = fabric_.ephemeral_port(names.local_host);
    if (names.local.port == 0)
        return Error{Errc::address_not_available, to.to_string(), "no free port is left", {}};
    return names;
}

net::Task<result<std::unique_ptr<net::Connection>>> SimRuntime::connect(net::Endpoint to,
                                                                        net::ConnectOptions options) {
    const auto cancellation = co_await asio::this_coro::cancellation_state;
    if (cancellation.cancelled() != asio::cancellation_type::none)
        co_return Error{Errc::cancelled, "connect", {}, {}};
    const auto metrics = metrics_;
    const auto leak_counter = process_.leak_counter();
    if (options.deadline <= process_.now()) co_return Error{Errc::timed_out, to.to_string(), {}, {}};
    auto names = route(to);
    if (machine().lacks_descriptors) names = Error{Errc::no_descriptors, to.to_string(), {}, {}};
    if (!names) {
        metrics->counter("net.connect.failed").add();
        // Not at once, so that time passes for a caller that retries in a loop.
        auto slept = co_await sleep_for(fabric_.options().resolve_delay);
        if (!slept) co_return Error{Errc::cancelled, "connect", {}, {}};
        co_return names.error();
    }
    auto socket = std::make_shared<Socket>(process_, *names, fabric_.next_connection());
    auto connected = co_await Socket::connect(socket, options.deadline);
    if (!connected) {
        metrics->counter("net.connect.failed").add();
        co_return connected.error();
    }
    metrics->counter("net.connect.opened").add();
    co_return std::make_unique<SimConnection>(std::move(socket), metrics, leak_counter);
}

result<std::unique_ptr<net::Listener>> SimRuntime::listen(net::Endpoint at, net::ListenOptions options) {
    if (at.family == net::Endpoint::Family::Unix)
        return Error{Errc::not_supported, at.to_string(), "simulated machines have IP addresses only", {}};
    Machine& machine = fabric_.machine(process_.host());
    const net::Endpoint any{.family = at.family, .bytes = {}, .scope = 0, .port = at.port};
    HostId storage{};
    const HostId* owner = fabric_.find_host(at, process_.host(), storage);
    const bool all = at.bytes == any.bytes;
    if (!all && (!owner || *owner != process_.host()))
        return Error{Errc::address_not_available, at.to_string(), "use an address of this machine", {}};
    if (at.port == 0) at.port = fabric_.ephemeral_port(process_.host());
    for (const auto& [taken, listener] : machine.listeners) {
        const bool overlap = taken.family == at.family && taken.port == at.port &&
                             (all || taken.bytes == at.bytes || taken.bytes == any.bytes);
        if (overlap)
            return Error{Errc::address_in_use,
                         at.to_string(),
                         "use another port, or stop the process that listens",
                         {}};
    }
    auto socket =
        std::make_shared<ListenSocket>(process_, at, static_cast<std::size_t>(std::max(options.backlog, 1)));
    std::erase_if(listeners_, [](const auto& listener) { return listener.expired(); });
    listeners_.push_back(socket);
    return std::make_unique<SimListener>(std::move(socket), metrics_, process_.leak_counter());
}

} // namespace

void run_on(SharedCpu& cpu, Runtime& process) { dynamic_cast<SimRuntime&>(process).run_on(cpu); }

void halt(Runtime& process) noexcept { static_cast<SimRuntime&>(process).halt(); }

void kill_connections(Runtime& process) { dynamic_cast<SimRuntime&>(process).kill_connections(); }

void charge_cpu(Runtime& process, Duration work) { dynamic_cast<SimRuntime&>(process).owe(work); }

/// A process on the machine sets the rule, and ends.
void set_drops_connects(Network& network, HostId host, bool drops) {
    dynamic_cast<SimRuntime&>(*network.make_runtime(host)).machine().drops_connects = drops;
}

void set_lacks_descriptors(Network& network, HostId host, bool lacks) {
    dynamic_cast<SimRuntime&>(*network.make_runtime(host)).machine().lacks_descriptors = lacks;
}

bool is_dialable(Runtime& process, const std::string& host) {
    auto& runtime = dynamic_cast<SimRuntime&>(process);
    return !runtime.machine().drops_connects && !runtime.machine().lacks_descriptors &&
           runtime.can_resolve(host);
}

Network::Network(NetworkOptions options) : fabric_(std::make_unique<Fabric>(std::move(options))) {}
Network::~Network() = default;

HostId Network::add_host(std::string name) { return fabric_->add_host(std::move(name), {}); }

HostId Network::add_host(std::string name, std::vector<net::Endpoint> addresses) {
    return fabric_->add_host(std::move(name), std::move(addresses));
}

net::Endpoint Network::address(HostId host, std::uint16_t port) const {
    net::Endpoint address = fabric_->machine(host).addresses.front();
    address.port = port;
    return address;
}

void Network::set_name(std::string name, std::vector<net::Endpoint> addresses) {
    fabric_->set_name(name, std::move(addresses));
}

std::unique_ptr<Runtime> Network::make_runtime(HostId host, net::RuntimeOptions options) {
    return std::make_unique<SimRuntime>(*fabric_, host, std::move(options));
}

Instant Network::now() const noexcept { return fabric_->now(); }

WallTime Network::wall_now() const noexcept { return fabric_->wall_now(); }

Random& Network::random() noexcept { return fabric_->random(); }

LinkModel& Network::links() noexcept { return fabric_->links(); }

bool Network::step() { return fabric_->step(); }

void Network::run() {
    fabric_->run_while([] { return true; }, Instant::max(), false);
}

void Network::run_until(Instant when) {
    fabric_->run_while([] { return true; }, when, true);
}

bool Network::run_until_idle(Instant limit) {
    fabric_->run_while([] { return true; }, limit, limit != Instant::max());
    return fabric_->idle();
}

bool Network::run_until(const std::function<bool()>& done, Instant limit) {
    bool met = done();
    fabric_->run_while([&] { return !met && !(met = done()); }, limit, true);
    return met;
}

void Network::stop() noexcept { fabric_->stop(); }

void Network::at(Instant when, UniqueFunction<void()> action) {
    fabric_->schedule(when, [fabric = fabric_.get(), action = std::move(action)]() mutable {
        fabric->trace(TraceEvent::Kind::Scenario, Segment{});
        action();
    });
}

void Network::set_up(HostId host, bool up) {
    Machine& machine = fabric_->machine(host);
    if (std::exchange(machine.up, up) == up || up) return;
    for (const auto& socket : fabric_->all_sockets()) {
        if (socket->names().local_host == host) socket->vanish();
    }
}

bool Network::up(HostId host) const { return fabric_->machine(host).up; }

void Network::reset_connections(HostId a, HostId b) {
    for (const auto& socket : fabric_->all_sockets()) {
        const auto& names = socket->names();
        const bool between = (names.local_host == a && names.remote_host == b) ||
                             (names.local_host == b && names.remote_host == a);
        if (between) socket->break_connection();
    }
}

void Network::set_proxy(HostId host, Proxy proxy) {
    fabric_->machine(host).has_proxy = true;
    fabric_->machine(host).proxy = proxy;
    for (const auto& socket : fabric_->all_sockets()) {
        const auto& names = socket->names();
        const bool is_through = (names.local_host == host) != (names.remote_host == host);
        if (is_through) socket->lose_proxy();
    }
}

Proxy Network::proxy(HostId host) const { return fabric_->machine(host).proxy; }

void Network::retry_lost() {
    for (const auto& socket : fabric_->all_sockets()) socket->retry();
}

std::size_t Network::connections() const noexcept {
    std::size_t open = 0;
    for (const auto& socket : fabric_->all_sockets()) open += socket->open() ? 1 : 0;
    return open;
}

std::size_t Network::events() const noexcept { return fabric_->events(); }

std::uint64_t Network::trace_hash() const noexcept { return fabric_->trace_hash(); }

std::uint64_t Network::trace_count() const noexcept { return fabric_->trace_count(); }

void Network::on_trace(SyncFunction<void(const TraceEvent&)> observer) {
    fabric_->set_observer(std::move(observer));
}

void Network::on_turn(SyncFunction<void(Runtime&)> observer) {
    fabric_->set_turn_observer(std::move(observer));
}

} // namespace muster::sim
