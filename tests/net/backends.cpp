// SPDX-License-Identifier: Apache-2.0
#include "../support/not_run.hpp"
#include "../support/piped_runtime.hpp"
#include "suite.hpp"

#include "uring/make_runtime.hpp"
#include <boost/asio/io_context.hpp>
#include <muster/net/asio_runtime.hpp>
#include <muster/sim/runtime.hpp>

namespace muster::net::test {

namespace {

class OwnLoop final : public Stage {
public:
    explicit OwnLoop(std::unique_ptr<Runtime> runtime) : runtime_(std::move(runtime)) {}
    Runtime& runtime() override { return *runtime_; }
    void run() override { runtime_->run(); }
    void stop() override { runtime_->stop(); }
    void destroy() override { runtime_.reset(); }

private:
    std::unique_ptr<Runtime> runtime_;
};

class UsersContext final : public Stage {
public:
    explicit UsersContext(RuntimeOptions options)
        : runtime_(make_asio_runtime(context_, std::move(options)).value()) {}
    Runtime& runtime() override { return *runtime_; }
    void run() override {
        context_.restart();
        context_.run();
    }
    void stop() override { context_.stop(); }
    void destroy() override { runtime_.reset(); }

private:
    boost::asio::io_context context_;
    std::unique_ptr<Runtime> runtime_;
};

/// One process on one machine.
class SimulatedStage final : public Stage {
public:
    explicit SimulatedStage(RuntimeOptions options)
        : runtime_(network_.make_runtime(network_.add_host("machine"), std::move(options))) {}
    Runtime& runtime() override { return *runtime_; }
    void run() override { runtime_->run(); }
    void stop() override { runtime_->stop(); }
    bool real() const override { return false; }
    void destroy() override { runtime_.reset(); }

private:
    sim::Network network_;
    std::unique_ptr<sim::Runtime> runtime_;
};

std::unique_ptr<Stage> make_sim(RuntimeOptions options) {
    return std::make_unique<SimulatedStage>(std::move(options));
}

std::unique_ptr<Stage> make_epoll(RuntimeOptions options) {
    return std::make_unique<OwnLoop>(make_asio_runtime(std::move(options)).value());
}

std::unique_ptr<Stage> make_hosted(RuntimeOptions options) {
    return std::make_unique<UsersContext>(std::move(options));
}

std::unique_ptr<Stage> make_uring(RuntimeOptions common) {
    uring::Options options;
    static_cast<RuntimeOptions&>(options) = std::move(common);
    return std::make_unique<OwnLoop>(uring::make_runtime(std::move(options)).value());
}

/// io_uring with only the features of Linux 5.19, and an idle loop that always spins.
std::unique_ptr<Stage> make_uring_basic(RuntimeOptions common) {
    uring::Options options;
    static_cast<RuntimeOptions&>(options) = std::move(common);
    options.task_run_max = uring::TaskRun::Interrupting;
    options.multishot_receive = false;
    options.incremental_buffers = false;
    options.idle = {.spin_max = 20us, .spin_always = true};
    return std::make_unique<OwnLoop>(uring::make_runtime(std::move(options)).value());
}

std::vector<Backend> usable_backends() {
    std::vector<Backend> usable{{"Epoll", &make_epoll}, {"IoContext", &make_hosted}, {"Sim", &make_sim}};
    if (const auto found = uring::probe()) {
        usable.push_back({"Uring", &make_uring});
        usable.push_back({"UringBasic", &make_uring_basic});
    } else {
        muster::test::NotRun::uring().report_for("every suite over Uring", found.error().message());
    }
    return usable;
}

} // namespace

const std::vector<Backend>& backends() {
    static const std::vector<Backend> all = usable_backends();
    return all;
}

Backend pipe_backend() {
    const auto make = [](RuntimeOptions options) -> std::unique_ptr<Stage> {
        return std::make_unique<OwnLoop>(
            std::make_unique<muster::test::PipedRuntime>(make_asio_runtime(std::move(options)).value()));
    };
    return {"Pipes", make};
}

} // namespace muster::net::test
