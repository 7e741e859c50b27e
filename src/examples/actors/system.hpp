// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The actors of one incarnation of a node, and the sink that feeds them.
#include "actor.hpp"
#include <deque>
#include <map>
#include <muster/node/remote_adapter.hpp>
#include <muster/node/services.hpp>
#include <mutex>

namespace actors {

class Cell;
class System;

/// run_service gives the same sink to every incarnation, so this one passes its calls to the current System.
/// It is used only on the Runtime's thread.
struct Sink final : muster::RemoteMessageSink {
    void deliver_batch(std::span<const muster::ReceivedTell> tells) override;
    void deliver(std::string_view, std::string_view, const muster::Slice&,
                 std::optional<std::string_view>) override {}
    std::shared_ptr<muster::ActorLife> life_of(std::string_view path) override;

    System* system = nullptr;
};

/// Create it before the node runs. Destroy it when both the node and the executor have stopped.
/// Its functions are thread-safe.
class System {
public:
    /// `sink` is that of `node`. The actors run on `executor`, from when the node is Up.
    System(muster::Node& node, Sink& sink, boost::asio::any_io_executor executor);
    ~System();
    System(const System&) = delete;
    System& operator=(const System&) = delete;

    /// Returns the actor's path, which is a new one if `path` is empty.
    /// Errors: invalid_argument (the path is taken or malformed), too_large, closed (the node is leaving).
    muster::result<std::string> spawn(std::unique_ptr<Actor> actor, std::string path = {});

private:
    friend class Cell;
    friend struct Sink;
    /// A watch of an actor that has ended before so many others gets no exit reason.
    static constexpr std::size_t ended_max = 1024;

    muster::Node& node() const { return node_; }
    const boost::asio::any_io_executor& executor() const { return executor_; }
    void count(std::string_view counter) const { services_.count(counter); }
    ActorAddress address_of(std::string_view path) const;

    std::shared_ptr<Cell> find(std::string_view path);
    void deliver(const muster::Delivery& delivery);
    std::shared_ptr<muster::ActorLife> life_of(std::string_view path);
    void remove(const std::string& path);
    void start_actors();
    void stop_actors(muster::UniqueFunction<void()> done);

    muster::Node& node_;
    Sink& sink_;
    const muster::NodeServices services_;
    const boost::asio::any_io_executor executor_;

    std::mutex mutex_;
    std::map<std::string, std::shared_ptr<Cell>, std::less<>> cells_;
    std::deque<std::pair<std::string, std::shared_ptr<muster::ActorLife>>> ended_; ///< the latest first
    std::uint64_t spawned_ = 0;
    bool has_started_ = false;
    bool is_leaving_ = false;
    muster::UniqueFunction<void()> resume_leave_;
};

} // namespace actors
