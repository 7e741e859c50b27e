// SPDX-License-Identifier: Apache-2.0
#include "config/log_output.hpp"

#include <boost/json/parse.hpp>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <unistd.h>

namespace muster::config {
namespace {

using namespace std::chrono_literals;

class LogFile : public testing::Test {
public:
    LogFile()
        : path_(std::filesystem::temp_directory_path() / ("muster-log-" + std::to_string(::getpid()))) {}
    ~LogFile() override { // NOLINT(bugprone-exception-escape)
        std::error_code ignored;
        std::filesystem::remove(path_, ignored);
        std::filesystem::remove(old(), ignored);
    }

protected:
    std::filesystem::path old() const { return path_.string() + ".1"; }
    static std::string text_of(const std::filesystem::path& path) {
        std::ifstream stream(path);
        return {std::istreambuf_iterator<char>(stream), {}};
    }
    std::shared_ptr<LogOutput> open(std::string format) const {
        return make_log_output({path_.string(), std::move(format)}).value();
    }
    static LogRecord record(std::string value) {
        return {.when = {0},
                .level = LogLevel::Warning,
                .code = "test.code",
                .fields = {{"what", std::move(value)}}};
    }
    const std::filesystem::path path_;
};

TEST_F(LogFile, HasJsonLinesThatNameTheNode) {
    const auto output = open("json");
    output->set_node({Address::remote("akka.tcp", "sys", "h", 1), Uid{-7}});
    output->write(record("a\n\xff\""));
    ASSERT_TRUE(output->flush(5s));
    const auto line = boost::json::parse(text_of(path_));
    EXPECT_EQ(line.at("code").as_string(), "test.code");
    EXPECT_EQ(line.at("node").as_string(), "h:1");
    EXPECT_EQ(line.at("uid").as_string(), "-7");
    EXPECT_EQ(line.at("cluster").as_string(), "sys");
    EXPECT_EQ(line.at("fields").at("what").as_string(), "a\n\xef\xbf\xbd\"");
}

TEST_F(LogFile, HasTextLinesThatNameTheNodeAsWell) {
    const auto output = open("text");
    output->set_node({Address::remote("akka.tcp", "sys", "h", 1), Uid{-7}});
    output->write(record("a"));
    ASSERT_TRUE(output->flush(5s));
    EXPECT_NE(text_of(path_).find("test.code what=a node=akka.tcp://sys@h:1#-7"), std::string::npos)
        << text_of(path_);
}

TEST_F(LogFile, HasTheEarlierNameOfIncarnationOnlyInJson) {
    LogRecord about_peer = record("");
    about_peer.fields = {{"incarnation", "p#1"}, {"node", "p#1"}};
    for (const char* format : {"json", "text"}) {
        const auto output = open(format);
        output->set_node({Address::remote("akka.tcp", "sys", "h", 1), Uid{-7}});
        output->write(about_peer);
        ASSERT_TRUE(output->flush(5s));
    }
    const std::string lines = text_of(path_);
    EXPECT_NE(lines.find(R"("fields":{"incarnation":"p#1","node":"p#1"})"), std::string::npos) << lines;
    EXPECT_TRUE(lines.ends_with("test.code incarnation=p#1 node=akka.tcp://sys@h:1#-7\n")) << lines;
}

TEST_F(LogFile, GoesOnUnderItsNameAfterARotation) {
    const auto output = open("text");
    output->write(record("before"));
    ASSERT_TRUE(output->flush(5s));
    std::filesystem::rename(path_, old());
    ASSERT_TRUE(output->reopen());
    output->write(record("after"));
    ASSERT_TRUE(output->flush(5s));
    EXPECT_NE(text_of(old()).find("what=before"), std::string::npos);
    EXPECT_EQ(text_of(old()).find("what=after"), std::string::npos);
    EXPECT_NE(text_of(path_).find("what=after"), std::string::npos);
}

TEST_F(LogFile, ThatCannotBeOpenedIsAnError) {
    EXPECT_FALSE(make_log_output({"/no/such/directory/log", "text"}));
}

} // namespace
} // namespace muster::config
