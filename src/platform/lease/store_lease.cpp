// SPDX-License-Identifier: Apache-2.0
#include "store_lease.hpp"

#include "base/fork.hpp"
#include "base/setting_limits.hpp"
#include "node/lease/lease_worker.hpp"
#include "platform/http/tls_client.hpp"
#include "platform/support/text.hpp"
#include "protocol.hpp"
#include <array>
#include <fmt/format.h>
#include <muster/node/file_lease.hpp>
#include <mutex>
#include <utility>

namespace muster::platform {
namespace {

using std::chrono::milliseconds;

result<void> validate_lease_options(const LeaseOptions& options) {
    const auto bad = [](const char* what, const char* advice) {
        return Error{Errc::invalid_argument, fmt::format("the lease's {}", what), advice, {}};
    };
    if (options.name.empty() || options.name.size() > 200) return bad("name", "use 1 to 200 bytes");
    if (options.owner.empty() || printable(options.owner, 1000) != options.owner)
        return bad("owner", "use 1 to 1000 bytes of printable ASCII");
    if (options.time_to_live < std::chrono::seconds{1} || options.time_to_live > setting_duration_max)
        return bad("time to live", "use 1 s to 8760 h");
    if (options.timeout <= milliseconds{0} || options.timeout > setting_duration_max)
        return bad("timeout", "use 1 ms to 8760 h");
    return {};
}

std::string random_writer(net::Runtime& runtime) {
    std::array<std::uint64_t, 2> random{};
    runtime.fill_entropy(std::as_writable_bytes(std::span{random}));
    return fmt::format("{:016x}{:016x}", random[0], random[1]);
}

RetryClock clock_of(BlockingLoop& loop) {
    return {[&loop] { return loop.runtime().monotonic_now(); },
            [&loop](Instant when) { return loop.sleep_until(when); }};
}

class StoreLease final : public Lease {
public:
    StoreLease(LeaseOptions options, std::unique_ptr<BlockingLoop> loop, const MakeStore& make_store)
        : subject_("lease " + printable(options.name)), time_to_live_(options.time_to_live),
          timeout_(options.timeout), loop_(std::move(loop)), store_(make_store(*loop_)),
          protocol_(*store_, std::move(options), random_writer(loop_->runtime()), clock_of(*loop_)) {
        gate_->identity.name = store_->record_name();
        gate_->protocol = &protocol_;
    }
    ~StoreLease() override {
        if (made_.is_orphaned()) return; // the thread, which may have held the mutex, is missing
        loop_->cancel();
        const std::lock_guard lock{gate_->mutex};
        gate_->protocol = nullptr;
    }
    StoreLease(const StoreLease&) = delete;
    StoreLease& operator=(const StoreLease&) = delete;

    void probe(Done done) override { submit(LeaseOperation::Probe, std::move(done)); }
    void check(Done done) override { submit(LeaseOperation::Check, std::move(done)); }
    void acquire(Done done) override { submit(LeaseOperation::Acquire, std::move(done)); }
    void release(Done done) override { submit(LeaseOperation::Release, std::move(done)); }
    void renew(Done done) override { submit(LeaseOperation::Renew, std::move(done)); }
    milliseconds time_to_live() const noexcept override { return time_to_live_; }
    LeaseRecordIdentity record_identity() const override {
        const std::lock_guard lock{gate_->identity_mutex};
        return gate_->identity;
    }

private:
    /// The worker's thread outlives the lease, and uses its members only under this mutex.
    struct Gate {
        std::mutex mutex;
        LeaseProtocol* protocol = nullptr;
        std::mutex identity_mutex; ///< `mutex` is held during I/O, for which the loop must not wait
        LeaseRecordIdentity identity;
    };

    void submit(LeaseOperation operation, Done done) {
        // Time in the queue counts: an acquire must not take the lease after its caller has given up.
        const Instant deadline = loop_->runtime().monotonic_now() + timeout_;
        const auto run = [gate = gate_, operation, deadline] {
            const std::lock_guard lock{gate->mutex};
            if (gate->protocol == nullptr)
                return LeaseAnswer::failed(Error{Errc::cancelled, "the lease", {}, {}});
            LeaseAnswer answer = gate->protocol->run(operation, deadline);
            http::free_thread_state();
            const std::lock_guard identity_lock{gate->identity_mutex};
            gate->identity.id = gate->protocol->record_id();
            return answer;
        };
        worker_.run(subject_, run, std::move(done));
    }

    const ForkStamp made_{};
    std::string subject_;
    milliseconds time_to_live_;
    milliseconds timeout_;
    std::unique_ptr<BlockingLoop> loop_;
    std::unique_ptr<Store> store_;
    LeaseProtocol protocol_;
    std::shared_ptr<Gate> gate_ = std::make_shared<Gate>();
    LeaseWorker worker_{"muster-lease", FileLease::queue_max};
};

} // namespace

result<std::shared_ptr<Lease>> make_store_lease(LeaseOptions options, const MakeStore& make_store) {
    if (const auto valid = validate_lease_options(options); !valid) return valid.error();
    if (!options.monotonic) options.monotonic = FileLease::system_monotonic();
    auto loop = BlockingLoop::create();
    if (!loop) return loop.error();
    return std::shared_ptr<Lease>{
        std::make_shared<StoreLease>(std::move(options), std::move(*loop), make_store)};
}

} // namespace muster::platform
