// SPDX-License-Identifier: Apache-2.0
// Opens what users have stored with each release. It follows the current API, but its stored types and its
// expectations never change: if a check fails, fix the library. It is one unit, so that it compiles quickly.
//
//     reader files URL               checks the saved files below this folder; URL serves the saved leases
//     reader read RELEASE LOCATION   checks a store of that release
//     reader serve RELEASE FLAG..    runs a node on such a store, whose failed messages go on failing
//     reader write LOCATION          fills a store; the last release wrote its saved ones this way
//
// The programs that wrote the older stores are in tests/compat of the commits 2377c620 and 6725581b.
#include "stored/files.hpp"
#include "stored/store_0_10.hpp"
#include "stored/store_0_12.hpp"
#include "stored/store_0_13.hpp"
#include "stored/store_0_14.hpp"
#include "stored/store_0_15.hpp"
#include "stored/store_0_4.hpp"
#include "stored/store_0_5.hpp"
#include "stored/store_0_6.hpp"
#include "stored/store_0_7.hpp"
#include "stored/store_0_8.hpp"
#include <map>
#include <muster/config/service.hpp>
#include <sys/syscall.h>
#include <unistd.h>

/// Replaces the function of the C library, also for muster.
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const auto status = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    if (status == 0 && clock == CLOCK_REALTIME) time->tv_sec += reader::wall_clock_shift;
    return status;
}

namespace reader {
namespace {

void read_store(const std::string& release, const std::string& location) {
    const std::map<std::string, void (*)(const std::string&)> readers{
        {"0.4.0", v0_4::read_store},
        {"0.5.0", v0_5::read_store},
        {"0.6.0", v0_6::read_store},
        {"0.7.0", v0_7::read_store},
        {"0.8.0", [](const std::string& at) { v0_8::read_store(at, v0_8::reading_time_of_0_8); }},
        {"0.9.0", [](const std::string& at) { v0_8::read_store(at, v0_8::reading_time_of_0_9); }},
        {"0.10.0", v0_10::read_store},
        {"0.11.0", v0_10::read_store_of_0_11},
        {"0.12.0", v0_12::read_store},
        {"0.13.0", v0_13::read_store},
        {"0.14.0", v0_14::read_store},
        {"0.15.0", v0_15::read_store}};
    readers.at(release)(location);
}

/// Prints the event "serving" once carol has started.
template <class Statement, class Office, class StartAccounts>
int serve_accounts(config::Config settings, Office& office, const StartAccounts& start_accounts) {
    return config::run_service(std::move(settings), [&](config::Service& service) {
        const auto store = open_entity_store(service.config().entity_store).value();
        const auto accounts = start_accounts(service.node(), store, office);
        accounts.async_ask("carol", Statement{}, 60s, [](const result<ReplyOf<Statement>>& books) {
            if (books) std::cout << R"({"event":"serving"})" << '\n' << std::flush;
        });
        return service.run();
    });
}

int serve(const std::string& release, config::Config settings) {
    const std::map<std::string, std::chrono::seconds> reading_times{
        {"0.6.0", v0_6::writing_time + 15min},   {"0.7.0", v0_7::writing_time + 15min},
        {"0.8.0", v0_8::reading_time_of_0_8},    {"0.9.0", v0_8::reading_time_of_0_9},
        {"0.14.0", v0_14::writing_time + 30min}, {"0.15.0", v0_15::writing_time + 30min}};
    set_wall_clock(reading_times.at(release));
    if (release == "0.6.0") {
        v0_6::Office office{.blocked = {"carol", "dave"}};
        return serve_accounts<v0_6::Statement>(std::move(settings), office,
                                               v0_6::start_accounts<v0_6::Account>);
    }
    if (release == "0.7.0") {
        v0_7::Office office{.blocked = {"carol", "dave"}};
        return serve_accounts<v0_7::Statement>(std::move(settings), office,
                                               v0_7::start_accounts<v0_7::Original>);
    }
    v0_8::Office office{.blocked = "carol"};
    return serve_accounts<v0_8::Statement>(std::move(settings), office, v0_8::start_accounts);
}

int run(int argc, char** argv) {
    const std::string mode = argc > 2 ? argv[1] : "";
    if (mode == "serve") return serve(argv[2], config::load_or_exit(argc - 2, argv + 2, {.name = "reader"}));
    if (mode == "files")
        files::read_all(argv[2]);
    else if (mode == "read" && argc > 3)
        read_store(argv[2], argv[3]);
    else if (mode == "write")
        v0_15::write_store(argv[2]);
    else
        throw std::invalid_argument{"the top of reader.cpp lists the arguments"};
    return 0;
}

} // namespace
} // namespace reader

int main(int argc, char** argv) {
    try {
        return reader::run(argc, argv);
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
