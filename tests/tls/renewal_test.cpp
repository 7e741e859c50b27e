// SPDX-License-Identifier: Apache-2.0
// Reloading credentials from files, by a call and by the watcher.
#include <muster/tls/renewal.hpp>

#include "pki.hpp"
#include "tls/credentials_impl.hpp"
#include "tls/watched_files.hpp"
#include <future>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/net/asio_runtime.hpp>
#include <muster/tls/watcher.hpp>
#include <thread>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
namespace fs = std::filesystem;

constexpr WallTime first_end{3'000'000'000'000};
constexpr WallTime second_end{3'500'000'000'000};

/// A volume like Kubernetes': each file is a symlink through `..data`, which is swapped in one rename.
class MountedSecret : public testing::Test {
protected:
    MountedSecret() {
        publish("first", {.until = first_end});
        for (const char* name : {"ca.crt", "tls.crt", "tls.key"})
            fs::create_symlink(fs::path{"..data"} / name, folder_.path(name));
        in_use_ = tls::Credentials::load(files_).value();
    }
    void publish(const std::string& name, const CertificateWish& wish) {
        const tls::CertificateFiles issued = authority_.issue(name, wish);
        const fs::path version = folder_.path(".." + name);
        fs::create_directory(version);
        fs::copy(issued.authorities, version / "ca.crt");
        fs::copy(issued.chain, version / "tls.crt");
        fs::copy(issued.key, version / "tls.key");
        fs::create_symlink(version, folder_.path("..next"));
        fs::rename(folder_.path("..next"), folder_.path("..data"));
    }
    std::optional<WallTime> expiry() const { return tls::latest(in_use_)->expires_at(); }
    tls::WatchedFiles watched() {
        return {"certificates", [this] { return in_use_->impl().paths(); },
                [this] { return tls::reload(in_use_, now_); }, runtime_->log(), runtime_->metrics()};
    }
    std::int64_t metric(const std::string& name) {
        return runtime_->metrics().value("node.credentials." + name);
    }

    Folder folder_;
    Authority authority_{folder_};
    const tls::CertificateFiles files_{folder_.path("ca.crt"), folder_.path("tls.crt"),
                                       folder_.path("tls.key")};
    std::shared_ptr<const tls::Credentials> in_use_;
    WallTime now_ = today;
    std::shared_ptr<MemoryLogSink> log_ = std::make_shared<MemoryLogSink>();
    std::unique_ptr<net::Runtime> runtime_ = net::make_asio_runtime({.log_sink = log_}).value();
};

TEST_F(MountedSecret, ReloadSaysWhetherTheContentsChanged) {
    EXPECT_FALSE(tls::reload(in_use_, today).value());
    publish("second", {.until = second_end});
    EXPECT_TRUE(tls::reload(in_use_, today).value());
    EXPECT_EQ(expiry(), second_end);
    EXPECT_EQ(in_use_->expires_at(), first_end) << "a generation never changes";
    EXPECT_TRUE(tls::renew(in_use_, in_use_, today).value());
    EXPECT_EQ(expiry(), first_end);
}

TEST_F(MountedSecret, AnExpiredCertificateInUseDoesNotHoldBackANewCa) {
    const WallTime after_expiry{first_end.ms + 1000};
    EXPECT_FALSE(tls::reload(in_use_, after_expiry).value());
    Folder elsewhere;
    Authority other{elsewhere};
    folder_.write("ca.crt",
                  content_of(files_.authorities) + content_of(other.issue("other", {}).authorities));
    EXPECT_TRUE(tls::reload(in_use_, after_expiry).value());
}

TEST_F(MountedSecret, NoTruncatedFileReplacesTheOldSet) {
    publish("second", {.until = second_end});
    for (const char* name : {"ca.crt", "tls.crt", "tls.key"}) {
        const std::string whole = content_of(folder_.path(name));
        for (std::size_t size = 0; size + 1 < whole.size(); size += 7) {
            folder_.write(name, whole.substr(0, size));
            const auto reloaded = tls::reload(in_use_, today);
            ASSERT_FALSE(reloaded) << name << " with " << size << " bytes";
            ASSERT_THAT(reloaded.error().message(), HasSubstr(name));
        }
        folder_.write(name, whole);
    }
    folder_.write("ca.crt", content_of(files_.authorities) + "-----BEGIN CERT");
    EXPECT_THAT(tls::reload(in_use_, today).error().message(), HasSubstr("truncated"));
    EXPECT_EQ(expiry(), first_end);
}

