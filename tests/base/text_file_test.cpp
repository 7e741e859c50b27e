// SPDX-License-Identifier: Apache-2.0
#include "base/text_file.hpp"

#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <string>
#include <unistd.h>

namespace muster {
namespace {

class TextFile : public testing::TestWithParam<FileKind> {
protected:
    void TearDown() override { std::filesystem::remove(path); }

    result<std::string> read(std::string_view bytes, std::size_t bytes_max = 100) const {
        std::ofstream{path, std::ios::binary} << bytes;
        return read_text_file("list", path, bytes_max, GetParam());
    }

    const std::string path = testing::TempDir() + "muster-text-file-" + std::to_string(::getpid());
};

TEST_P(TextFile, LosesOnlyItsByteOrderMark) {
    EXPECT_EQ(read("\xef\xbb\xbfone\r\ntwo \xc3\xa9\r\n").value(), "one\r\ntwo \xc3\xa9\r\n");
    EXPECT_EQ(read("\xef\xbb\xbf").value(), "");
    EXPECT_EQ(read("").value(), "");
}

TEST_P(TextFile, MayHaveCommentsInLatin1) {
    EXPECT_EQ(read("# caf\xe9\none # \xfc\n").value(), "# caf\xe9\none # \xfc\n");
}

TEST_P(TextFile, InAnotherEncodingIsRefusedWithItsLine) {
    const Error latin1 = read("# one\r\n\r\ncaf\xe9 # two").error();
    EXPECT_EQ(latin1, Errc::malformed);
    EXPECT_EQ(latin1.subject, "list " + path + ", line 3");
    EXPECT_NE(latin1.advice.find("not UTF-8"), std::string::npos);
    EXPECT_EQ(read("\xff\xfe#").error().advice, latin1.advice) << "UTF-16";
}

TEST_P(TextFile, MayReachItsLimitButNotExceedIt) {
    EXPECT_EQ(read("12345", 5).value(), "12345");
    EXPECT_EQ(read("123456", 5).error(), Errc::too_large);
}

TEST_P(TextFile, MustExistAndBeNoDirectory) {
    EXPECT_EQ(read_text_file("list", path, 100, GetParam()).error(), Errc::not_found);
    EXPECT_EQ(read_text_file("list", "/", 100, GetParam()).error(), Errc::invalid_argument);
    EXPECT_EQ(read_text_file("list", "", 100, GetParam()).error(), Errc::invalid_argument);
}

INSTANTIATE_TEST_SUITE_P(Kinds, TextFile, testing::Values(FileKind::Regular, FileKind::Any));

} // namespace
} // namespace muster
