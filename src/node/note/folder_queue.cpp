// SPDX-License-Identifier: Apache-2.0
#include "folder_queue.hpp"

#include <filesystem>
#include <map>
#include <mutex>
#include <system_error>

namespace muster {

std::shared_ptr<FolderQueue> FolderQueue::of(const std::string& path) {
    struct Registry {
        std::mutex mutex;
        std::map<std::filesystem::path, std::weak_ptr<FolderQueue>> queues;
    };
    static auto& registry = *new Registry; // a node may start while the process exits

    // Absolute, so that a later chdir() does not move the folder. Resolving links would wait for the disk.
    std::error_code error;
    std::filesystem::path folder = std::filesystem::absolute(path, error);
    if (error) folder = path;

    const std::scoped_lock lock{registry.mutex};
    std::erase_if(registry.queues, [](const auto& entry) { return entry.second.expired(); });
    std::weak_ptr<FolderQueue>& known = registry.queues[folder];
    auto queue = known.lock();
    if (!queue || queue->made_.is_orphaned())
        known = queue = std::make_shared<FolderQueue>(std::move(folder));
    return queue;
}

result<void> FolderQueue::serve(const std::shared_ptr<const FolderUser>& user, const Operation& operation) {
    if (user->has_ended()) return Error{Errc::cancelled, folder_.subject(), {}, {}};
    if (owner_ && owner_ != user && !owner_->has_ended()) return folder_.used_by_another_node();
    owner_ = user;
    return operation(folder_);
}

void FolderQueue::run(const std::shared_ptr<FolderQueue>& queue, std::shared_ptr<const FolderUser> user,
                      Operation operation, Done done) {
    // The operation keeps the queue alive, so that a successor finds it for as long as the disk hangs.
    queue->worker_.run(
        queue->folder_.subject(),
        [queue, user = std::move(user), operation = std::move(operation)]() -> LeaseAnswer {
            auto ok = queue->serve(user, operation);
            return ok ? LeaseAnswer{LeaseOutcome::Held} : LeaseAnswer::failed(std::move(ok).error());
        },
        [done = std::move(done)](LeaseAnswer answer) {
            done(answer.error ? result<void>{*std::move(answer.error)} : result<void>{});
        });
}

void FolderQueue::release(std::shared_ptr<FolderQueue> queue) {
    if (queue->made_.is_orphaned()) return keep_for_ever(std::move(queue));
    FolderQueue& self = *queue;
    self.worker_.run(
        self.folder_.subject(),
        [queue = std::move(queue)]() -> LeaseAnswer {
            if (queue->owner_ && queue->owner_->has_ended()) queue->folder_.unlock();
            return LeaseOutcome::NotHeld;
        },
        [](const LeaseAnswer&) {});
}

} // namespace muster