TEST_F(MountedSecret, AnUnfittingSetIsRefusedWithItsCause) {
    publish("expired", {.until = WallTime{1000}});
    EXPECT_THAT(tls::reload(in_use_, today).error().message(), HasSubstr("clock"));
    folder_.write("tls.key", content_of(folder_.path("first.key")));
    EXPECT_THAT(tls::reload(in_use_, today).error().message(), HasSubstr("key does not match"));
    const auto secret = tls::Credentials::of_secrets("one " + secret_of('1')).value();
    EXPECT_EQ(tls::renew(in_use_, secret, today).error(), Errc::invalid_argument);
    EXPECT_EQ(tls::renew(in_use_, nullptr, today).error(), Errc::invalid_argument);
    EXPECT_EQ(tls::reload(secret, today).error(), Errc::not_supported);
    EXPECT_EQ(expiry(), first_end);
}

TEST_F(MountedSecret, IsReloadedOnceItHasStayedTheSameForOnePoll) {
    tls::WatchedFiles set = watched();
    set.poll();
    publish("second", {.until = second_end});
    set.poll();
    EXPECT_EQ(expiry(), first_end) << "somebody may still be writing";
    set.poll();
    EXPECT_EQ(expiry(), second_end);
    set.poll();
    EXPECT_EQ(metric("reloads.done"), 1);
}

TEST_F(MountedSecret, AChangeBeforeTheWatchBeganIsNotMissed) {
    publish("second", {.until = second_end});
    watched().poll();
    EXPECT_EQ(expiry(), second_end);
}

TEST_F(MountedSecret, AFailureIsLoggedOnceAndRetriedAtEveryPoll) {
    tls::WatchedFiles set = watched();
    publish("early", {.from = WallTime{today.ms + 60'000}, .until = second_end});
    for (int poll = 0; poll < 5; ++poll) set.poll();
    EXPECT_EQ(log_->count("node.credentials.reload_failed"), 1U);
    EXPECT_EQ(metric("stale"), 1);
    EXPECT_FALSE(set.reload());
    EXPECT_EQ(metric("reloads.failed"), 2) << "an explicit reload always reports";
    now_.ms += 60'000;
    set.poll();
    EXPECT_EQ(expiry(), second_end);
    EXPECT_EQ(metric("stale"), 0);
}

TEST_F(MountedSecret, TheWatcherReadsOnItsOwnThread) {
    std::promise<std::thread::id> reader;
    tls::CredentialWatcher watcher{*runtime_, 1ms};
    publish("second", {.until = second_end});
    watcher.watch(in_use_);
    watcher.watch("other", {files_.key}, [&reader] { // polled after the certificates, and only once
        reader.set_value(std::this_thread::get_id());
        return false;
    });
    auto read = reader.get_future();
    ASSERT_EQ(read.wait_for(60s), std::future_status::ready);
    EXPECT_NE(read.get(), std::this_thread::get_id());
    EXPECT_EQ(expiry(), second_end);
}

TEST_F(MountedSecret, OneFailingSetDoesNotHoldBackTheOthers) {
    tls::CredentialWatcher watcher{*runtime_, 0ms};
    watcher.watch("other", {files_.key}, [] { return Error{Errc::io, "other", {}, {}}; });
    watcher.watch(nullptr);
    watcher.watch(in_use_);
    publish("second", {.until = second_end});
    EXPECT_EQ(watcher.reload().error(), Errc::io);
    EXPECT_EQ(expiry(), second_end);
    watcher.watch("other", {"/dev/null"}, [] { return Error{Errc::io, "a device is read twice", {}, {}}; });
    EXPECT_TRUE(watcher.reload());
    EXPECT_EQ(metric("stale"), 0);
}

} // namespace
} // namespace muster::test
