// SPDX-License-Identifier: Apache-2.0
/// The note of the electors in real folders (protocol.md §5.15).
#include "node/note/note_file.hpp"

#include "../support/not_run.hpp"
#include "net/haltable.hpp"
#include "node/note/folder_queue.hpp"
#include "node/note/note_folder.hpp"
#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <gmock/gmock.h>
#include <muster/runtime.hpp>
#include <poll.h>
#include <sys/fsuid.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

namespace muster {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ReadNote = result<std::optional<ElectorNote>>;

ElectorNote note_of(std::uint64_t version) { return {{1, 2}, version, {{Uid{1}, Uid{2}}}, {Uid{1}}}; }

template <class T>
std::string failure_of(const result<T>& outcome) {
    return outcome ? "no failure" : outcome.error().message();
}

class InAFolder : public ::testing::Test {
protected:
    static fs::path make_root() {
        std::string path = fs::temp_directory_path() / "muster-note-XXXXXX";
        return ::mkdtemp(path.data());
    }
    void TearDown() override { fs::remove_all(root); }
    ReadNote stored() const { return NoteFolder{folder}.read(); }
    void store(std::uint64_t version) const { NoteFolder{folder}.write(note_of(version)).value(); }

    const fs::path root = make_root();
    const fs::path folder = root / "lib" / "muster";
    const fs::path note = folder / "electors.note";
};
using NoteOnDisk = InAFolder;

TEST_F(NoteOnDisk, IsTheOnlyFileThatANodeLeavesAndOnlyAWriteCreatesItsFolder) {
    EXPECT_EQ(stored().value(), std::nullopt);
    EXPECT_TRUE(NoteFolder{folder}.erase());
    EXPECT_TRUE(fs::is_empty(root));

    store(1);
    std::ofstream{folder / "electors.note.new"} << "left by a crash";
    store(2);
    EXPECT_EQ(stored().value(), note_of(2));
    EXPECT_TRUE(NoteFolder{folder}.erase());
    EXPECT_EQ(stored().value(), std::nullopt);
    EXPECT_TRUE(fs::is_empty(folder));
}

TEST_F(NoteOnDisk, IsVoidInACopyOfItsFolderButNotAfterARename) {
    store(1);
    fs::copy(folder, root / "copy");
    fs::copy(folder, root / "links", fs::copy_options::recursive | fs::copy_options::create_hard_links);
    fs::rename(folder, root / "renamed");
    EXPECT_THAT(failure_of(NoteFolder{root / "copy"}.read()), HasSubstr("copied or restored"));
    EXPECT_THAT(failure_of(NoteFolder{root / "links"}.read()), HasSubstr("copied or restored"));
    EXPECT_EQ(NoteFolder{root / "renamed"}.read().value(), note_of(1));
}

TEST_F(NoteOnDisk, IsVoidWhenABackupOfItIsRestoredIntoItsOwnFolder) {
    store(1);
    fs::copy(note, root / "backup");
    store(2);
    fs::copy(root / "backup", note, fs::copy_options::overwrite_existing);
    EXPECT_THAT(failure_of(stored()), HasSubstr("copied or restored"));
}

TEST_F(NoteOnDisk, ThatIsDamagedGivesItsPathAndTheCauseAndCanBeErased) {
    const std::vector<std::pair<const char*, std::function<void()>>> damages{
        {"only 0 bytes", [&] { fs::resize_file(note, 0); }},
        {"checksum", [&] { fs::resize_file(note, fs::file_size(note) - 1); }},
        {"are allowed", [&] { fs::resize_file(note, 100'000'000); }},
        {"MSEN", [&] { std::ofstream{note} << "the file of another program"; }},
        {"not a regular file", [&] { fs::remove(note), ::mkfifo(note.c_str(), 0600); }},
        {"is a directory", [&] { fs::remove(note), fs::create_directory(note); }}};
    for (const auto& [cause, damage] : damages) {
        store(1);
        damage();
        EXPECT_THAT(failure_of(stored()), ::testing::AllOf(HasSubstr(note.string()), HasSubstr(cause)));
        EXPECT_TRUE(NoteFolder{folder}.erase()) << cause;
        EXPECT_TRUE(!fs::exists(note) || fs::is_directory(note)) << cause;
    }
}

TEST_F(NoteOnDisk, IsWrittenAgainAfterItsFolderWasDeleted) {
    NoteFolder node{folder};
    ASSERT_TRUE(node.write(note_of(1)));
    fs::remove_all(folder);
    ASSERT_TRUE(node.write(note_of(2)));
    node.unlock();
    EXPECT_EQ(stored().value(), note_of(2));
}

TEST_F(NoteOnDisk, StaysWholeWhenAWriteFindsNoRoomAndCanBeErased) {
    store(1);
    rlimit limit{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &limit), 0);
    const rlimit little{10, limit.rlim_max};
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    ::setrlimit(RLIMIT_FSIZE, &little);
    const auto written = NoteFolder{folder}.write(note_of(2));
    const auto left = stored();
    const auto erased = NoteFolder{folder}.erase();
    ::setrlimit(RLIMIT_FSIZE, &limit);
    std::signal(SIGXFSZ, handler);

