// SPDX-License-Identifier: Apache-2.0
#include <muster/testing/process.hpp>

#include "base/uninterrupted.hpp"
#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <fcntl.h>
#include <filesystem>
#include <mutex>
#include <netinet/in.h>
#include <set>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>
#include <utility>

namespace muster::testing {
namespace {

using Clock = std::chrono::steady_clock;

/// Between two looks at a process.
constexpr std::chrono::milliseconds look_every{2};

class Descriptor {
public:
    explicit Descriptor(int number) noexcept : number_(number) {}
    Descriptor(const Descriptor&) = delete;
    Descriptor& operator=(const Descriptor&) = delete;
    ~Descriptor() { close(); }
    int get() const noexcept { return number_; }
    int release() noexcept { return std::exchange(number_, -1); }
    void close() noexcept {
        if (number_ >= 0) ::close(release());
    }

private:
    int number_;
};

void reap(pid_t pid) noexcept {
    uninterrupted([pid] { return waitpid(pid, nullptr, 0); });
}

/// In the new process, which may only make system calls: the test may have had other threads.
[[noreturn]] void become(const std::vector<char*>& words, pid_t parent, int input, int output, int failure) {
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() == parent && dup2(input, STDIN_FILENO) >= 0 && dup2(output, STDOUT_FILENO) >= 0)
        execvp(words.front(), words.data());
    const int why = errno;
    static_cast<void>(!::write(failure, &why, sizeof why));
    _exit(127);
}

} // namespace

result<Process> Process::start(const std::vector<std::string>& command) {
    if (command.empty()) return Error{Errc::invalid_argument, "a process", "name the program to run", {}};
    std::vector<char*> words;
    words.reserve(command.size() + 1);
    for (const std::string& word : command) words.push_back(const_cast<char*>(word.c_str()));
    words.push_back(nullptr);

    // A file, so that the program never waits for somebody who reads.
    Descriptor output{memfd_create("output", MFD_CLOEXEC)};
    std::array<int, 2> ends{-1, -1};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) return from_errno(errno, "pipe");
    Descriptor input{ends[0]}, our_input{ends[1]};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) return from_errno(errno, "pipe");
    Descriptor failure{ends[0]}, their_failure{ends[1]};
    if (output.get() < 0) return from_errno(errno, "memfd_create");

    const pid_t parent = getpid();
    const pid_t pid = fork();
    if (pid < 0) return from_errno(errno, "fork");
    if (pid == 0) become(words, parent, input.get(), output.get(), their_failure.get());
    their_failure.close();
    int why = 0;
    const ssize_t got = uninterrupted([&] { return ::read(failure.get(), &why, sizeof why); });
    if (got == sizeof why) { // else it was closed by the program's start
        reap(pid);
        return from_errno(why, "program " + command.front());
    }
    return Process{pid, output.release(), our_input.release()};
}

Process::Process(Process&& other) noexcept
    : pid_(std::exchange(other.pid_, -1)), output_(std::exchange(other.output_, -1)),
      input_(std::exchange(other.input_, -1)), read_(other.read_), status_(other.status_) {}

Process& Process::operator=(Process&& other) noexcept {
    if (this == &other) return *this;
    end();
    pid_ = std::exchange(other.pid_, -1);
    output_ = std::exchange(other.output_, -1);
    input_ = std::exchange(other.input_, -1);
    read_ = other.read_;
    status_ = other.status_;
    return *this;
}

Process::~Process() { end(); }

void Process::end() noexcept {
    if (pid_ < 0) return;
    // 0: it still runs, and is a child of this process. A forked copy of this object must not kill it.
    if (!status_ && waitpid(pid_, nullptr, WNOHANG) == 0) {
        ::kill(pid_, SIGKILL);
        reap(pid_);
    }
    ::close(output_);
    close_input();
    pid_ = -1;
}

void Process::close_input() noexcept {
    if (input_ >= 0) ::close(std::exchange(input_, -1));
}

std::string Process::output() const {
    struct stat about {};
    if (fstat(output_, &about) != 0) return {};
    std::string text(static_cast<std::size_t>(about.st_size), '\0');
    const ssize_t got =
        pread(output_, text.data(), text.size(), 0); // the program writes at the file's position
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
    return text;
}

bool Process::prints(std::string_view text, std::chrono::milliseconds timeout) {
    const auto deadline = Clock::now() + timeout;
    for (;;) {
        const bool has_ended =
            ends(std::chrono::milliseconds{0}).has_value(); // before the look at its last words
        const std::string all = output();
        if (const auto at = all.find(text, read_); at != std::string::npos) {
            read_ = at + text.size();
            return true;
        }
        if (has_ended || Clock::now() >= deadline) return false;
        std::this_thread::sleep_for(look_every);
    }
}

void Process::say(std::string_view line) {
    const std::string whole = std::string{line} + '\n';
    // A program that has closed its input must not end the test.
    sigset_t pipe_signal, before;
    sigemptyset(&pipe_signal);
    sigaddset(&pipe_signal, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe_signal, &before);
    for (std::string_view rest = whole; !rest.empty();) {
        const ssize_t written = uninterrupted([&] { return ::write(input_, rest.data(), rest.size()); });
        if (written < 0) {
            const timespec at_once{};
            if (errno == EPIPE) sigtimedwait(&pipe_signal, nullptr, &at_once);
            break;
        }
        rest.remove_prefix(static_cast<std::size_t>(written));
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Process::signal(int number) {
    if (!ends(std::chrono::milliseconds{0})) ::kill(pid_, number);
}

void Process::kill() {
    signal(SIGKILL);
    ends();
}

std::optional<int> Process::ends(std::chrono::milliseconds timeout) {
    const auto deadline = Clock::now() + timeout;
    while (!status_ && pid_ >= 0) {
        int status = 0;
        if (waitpid(pid_, &status, WNOHANG) == pid_) {
            status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
            break;
        }
        if (Clock::now() >= deadline) break;
        std::this_thread::sleep_for(look_every);
    }
    return status_;
}

std::uint16_t free_port() {
    static std::mutex mutex;
    static std::set<std::uint16_t> given;
    const std::scoped_lock lock{mutex};
    for (;;) {
        const Descriptor socket{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
        sockaddr_in at{};
        at.sin_family = AF_INET;
        at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        socklen_t size = sizeof at;
        auto* const address = reinterpret_cast<sockaddr*>(&at);
        if (bind(socket.get(), address, size) != 0 || getsockname(socket.get(), address, &size) != 0)
            throw ErrorException(from_errno(errno, "a free port of 127.0.0.1"));
        if (given.insert(ntohs(at.sin_port)).second) return ntohs(at.sin_port);
    }
}

std::string beside_this_program(std::string_view name) {
    return std::filesystem::read_symlink("/proc/self/exe").parent_path() / name;
}

} // namespace muster::testing
