// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The thread of a folder, which the nodes of a process that name the folder share. So the operations of a
/// successor queue behind those of its predecessor, and a hung disk costs one thread however often a node
/// rejoins. One node at a time owns the folder; the operations of others fail, as in another process.
#include "base/fork.hpp"
#include "net/runtime_gate.hpp"
#include "node/lease/lease_worker.hpp"
#include "note_folder.hpp"
#include <atomic>
#include <functional>
#include <memory>
#include <muster/error.hpp>
#include <string>
#include <utility>

namespace muster {

/// A node that names a folder. Any thread.
struct FolderUser {
    explicit FolderUser(std::shared_ptr<RuntimeGate> gate) : loop(std::move(gate)) {}
    /// A halted node counts as ended, because run_service() keeps it until its successor has started.
    bool has_ended() const noexcept { return has_left || loop->is_closed(); }

    const std::shared_ptr<RuntimeGate> loop; ///< a context_gate()
    std::atomic<bool> has_left{false};
};

/// Any thread. No call waits for the disk.
class FolderQueue {
public:
    using Operation = std::function<result<void>(NoteFolder&)>;
    using Done = std::function<void(result<void>)>;

    static std::shared_ptr<FolderQueue> of(const std::string& path);
    explicit FolderQueue(std::filesystem::path path) : folder_(std::move(path)) {}

    /// Runs `operation` on the thread, unless `user` has ended by then. `done` runs there too, or at once if
    /// the operation cannot be queued.
    static void run(const std::shared_ptr<FolderQueue>& queue, std::shared_ptr<const FolderUser> user,
                    Operation operation, Done done);
    /// Unlocks the folder after the operations that are queued, if its owner has ended.
    static void release(std::shared_ptr<FolderQueue> queue);

private:
    /// A node queues one operation and one release, so only that many rejoins on a hung disk can fill it.
    static constexpr std::size_t queue_max = 4096;

    result<void> serve(const std::shared_ptr<const FolderUser>& user, const Operation& operation);

    const ForkStamp made_{};
    NoteFolder folder_;                       ///< of the thread
    std::shared_ptr<const FolderUser> owner_; ///< of the thread
    LeaseWorker worker_{"muster-note", queue_max};
};

} // namespace muster
