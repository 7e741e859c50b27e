// SPDX-License-Identifier: Apache-2.0
// Unix sockets in a private folder: nobody else gets there, and what the killed have left goes.
#include "../support/not_run.hpp"
#include "net/socket_directory.hpp"

#include "net/sockaddr.hpp"
#include "suite.hpp"
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <gmock/gmock.h>
#include <sys/stat.h>
#include <unistd.h>

namespace muster::net::test {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

/// A folder that goes with its object.
class Folder {
public:
    Folder() {
        std::string made = (fs::temp_directory_path() / "muster-socket-XXXXXX").string();
        if (::mkdtemp(made.data()) == nullptr) throw std::runtime_error("mkdtemp");
        path = made;
    }
    ~Folder() {
        std::error_code ignored;
        fs::remove_all(path, ignored);
    }
    Folder(const Folder&) = delete;
    Folder& operator=(const Folder&) = delete;
    fs::path make(const std::string& name, mode_t mode) const {
        fs::create_directories(path / name);
        EXPECT_EQ(::chmod((path / name).c_str(), mode), 0);
        return path / name;
    }
    fs::path path;
};

std::set<std::string> files_of(const fs::path& folder) {
    std::set<std::string> names;
    for (const auto& entry : fs::directory_iterator(folder)) names.insert(entry.path().filename());
    return names;
}

void make_old(const fs::path& file) {
    const timespec times[2] = {{1'000'000'000, 0}, {1'000'000'000, 0}};
    ASSERT_EQ(::utimensat(AT_FDCWD, file.c_str(), times, 0), 0);
}

class SocketsInAFolder : public RuntimeSuite {
protected:
    Folder folder_;
};
INSTANTIATE_TEST_SUITE_P(Net, SocketsInAFolder, ::testing::ValuesIn(real_backends()), backend_name);

std::string why_not(const fs::path& path) {
    const auto opened = SocketDirectory::open(path);
    return opened ? "it is good" : opened.error().message();
}

} // namespace

TEST_P(SocketsInAFolder, AreReachedHoweverLongItsPathIs) {
    auto body = [&]() -> Task<void> {
        const fs::path path = folder_.make(std::string(120, 'a') + '/' + std::string(120, 'b'), 0700);
        auto here = SocketDirectory::open(path);
        CO_ASSERT_OK(here);
        auto there = SocketDirectory::open(path); // as another process has it
        CO_ASSERT_OK(there);
        auto listener = runtime().listen(here->socket(), {});
        CO_ASSERT_OK(listener);
        const Endpoint local = (*listener)->local();
        EXPECT_NE(local, Endpoint::unix_socket());
        EXPECT_EQ(files_of(path), std::set{unix_name(local.bytes)});
        ConnectOptions one; // named: CONTRIBUTING.md, Style 7
        auto connected = co_await runtime().connect(there->socket(local.bytes), std::move(one));
        CO_ASSERT_OK(connected);
        auto accepted = co_await (*listener)->accept();
        CO_ASSERT_OK(accepted);
        EXPECT_EQ((*connected)->remote(), local);
        EXPECT_TRUE((*connected)->same_user() && (*accepted)->same_user());
        auto sent = co_await send_text(**connected, "hello");
        CO_ASSERT_OK(sent);
        const std::string heard = co_await receive_text(**accepted, 5);
        EXPECT_EQ(heard, "hello");
        ConnectOptions other;
        auto abstract = co_await runtime().connect(Endpoint::unix_socket(local.bytes), std::move(other));
        EXPECT_FALSE(abstract.has_value()) << "the name is the folder's alone";
        (*listener)->close();
        here->remove(local);
        EXPECT_TRUE(files_of(path).empty());
    };
    run(body());
}

TEST_P(SocketsInAFolder, GoWhenNobodyListensAnyMoreAndNothingElseDoes) {
    auto body = [&]() -> Task<void> {
        auto folder = SocketDirectory::open(folder_.path);
        CO_ASSERT_OK(folder);
        std::vector<std::unique_ptr<Listener>> listeners;
        std::vector<std::string> names;
        for (int i = 0; i < 3; ++i) {
            auto listener = runtime().listen(folder->socket(), {});
            CO_ASSERT_OK(listener);
            names.push_back(unix_name((*listener)->local().bytes));
            listeners.push_back(std::move(*listener));
        }
        listeners[0]->close(); // as a process that is killed, without remove()
        listeners[1]->close();
        make_old(folder_.path / names[0]);
        make_old(folder_.path / names[2]);
        const std::string same_name = unix_name({1});
        std::ofstream{folder_.path / same_name} << "no socket";
        make_old(folder_.path / same_name);
        std::ofstream{folder_.path / "notes"} << "somebody's";
        make_old(folder_.path / "notes");
        EXPECT_EQ(folder->remove_abandoned(), 1U);
        EXPECT_EQ(files_of(folder_.path), (std::set<std::string>{names[1], names[2], same_name, "notes"}))
            << "a young one may be about to listen";
        co_return;
    };
    run(body());
}

TEST(SocketDirectory, HasToBePrivateAndSaysWhatIsWrong) {
    const Folder folder;
    EXPECT_EQ(why_not(folder.make("good", 0700)), "it is good");
    const auto refused = [&](const fs::path& path, const std::string& why) {
        EXPECT_THAT(why_not(path), testing::AllOf(HasSubstr(path.string()), HasSubstr(why)));
    };
    refused(folder.path / "missing", "mkdir -m 0700");
    for (const mode_t mode : {0755U, 0710U, 0701U, 0500U}) refused(folder.make("open", mode), "chmod 0700");
    std::ofstream{folder.path / "file"} << "text";
    refused(folder.path / "file", "it is not a directory");
    fs::create_directory_symlink(folder.path / "good", folder.path / "link");
    refused(folder.path / "link", "symbolic link");
    refused(folder.path / std::string(300, 'x'), "");
    const fs::path his = folder.make("his", 0700);
    if (::geteuid() != 0 || ::chown(his.c_str(), 65'534, 65'534) != 0) {
        muster::test::NotRun::another_user().report("this process cannot give a folder to another user");
        return;
    }
    refused(his, "belongs to user 65534");
}

} // namespace muster::net::test
