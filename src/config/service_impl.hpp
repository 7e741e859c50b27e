// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The state of a Service. Runtime's thread, unless a member says otherwise.
#include "base/fork.hpp"
#include "credential_reloader.hpp"
#include "log_output.hpp"
#include "signal_thread.hpp"
#include <muster/config/service.hpp>
#include <optional>

namespace muster::config {

struct Service::Impl {
    Impl(Config loaded, ServiceOptions given)
        : config(std::move(loaded)), options(std::move(given)), sources(config.sources) {}
    ~Impl();
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    result<void> start();
    result<void> start_runtime();
    result<void> start_management();
    void on_started(const result<void>& started) const;
    void stop_gracefully();
    /// Writes to stderr, in order with the log and without waiting for a reader. Any thread.
    void say(const std::string& message) const;

    void reload(); ///< signal thread; blocks
    void take_over(const Loaded& loaded);
    /// False if the setting needs a restart.
    bool take_over_setting(const EffectiveSetting& setting, const Config& now);

    const ForkStamp fork_stamp{};
    Config config;
    const ServiceOptions options;
    const std::shared_ptr<const Sources> sources; ///< null if the Config was not loaded
    std::shared_ptr<LogOutput> log_output;        ///< null if the program has its own sink
    std::unique_ptr<net::Runtime> runtime;
    std::optional<ClusterRemoteAdapter> node;
    std::optional<management::ManagementServer> server;
    std::optional<CredentialReloader> credentials; ///< signal thread
    SignalThread signals;
    ExitCode exit_code = ExitCode::Stopped;
    bool stopping = false;
};

} // namespace muster::config
