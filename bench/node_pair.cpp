// SPDX-License-Identifier: Apache-2.0
// Two node processes with one worker each. Prints one JSON line.
//
//     node_pair mode=tells to=actor count=40000 warmup=10000 backend=epoll spin=0
//
// mode=tells    a thread of the sender floods 1 000 recipients with `count` tells
// mode=asks     the sender's worker asks one recipient `count` times, one ask at a time
//
// to=handler or to=actor: the recipients are handlers with mailboxes on the receiver's worker, or Actors.
// to=coroutine: for asks, those handlers are coroutines that do not suspend.
// Under `valgrind --tool=callgrind --instr-atstart=no`, it counts only what follows `warmup`.
#include <future>

#include "backend.hpp"
#include "callgrind.hpp"
#include "running_node.hpp"
#include "stepped_clock.hpp"
#include "steps.hpp"

namespace {

using namespace muster::bench;
using Number = std::uint64_t;

constexpr std::string_view program = "node_pair";
constexpr std::size_t shards = 100, recipients = 1000;
/// Long, so that the retries of a refused tell add little to the caller's count.
constexpr std::chrono::milliseconds retry_pause{20};

constinit SteppedClock stepped_clock;

/// In shared memory.
struct Meeting {
    /// The receiver waits here until the sender calls release_receiver().
    void wait_for_sender() {
        released.run(1, [this](Number) { is_receiver_waiting = true; });
    }
    void wait_for_receiver() const {
        while (!is_receiver_waiting) usleep(1000);
    }
    void release_receiver() {
        is_receiver_waiting = false;
        released.finish_one();
    }

    std::atomic<std::uint16_t> port;
    std::atomic<bool> is_receiver_waiting;
    Countdown released, handled;
};

struct Setup {
    explicit Setup(const Options& given) : options(given) {
        if (mode != "tells" && mode != "asks") fail(program, "mode: use tells or asks");
        if (!to_actors && !to_coroutines && options.text("to", "handler") != "handler")
            fail(program, "to: use handler or actor, or coroutine with mode=asks");
    }

    const Options& options;
    const BoundedNumber number{program, options};
    const std::string mode = options.text("mode", "");
    const bool to_actors = options.text("to", "handler") == "actor";
    const bool to_coroutines = options.text("to", "handler") == "coroutine" && mode == "asks";
    const Number count = number("count", 1000, 1, 100'000'000),
                 warmup = number("warmup", 1000, 1, 100'000'000);
    Meeting& meeting = shared_by_all<Meeting>(program);
};

struct Transfer {
    static constexpr auto manifest = "transfer";
    std::array<std::uint8_t, 64> bytes{};
    void serialize(auto& archive, unsigned) { archive& bytes; }
};
struct Echo {
    static constexpr auto manifest = "echo";
    using Reply = Number;
    Number value = 0;
    void serialize(auto& archive, unsigned) { archive& value; }
};
struct Serve {
    static constexpr auto manifest = "serve";
    Number asks = 0, partner = 0;
    void serialize(auto& archive, unsigned) { archive& asks& partner; }
};

struct Talker : muster::Actor<Talker, Transfer, Echo, Serve> {
    explicit Talker(const Setup* given) : setup(*given) {}

    void on(const Transfer&) const { setup.meeting.handled.finish_one(); }
    Number on(Echo echo) const { return echo.value; }
    boost::asio::awaitable<void> on(Serve serve) {
        for (Number value = 0; value < serve.asks; ++value) {
            const NumberKey to{serve.partner};
            const Echo echo{value};
            const auto reply = co_await actors().ask(to, echo, patience);
            if (!reply) fail(program, reply.error().message());
        }
        setup.meeting.handled.finish_one();
    }

