// SPDX-License-Identifier: Apache-2.0
#include "note_file.hpp"

#include "base/ensure.hpp"
#include "folder_queue.hpp"
#include "net/runtime_gate.hpp"
#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/query.hpp>
#include <chrono>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

namespace muster {
namespace {

/// The note on a real disk. What it posts and schedules refers to it only while its FolderUser has not left.
class QueuedNoteFile final : public NoteFile {
public:
    QueuedNoteFile(net::Runtime& runtime, const std::string& folder)
        : runtime_(runtime), user_(std::make_shared<FolderUser>(context_gate(runtime))),
          queue_(FolderQueue::of(folder)) {}
    ~QueuedNoteFile() override {
        user_->has_left = true;
        if (has_queued_) FolderQueue::release(std::move(queue_));
    }
    QueuedNoteFile(const QueuedNoteFile&) = delete;
    QueuedNoteFile& operator=(const QueuedNoteFile&) = delete;

    void read(UniqueFunction<void(result<std::optional<ElectorNote>>)> done) override {
        auto found = std::make_shared<std::optional<ElectorNote>>();
        const auto operation = [found](NoteFolder& folder) -> result<void> {
            auto note = folder.read();
            if (!note) return note.error();
            *found = *std::move(note);
            return {};
        };
        begin(operation, predecessor_patience, [found, done = std::move(done)](result<void> ok) mutable {
            if (!ok) return done(ok.error());
            done(std::move(*found));
        });
    }
    void write(const ElectorNote& note, UniqueFunction<void(result<void>)> done) override {
        begin([note](NoteFolder& folder) { return folder.write(note); }, {}, std::move(done));
    }
    void erase(UniqueFunction<void(result<void>)> done) override {
        auto report = [done = std::move(done)](result<void> ok) mutable {
            done(NoteFolder::is_used_by_another_node(ok) ? result<void>{} : std::move(ok));
        };
        begin([](NoteFolder& folder) { return folder.erase(); }, {}, std::move(report));
    }

private:
    /// A supervisor may start a process while the last one is still exiting.
    static constexpr Duration predecessor_patience = std::chrono::seconds{2};
    static constexpr Duration retry_interval = std::chrono::milliseconds{20};

    /// For `patience`, the operation is repeated while another node has the folder.
    void begin(FolderQueue::Operation operation, Duration patience, UniqueFunction<void(result<void>)> done) {
        MUSTER_ENSURE(!done_, "an operation on the note begins after the last one has ended");
        operation_ = std::move(operation);
        done_ = std::move(done);
        patient_until_ = runtime_.monotonic_now() + patience;
        // The thread starts only once the loop runs. Until then a program may fork (net::Runtime).
        runtime_.post(submission());
    }

    UniqueFunction<void()> submission() {
        return [this, user = user_] {
            if (!user->has_left) submit();
        };
    }

    void submit() {
        has_queued_ = true;
        const auto report = [this, user = user_, gate = lifetime_gate(runtime_)](result<void> ok) {
            gate->pass([&](net::Runtime& runtime) {
                runtime.post([this, user, ok = std::move(ok)]() mutable {
                    if (!user->has_left) finish(std::move(ok));
                });
            });
        };
        FolderQueue::run(queue_, user_, operation_, report);
    }

    void finish(result<void> ok) {
        const Instant now = runtime_.monotonic_now();
        if (NoteFolder::is_used_by_another_node(ok) && now < patient_until_)
            runtime_.schedule(now + retry_interval, submission());
        else
            std::exchange(done_, {})(std::move(ok));
    }

    net::Runtime& runtime_;
    const std::shared_ptr<FolderUser> user_;
    std::shared_ptr<FolderQueue> queue_;
    bool has_queued_ = false;
    FolderQueue::Operation operation_;
    UniqueFunction<void(result<void>)> done_; ///< empty between operations
    Instant patient_until_{};
};

/// Holds the argument of provide_note_file().
class ProvidedNoteFile final : public boost::asio::execution_context::service {
public:
    using key_type = ProvidedNoteFile;
    static inline boost::asio::execution_context::id id;

    explicit ProvidedNoteFile(boost::asio::execution_context& context) : service(context) {}

    static std::unique_ptr<NoteFile>& of(net::Runtime& runtime) {
        auto& context = boost::asio::query(runtime.executor(), boost::asio::execution::context);
        return boost::asio::use_service<ProvidedNoteFile>(context).file_;
    }

private:
    void shutdown() override {}

    std::unique_ptr<NoteFile> file_;
};

/// systemd separates the paths of several StateDirectory= entries with colons.
std::string state_directory_of_environment() {
    const char* const variable = std::getenv("STATE_DIRECTORY");
    const std::string_view paths = variable != nullptr ? variable : "";
    return std::string{paths.substr(0, paths.find(':'))};
}

} // namespace

std::unique_ptr<NoteFile> open_note_file(net::Runtime& runtime, const DaemonConfig& config) {
    const bool is_simulated = runtime.backend() == "sim";
    const std::string folder =
        config.state_directory.value_or(is_simulated ? std::string{} : state_directory_of_environment());
    if (folder.empty()) return nullptr;
    if (is_simulated) return std::move(ProvidedNoteFile::of(runtime));
    return std::make_unique<QueuedNoteFile>(runtime, folder);
}

void provide_note_file(net::Runtime& runtime, std::unique_ptr<NoteFile> file) {
    ProvidedNoteFile::of(runtime) = std::move(file);
}

} // namespace muster
