// SPDX-License-Identifier: Apache-2.0
/// The management port does not show what a program's own settings may hide.
#include <muster/config/service.hpp>

#include <boost/asio/ip/tcp.hpp>
#include <gmock/gmock.h>
#include <sstream>
#include <thread>

namespace muster::config {
namespace {

std::string config_route_of(Service& service) {
    const std::string port = std::to_string(service.management()->local().port);
    std::ostringstream reply;
    std::jthread client{[&] {
        boost::asio::ip::tcp::iostream stream{"127.0.0.1", port};
        stream << "GET /config HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n" << std::flush;
        reply << stream.rdbuf();
        service.stop();
    }};
    service.run();
    client.join();
    return reply.str();
}

TEST(OwnSettings, ShowNoTextOnTheManagementPort) {
    std::string key;
    std::string built_in = "horse-4";
    std::string mode;
    Items urls;
    std::size_t batch = 0;
    Program program;
    program.settings.add("api-key", text(key), "A text.");
    program.settings.add("salt", text(built_in, "HEX"), "A text with a default.");
    program.settings.add("hook", list(urls, "URL"), "A list.");
    program.settings.add("mode", choice(mode, {"fast", "safe"}), "A keyword.");
    program.settings.add("batch", integer(batch), "A number.");
    const Items flags{
        "--api-key=horse-1", "--hook=horse-2", "--hook=horse-3",  "--mode=safe",
        "--batch=77",        "--cluster=shop", "--log-level=off", "--management-listen=127.0.0.1:0"};
    Service service =
        Service::start(std::get<Config>(load(program, flags, {})), {.handles_signals = false}).value();

    const std::string shown = config_route_of(service);
    EXPECT_THAT(shown, testing::Not(testing::HasSubstr("horse")));
    for (const char* const part : {R"("api-key","from":"flag","value":"***")", R"(["***","***"])",
                                   R"("value":"safe")", R"("value":"77")", R"("value":"shop")"})
        EXPECT_THAT(shown, testing::HasSubstr(part));
    EXPECT_EQ(key, "horse-1");
}

} // namespace
} // namespace muster::config
