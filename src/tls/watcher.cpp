// SPDX-License-Identifier: Apache-2.0
#include <muster/tls/watcher.hpp>

#include "base/fork.hpp"
#include "base/own_thread.hpp"
#include "base/setting_limits.hpp"
#include "credentials_impl.hpp"
#include "net/runtime_gate.hpp"
#include "watched_files.hpp"
#include <algorithm>
#include <condition_variable>
#include <list>
#include <muster/net/runtime.hpp>
#include <muster/tls/renewal.hpp>
#include <mutex>
#include <utility>

namespace muster::tls {

class CredentialWatcher::Impl {
public:
    Impl(net::Runtime& runtime, std::chrono::milliseconds interval)
        : runtime_(runtime), alive_(lifetime_gate(runtime)),
          interval_(std::min<std::chrono::milliseconds>(interval, setting_duration_max)) {}
    ~Impl() {
        {
            const std::scoped_lock lock{mutex_};
            stops_ = true;
        }
        wake_.notify_one();
        if (thread_.joinable()) thread_.join();
    }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    net::Runtime& runtime() const noexcept { return runtime_; }
    bool is_orphaned() const noexcept { return alive_->is_orphaned(); }

    void add(std::string name, WatchedFiles::Paths paths, Reload reload, bool replaces) {
        const bool has_files = !paths().empty();
        const std::scoped_lock lock{mutex_};
        if (replaces) sets_.remove_if([&name](const WatchedFiles& set) { return set.name() == name; });
        if (!has_files) return;
        if (interval_.count() > 0 && !thread_.joinable())
            thread_ = own_thread("muster-reload", [this] { run(); });
        alive_->pass([&](net::Runtime&) {
            sets_.emplace_back(std::move(name), std::move(paths), std::move(reload), runtime_.log(),
                               runtime_.metrics());
        });
    }

    result<void> reload() {
        if (is_orphaned()) return orphaned_by_fork("the credential watcher");
        const std::scoped_lock lock{mutex_};
        result<void> first;
        const bool is_alive = alive_->pass([&](net::Runtime&) {
            for (WatchedFiles& set : sets_)
                if (auto ok = set.reload(); first) first = std::move(ok);
        });
        if (!is_alive) return Error{Errc::closed, "credential watcher", "its Runtime was destroyed"};
        return first;
    }

private:
    void run() {
        std::unique_lock lock{mutex_};
        while (!wake_.wait_for(lock, interval_, [this] { return stops_; })) {
            try {
                alive_->pass([this](net::Runtime&) {
                    for (WatchedFiles& set : sets_) set.poll();
                });
            } catch (const std::bad_alloc&) {
                continue; // the next poll tries again
            }
        }
    }

    net::Runtime& runtime_;
    const std::shared_ptr<RuntimeGate> alive_;
    const std::chrono::milliseconds interval_;
    std::mutex mutex_;
    std::condition_variable wake_;
    std::list<WatchedFiles> sets_;
    bool stops_ = false;
    std::thread thread_;
};

CredentialWatcher::CredentialWatcher(net::Runtime& runtime, std::chrono::milliseconds interval)
    : impl_(std::make_unique<Impl>(runtime, interval)) {}

CredentialWatcher::~CredentialWatcher() {
    if (impl_->is_orphaned()) keep_for_ever(std::move(impl_));
}

void CredentialWatcher::watch(std::shared_ptr<const Credentials> in_use) {
    if (!in_use) return;
    const Credentials::Kind kind = in_use->kind();
    const char* const name = kind == Credentials::Kind::Certificates ? "certificates"
                             : kind == Credentials::Kind::Secrets    ? "secrets"
                                                                     : "HTTPS certificate";
    auto paths = [in_use] { return latest(in_use)->impl().paths(); };
    auto reload = [in_use, &runtime = impl_->runtime()] { return tls::reload(in_use, runtime.wall_now()); };
    impl_->add(name, std::move(paths), std::move(reload), false);
}

void CredentialWatcher::watch(std::string name, std::vector<std::string> files, Reload reload) {
    auto paths = [files = std::move(files)] { return files; };
    impl_->add(std::move(name), std::move(paths), std::move(reload), true);
}

result<void> CredentialWatcher::reload() { return impl_->reload(); }

} // namespace muster::tls