    const Setup& setup;
};

muster::Actors<Talker> start_talkers(const Setup& setup, muster::Node& node) {
    const muster::ActorOptions options{.name = "talkers",
                                       .count = shards,
                                       .placement = muster::ShardPlacement::Balanced,
                                       .turn_timeout = patience};
    return muster::Actors<Talker>::start(node, options, &setup).value();
}

/// callgrind only numbers the threads, so suite/callgrind.py finds a thread's role by this function's name.
template <class Role>
[[gnu::noinline]] void runs_as() {
    static std::atomic<int> calls;
    ++calls;
}
struct Caller;
struct SenderLoop;
struct SenderWorker;
struct ReceiverLoop;
struct ReceiverWorker;

template <class Role>
void name_thread_of(muster::net::Runtime& loop) {
    const auto named = std::make_shared<std::promise<void>>();
    auto finished = named->get_future();
    loop.post([named] {
        runs_as<Role>();
        named->set_value();
    });
    finished.wait();
}

template <class Loop, class Worker>
void start_counting(RunningNode& running) {
    if (RUNNING_ON_VALGRIND) stepped_clock.start();
    CALLGRIND_START_INSTRUMENTATION;
    name_thread_of<Loop>(*running.runtime);
    name_thread_of<Worker>(*running.node.workers().front());
}

/// callgrind writes the files of all threads when the process exits.
[[noreturn]] void finish() {
    CALLGRIND_STOP_INSTRUMENTATION;
    std::fflush(nullptr);
    _exit(0); // nothing needs a graceful leave
}

boost::asio::awaitable<void> reply_in_coroutine(const muster::Delivery& ask) {
    ask.reply("ok", ask.payload());
    co_return;
}

[[noreturn]] void run_receiver(const Setup& setup) {
    Meeting& meeting = setup.meeting;
    RunningNode running{1, 0, make_runtime(program, setup.options)};
    meeting.port = *running.node.address().port;
    std::optional<muster::Actors<Talker>> talkers;
    if (setup.to_actors) talkers.emplace(start_talkers(setup, running.node));
    muster::Dispatcher::Handler handler = [](const muster::Delivery& ask) { ask.reply("ok", ask.payload()); };
    if (setup.mode == "tells")
        handler = [&meeting](const muster::Delivery&) { meeting.handled.finish_one(); };
    NumberedPath account{account_prefix};
    for (std::size_t i = 0; !setup.to_actors && i < recipients; ++i) {
        const std::string path{account.of(i)};
        auto received = setup.to_coroutines
                            ? running.node.receive(path, &reply_in_coroutine, muster::on_worker(0))
                            : running.node.receive(path, handler, muster::on_worker(0));
        received.value().detach();
    }
    meeting.wait_for_sender();
    start_counting<ReceiverLoop, ReceiverWorker>(running);
    meeting.wait_for_sender();
    finish();
}

class Sender {
public:
    explicit Sender(const Setup& setup)
        : setup_(setup), meeting_(setup.meeting),
          running_(1, meeting_.port, make_runtime(program, setup.options)) {
        if (setup.to_actors) {
            talkers_.emplace(start_talkers(setup, running_.node));
            const muster::ShardGroup& group = talkers_->group();
            while (shards_running(group, shards) != shards / 2) usleep(1000);
            const auto is_here = [&](Number key) { return group.runs(group.shard_of(NumberKey{key})); };
            while (!is_here(client_key_)) ++client_key_;
            for (Number key = 0; remote_keys_.size() < recipients; ++key)
                if (!is_here(key)) remote_keys_.push_back(key);
        }
        NumberedPath account{account_prefix};
        const muster::Address receiver = loopback_node(meeting_.port);
        for (std::size_t i = 0; !setup.to_actors && i < recipients; ++i)
            accounts_.push_back(muster::ActorAddress::of(receiver, account.of(i)).value());
        meeting_.wait_for_receiver();
    }

    [[noreturn]] void run() {
        const auto step = setup_.mode == "tells" ? &Sender::flood : &Sender::ask_in_turn;
        (this->*step)(setup_.warmup);
        meeting_.release_receiver();
        meeting_.wait_for_receiver();
        start_counting<SenderLoop, SenderWorker>(running_);
        runs_as<Caller>();
        (this->*step)(setup_.count);
        CALLGRIND_STOP_INSTRUMENTATION;
        meeting_.release_receiver();
        fmt::print("{{\"n\":{}}}\n", setup_.count);
        finish();
    }

private:
    /// It addresses every recipient once, and then random ones.
    void flood(Number tells) {
        meeting_.handled.run(tells, [this](Number) {
            const Number recipient = told_ < recipients ? told_++ : draw_below(recipients, random_);
            while (!try_tell(recipient)) std::this_thread::sleep_for(retry_pause);
        });
    }

    bool try_tell(Number recipient) {
        if (talkers_)
            return static_cast<bool>(talkers_->tell(NumberKey{remote_keys_[recipient]}, Transfer{}));
        const muster::TellResult told = running_.node.tell(accounts_[recipient], tell_);
        if (told != muster::TellResult::Queued && told != muster::TellResult::Full)
            fail(program, to_string(told));
        return told == muster::TellResult::Queued;
    }

    void ask_in_turn(Number asks) {
        meeting_.handled.run(1, [this, asks](Number) {
            if (!talkers_)
                running_.node.workers().front()->post([this, asks] { ask_handler(asks); });
            else if (!talkers_->tell(NumberKey{client_key_}, Serve{asks, remote_keys_.front()}))
                fail(program, "the asking Actor refused its first message");
        });
    }

    void ask_handler(Number left) {
        if (left == 0) return meeting_.handled.finish_one();
        running_.node.async_ask(accounts_.front(), tell_, patience,
                                [this, left](const muster::result<muster::Answer>& reply) {
                                    if (!reply) fail(program, reply.error().message());
                                    ask_handler(left - 1);
                                });
    }

    const Setup& setup_;
    Meeting& meeting_;
    RunningNode running_;
    std::optional<muster::Actors<Talker>> talkers_;
    std::vector<Number> remote_keys_;
    std::vector<muster::ActorAddress> accounts_;
    const std::array<std::byte, 64> payload_{};
    const muster::Tell tell_{.manifest = "transfer", .payload = payload_};
    Number client_key_ = 0, told_ = 0, random_ = 0;
};

} // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of libc are reserved
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    return stepped_clock.read(clock, time);
}

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const Setup setup{options};
    Processes processes{program};
    const auto start = [&processes](auto body) {
        processes.fork_one([&body] {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            body();
        });
    };
    start([&] { run_receiver(setup); });
    processes.wait_for([&] { return setup.meeting.port != 0; });
    start([&] { Sender{setup}.run(); });
    processes.join();
}