    EXPECT_THAT(failure_of(written), HasSubstr("writing the note " + note.string()));
    EXPECT_EQ(left.value(), note_of(1));
    EXPECT_TRUE(erased);
    EXPECT_TRUE(fs::is_empty(folder));
}

TEST_F(NoteOnDisk, InAReadOnlyFolderIsReadButNeitherWrittenNorErased) {
    store(1);
    fs::create_directory(root / "empty");
    for (const fs::path& path : {root, root / "lib", root / "empty", folder, note})
        ::chmod(path.c_str(), 0555);
    const int own_user = ::setfsuid(65534); // the mode does not bind root
    const bool is_bound = ::setfsuid(65534) != 0;
    const auto read = stored();
    const auto written = NoteFolder{folder}.write(note_of(2));
    const auto erased = NoteFolder{folder}.erase();
    const auto erased_nothing = NoteFolder{root / "empty"}.erase();
    ::setfsuid(own_user);
    for (const fs::path& path : {root, root / "lib", folder}) ::chmod(path.c_str(), 0755);
    if (!is_bound) return test::NotRun::another_user().report("root cannot act as nobody");

    EXPECT_EQ(read.value(), note_of(1));
    EXPECT_THAT(failure_of(written), HasSubstr("Permission denied"));
    EXPECT_THAT(failure_of(erased), HasSubstr("erasing the note " + note.string()));
    EXPECT_TRUE(erased_nothing);
}

class NoteOfANode : public InAFolder {
protected:
    std::unique_ptr<NoteFile> open(net::Runtime& on) const {
        DaemonConfig config;
        config.state_directory = folder;
        return open_note_file(on, config);
    }
    std::unique_ptr<NoteFile> open() const { return open(*runtime); }

    template <class T>
    static auto into(std::optional<T>& outcome) {
        return [&outcome](T value) { outcome = std::move(value); };
    }
    void run_for(Duration time) const { runtime->run_until(runtime->monotonic_now() + time); }
    template <class T>
    T await(std::optional<T>& outcome) const {
        const Instant limit = runtime->monotonic_now() + 60s;
        while (!outcome && runtime->monotonic_now() < limit) run_for(1ms);
        return outcome.value();
    }
    ReadNote read(NoteFile& file) const {
        std::optional<ReadNote> outcome;
        file.read(into(outcome));
        return await(outcome);
    }
    result<void> write(NoteFile& file, std::uint64_t version) const {
        std::optional<result<void>> outcome;
        file.write(note_of(version), into(outcome));
        return await(outcome);
    }
    result<void> erase(NoteFile& file) const {
        std::optional<result<void>> outcome;
        file.erase(into(outcome));
        return await(outcome);
    }

    std::unique_ptr<net::Runtime> runtime = make_runtime().value();
};

