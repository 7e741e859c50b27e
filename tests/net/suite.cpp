// SPDX-License-Identifier: Apache-2.0
#include "suite.hpp"

#include <filesystem>
#include <fstream>
#include <sstream>
#include <sys/resource.h>
#include <utility>

namespace muster::net::test {

namespace {

Task<void> run_body(Stage& stage, Task<void> body, bool& finished) {
    co_await std::move(body);
    finished = true;
    stage.stop();
}

/// A thread stays in /proc for a moment after it was joined, but it has the flag PF_EXITING by then.
bool has_exited(const std::filesystem::path& task) {
    constexpr unsigned exiting = 0x4;
    constexpr int fields_before_flags = 6; // after the name, which is in parentheses
    std::ifstream file(task / "stat");
    std::string line;
    if (!std::getline(file, line)) return true;
    std::istringstream fields(line.substr(line.rfind(')') + 1));
    std::string skipped;
    for (int i = 0; i < fields_before_flags; ++i) fields >> skipped;
    unsigned flags = 0;
    fields >> flags;
    return (flags & exiting) != 0;
}

} // namespace

std::vector<Backend> real_backends() {
    std::vector<Backend> real;
    for (const Backend& backend : backends()) {
        if (backend.make(RuntimeOptions{})->real()) real.push_back(backend);
    }
    return real;
}

RuntimeSuite::~RuntimeSuite() = default;

void RuntimeSuite::run(Task<void> body) {
    bool finished = false;
    TaskGroup group(runtime());
    group.spawn(run_body(*stage_, std::move(body), finished));
    auto give_up = [this] { stage_->stop(); };
    const TimerId watchdog = runtime().schedule(runtime().monotonic_now() + 60s, std::move(give_up));
    stage_->run();
    EXPECT_TRUE(finished) << "the test did not come to its end";
    if (!finished) return stage_->destroy();
    runtime().cancel(watchdog);
    // The task leaves its group only after its last statement.
    for (int i = 0; i < 1000 && !group.empty(); ++i) {
        runtime().post([this] { stage_->stop(); });
        stage_->run();
    }
}

Task<RuntimeSuite::Pair> RuntimeSuite::connect_pair(Endpoint at, ListenOptions listening,
                                                    ConnectOptions connecting) {
    Pair pair;
    auto listener = runtime().listen(at, std::move(listening));
    if (!listener) {
        ADD_FAILURE() << listener.error().message();
        co_return pair;
    }
    const Endpoint to = (*listener)->local();
    auto client = co_await runtime().connect(to, std::move(connecting));
    auto server = co_await (*listener)->accept();
    if (!client || !server) {
        ADD_FAILURE() << (client ? server.error() : client.error()).message();
        co_return pair;
    }
    pair.client = std::move(*client);
    pair.server = std::move(*server);
    co_return pair;
}

Endpoint RuntimeSuite::vacant() {
    auto listener = runtime().listen(Endpoint::loopback_v4(0), ListenOptions{});
    EXPECT_TRUE(listener.has_value());
    return (*listener)->local();
}

Task<std::string> receive_text(Connection& connection, std::size_t size) {
    std::string text;
    while (text.size() < size) {
        auto slice = co_await connection.receive();
        if (!slice) break;
        text += slice->text();
    }
    co_return text;
}

Task<Errc> receive_end(Connection& connection) {
    for (;;) {
        auto slice = co_await connection.receive();
        if (!slice) co_return slice.error().code;
    }
}

Task<result<void>> send_text(Connection& connection, std::string text) {
    const Slice slice{std::as_bytes(std::span{text})};
    auto outcome = co_await connection.send(std::span{&slice, 1});
    co_return outcome;
}

std::size_t count_threads(const std::string& name) {
    std::size_t count = 0;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/task")) {
        std::ifstream file(entry.path() / "comm");
        std::string comm;
        std::getline(file, comm);
        if ((name.empty() || comm == name) && !has_exited(entry.path())) ++count;
    }
    return count;
}

} // namespace muster::net::test
