// SPDX-License-Identifier: Apache-2.0
// A user's program that links libmuster-platform. Prints "N passed, N failed".
#include <future>
#include <iostream>
#include <muster/platform/lease.hpp>
#include <muster/runtime.hpp>

int main() {
    // A listener that never accepts: the request goes out, and its deadline passes.
    const auto runtime = muster::make_runtime(muster::Backend::Epoll).value();
    const auto silent = runtime->listen(muster::net::Endpoint::loopback_v4(0), {}).value();
    muster::platform::EtcdOptions etcd;
    etcd.endpoints = {"http://" + silent->local().to_string()};
    muster::platform::LeaseOptions options;
    options.name = "consumer";
    options.owner = "127.0.0.1:2551";
    options.timeout = std::chrono::milliseconds{100};
    std::promise<muster::LeaseAnswer> promise;
    const auto lease = muster::platform::make_etcd_lease(options, etcd).value();
    lease->check([&promise](const muster::LeaseAnswer& answer) { promise.set_value(answer); });
    const muster::LeaseAnswer answer = promise.get_future().get();
    const bool good = answer.error && *answer.error == muster::Errc::timed_out;
    std::cout << answer.reason() << '\n' << (good ? "1 passed, 0 failed\n" : "0 passed, 1 failed\n");
    return good ? 0 : 1;
}