TEST_F(NoteOfANode, IsInTheFirstFolderOfTheEnvironmentUnlessTheSettingSaysOtherwise) {
    DaemonConfig config;
    ::setenv("STATE_DIRECTORY", (folder.string() + ":" + (root / "second").string()).c_str(), 1);
    const auto by_default = open_note_file(*runtime, config);
    config.state_directory = "";
    EXPECT_EQ(open_note_file(*runtime, config), nullptr);
    ::unsetenv("STATE_DIRECTORY");
    EXPECT_EQ(open_note_file(*runtime, DaemonConfig{}), nullptr);

    ASSERT_NE(by_default, nullptr);
    EXPECT_TRUE(write(*by_default, 1));
    EXPECT_TRUE(fs::exists(note));
}

TEST_F(NoteOfANode, IsLeftAloneByASecondNodeUntilTheFirstHasEnded) {
    auto first = open();
    const auto second = open();
    ASSERT_TRUE(write(*first, 1));
    EXPECT_THAT(failure_of(read(*second)), HasSubstr("another node uses it"));
    EXPECT_THAT(failure_of(write(*second, 2)), HasSubstr("another node uses it"));
    EXPECT_TRUE(erase(*second)) << "it has no note, and so may bootstrap";
    EXPECT_EQ(read(*first).value(), note_of(1));

    first.reset();
    EXPECT_TRUE(write(*second, 2));
    EXPECT_THAT(failure_of(stored()), HasSubstr("another node uses it")) << "the lock has been passed on";
}

TEST_F(NoteOfANode, IsLeftAloneByASecondProcessWhoseReadWaitsForTheEndOfTheFirst) {
    std::array<int, 2> ready{};
    ASSERT_EQ(::pipe(ready.data()), 0);
    const pid_t first = ::fork();
    ASSERT_GE(first, 0);
    if (first == 0) {
        NoteFolder held{folder};
        if (held.write(note_of(1)) && ::write(ready[1], "!", 1) == 1) ::poll(nullptr, 0, 60'000);
        ::_exit(1);
    }
    ::close(ready[1]);
    char sign = 0;
    EXPECT_EQ(::read(ready[0], &sign, 1), 1);
    ::close(ready[0]);

    const auto second = open();
    EXPECT_THAT(failure_of(write(*second, 2)), HasSubstr("another node uses it"));
    std::optional<ReadNote> outcome;
    second->read(into(outcome));
    run_for(50ms);
    EXPECT_FALSE(outcome);
    ::kill(first, SIGKILL);
    ::waitpid(first, nullptr, 0);
    EXPECT_EQ(await(outcome).value(), note_of(1));
}

TEST_F(NoteOfANode, PassesFromAHaltedNodeThatStillExistsToItsSuccessor) {
    const auto halted = open();
    ASSERT_TRUE(write(*halted, 1));
    dynamic_cast<net::Haltable&>(*runtime).halt();
    const auto former_runtime = std::exchange(runtime, make_runtime().value());
    EXPECT_EQ(read(*open()).value(), note_of(1));
}

TEST_F(NoteOfANode, OnAHungDiskHoldsUpNoLoopOrDestructorAndASuccessorQueuesBehindTheWrite) {
    std::promise<void> hangs;
    std::promise<void> recovers;
    const auto predecessor = std::make_shared<FolderUser>(context_gate(*runtime));
    const auto hung_write = [&hangs, recovery = recovers.get_future().share()](NoteFolder& disk) {
        hangs.set_value();
        recovery.wait();
        return disk.write(note_of(1));
    };
    FolderQueue::run(FolderQueue::of(folder), predecessor, hung_write, [](const result<void>&) {});
    hangs.get_future().wait();
    predecessor->has_left = true;

    std::optional<result<void>> abandoned;
    auto short_lived = open();
    short_lived->write(note_of(2), into(abandoned));
    run_for(10ms);
    short_lived.reset();
    const auto successor = open();
    std::optional<ReadNote> outcome;
    successor->read(into(outcome));
    run_for(10ms);
    EXPECT_FALSE(outcome);

    recovers.set_value();
    EXPECT_EQ(await(outcome).value(), note_of(1));
    EXPECT_FALSE(abandoned);
}

} // namespace
} // namespace muster
