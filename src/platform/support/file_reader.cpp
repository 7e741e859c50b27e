// SPDX-License-Identifier: Apache-2.0
#include "file_reader.hpp"

#include "base/own_thread.hpp"
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <muster/net/task_group.hpp>
#include <mutex>
#include <optional>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

namespace muster::platform {
namespace {

result<std::string> read_descriptor(int descriptor, const std::string& subject, std::size_t bytes_max) {
    struct stat status {};
    if (::fstat(descriptor, &status) != 0) return from_errno(errno, subject);
    if (!S_ISREG(status.st_mode))
        return Error{Errc::invalid_argument, subject, "it is not a regular file", {}};
    std::string content;
    std::array<char, 4096> block{};
    while (content.size() <= bytes_max) {
        const ssize_t count = ::read(descriptor, block.data(), block.size());
        if (count == 0) return content;
        if (count > 0)
            content.append(block.data(), static_cast<std::size_t>(count));
        else if (errno != EINTR)
            return from_errno(errno, subject);
    }
    return Error{Errc::too_large, subject, fmt::format("the limit is {} bytes", bytes_max), {}};
}

} // namespace

result<std::string> read_whole_file(const std::string& what, const std::string& path, std::size_t bytes_max) {
    const std::string subject = what + ' ' + path;
    // Without O_NONBLOCK, opening a FIFO waits for a writer.
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (descriptor < 0) return from_errno(errno, subject);
    auto content = read_descriptor(descriptor, subject, bytes_max);
    ::close(descriptor);
    return content;
}

struct FileReader::Job {
    /// Connects the job to a waiting coroutine. The thread uses the Runtime only while this exists.
    class Waiting {
    public:
        Waiting(std::shared_ptr<Job> job, net::Runtime& runtime, net::Notifier& finished)
            : job_(std::move(job)) {
            const std::lock_guard lock{job_->mutex};
            job_->runtime = &runtime;
            job_->finished = &finished;
        }
        ~Waiting() {
            const std::lock_guard lock{job_->mutex};
            job_->runtime = nullptr;
            job_->finished = nullptr;
        }
        Waiting(const Waiting&) = delete;
        Waiting& operator=(const Waiting&) = delete;

    private:
        std::shared_ptr<Job> job_;
    };

    static void finish(const std::shared_ptr<Job>& job, result<std::string> outcome) {
        const std::lock_guard lock{job->mutex};
        job->content = std::move(outcome);
        if (job->runtime == nullptr) return;
        job->runtime->post([job] {
            if (job->finished != nullptr) job->finished->notify();
        });
    }
    bool is_running() {
        const std::lock_guard lock{mutex};
        return !content;
    }

    std::mutex mutex;
    std::optional<result<std::string>> content; ///< written once, under the mutex
    net::Runtime* runtime = nullptr;            ///< under the mutex
    net::Notifier* finished = nullptr;          ///< Runtime's thread only
};

FileReader::FileReader(net::Runtime& runtime, std::string what, std::string path, std::size_t bytes_max)
    : runtime_(runtime), what_(std::move(what)), path_(std::move(path)), bytes_max_(bytes_max) {}

net::Task<result<std::string>> FileReader::read(Instant deadline) {
    if (!job_ || !job_->is_running()) {
        job_ = std::make_shared<Job>();
        try {
            // The thread may hang in a system call, so nothing can join it.
            own_thread("muster-file", [job = job_, what = what_, path = path_, bytes_max = bytes_max_] {
                Job::finish(job, read_whole_file(what, path, bytes_max));
            }).detach();
        } catch (const std::system_error& error) {
            job_.reset();
            co_return no_thread(error, "muster-file");
        }
    }
    const std::shared_ptr<Job> job = job_;
    net::Notifier finished{runtime_};
    const Job::Waiting waiting{job, runtime_, finished};
    while (job->is_running()) {
        const auto woken = co_await finished.wait_until(deadline);
        if (!woken) co_return Error{woken.error().code, what_ + ' ' + path_, {}, {}};
    }
    co_return *job->content;
}

} // namespace muster::platform
