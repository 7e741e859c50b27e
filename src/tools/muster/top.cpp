// SPDX-License-Identifier: Apache-2.0
#include "top.hpp"

#include "answers.hpp"
#include "shards_view.hpp"
#include "status_problems.hpp"
#include "table.hpp"
#include "views.hpp"
#include <algorithm>
#include <cstdio>
#include <fmt/format.h>
#include <map>
#include <optional>
#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

namespace muster::tools {
namespace {

/// The terminal's other screen, without echo; as it was when this ends. Ctrl-C arrives as a byte.
class Screen {
public:
    Screen() {
        is_terminal_ = ::tcgetattr(STDIN_FILENO, &before_) == 0 && ::isatty(STDOUT_FILENO) == 1;
        if (!is_terminal_) return;
        termios raw = before_;
        raw.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO | ISIG);
        ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &raw);
        std::fputs("\x1b[?1049h\x1b[?25l", stdout);
    }
    ~Screen() {
        if (!is_terminal_) return;
        std::fputs("\x1b[?25h\x1b[?1049l", stdout);
        std::fflush(stdout);
        ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
    }
    Screen(const Screen&) = delete;
    Screen& operator=(const Screen&) = delete;

    bool is_terminal() const noexcept { return is_terminal_; }
    /// As many lines as fit; each ends with the erasure of what was there before.
    static void draw(std::string_view text) {
        winsize size{};
        const bool known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 1;
        std::size_t room = known ? size.ws_row - 1U : 24U;
        std::string frame = "\x1b[H\x1b[?7l"; // no line wraps
        for (; room > 0 && !text.empty(); --room) {
            const auto end = std::min(text.find('\n'), text.size());
            frame.append(text.substr(0, end)).append("\x1b[K\n");
            text.remove_prefix(std::min(end + 1, text.size()));
        }
        frame += "\x1b[J\x1b[?7h";
        std::fputs(frame.c_str(), stdout);
        std::fflush(stdout);
    }

private:
    termios before_{};
    bool is_terminal_ = false;
};

/// How much a few counters have grown since the last look.
class Rates {
public:
    std::string text(const std::string& metrics) {
        struct Figure {
            std::string_view name;
            std::string_view about;
            std::string_view polling{}; ///< the part of it that tools like this one cause
        };
        static constexpr Figure panel[] = {
            {"muster_transport_tells_sent_total", "tells sent", "muster_node_reports_sent_total"},
            {"muster_transport_tells_delivered_total", "received", "muster_node_reports_delivered_total"},
            {"muster_transport_sent_bytes_total", "bytes sent"},
            {"muster_transport_received_bytes_total", "received"}};
        const auto now = std::chrono::steady_clock::now();
        const double seconds = std::chrono::duration<double>(now - at_).count();
        std::string line;
        for (const auto& [name, about, polling] : panel) {
            const double value = value_of(metrics, name) - (polling.empty() ? 0 : value_of(metrics, polling));
            const auto [last, is_first] = last_.try_emplace(name, value);
            const double rate = is_first || value < last->second ? 0 : (value - last->second) / seconds;
            last->second = value;
            line += fmt::format("{}{} {:.0f}/s", line.empty() ? "" : "   ", about, rate);
        }
        at_ = now;
        return line;
    }

private:
    static double value_of(const std::string& metrics, std::string_view name) {
        const auto at = metrics.find(fmt::format("\n{} ", name));
        return at == std::string::npos ? 0 : std::strtod(metrics.c_str() + at + name.size() + 2, nullptr);
    }
    std::chrono::steady_clock::time_point at_ = std::chrono::steady_clock::now();
    std::map<std::string_view, double> last_;
};

/// Other keys neither end the wait nor the program: an arrow key or the mouse wheel sends Escape first.
bool wants_end(std::chrono::milliseconds within) {
    const auto until = std::chrono::steady_clock::now() + within;
    for (auto left = within; left.count() > 0;
         left = std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now())) {
        pollfd input{STDIN_FILENO, POLLIN, 0};
        if (::poll(&input, 1, static_cast<int>(left.count())) <= 0) return false;
        char key = 0;
        if (::read(STDIN_FILENO, &key, 1) != 1 || key == 'q' || key == '\x03') return true;
    }
    return false;
}

} // namespace

MusterExit run_top(Client& client, const MusterOptions& options) {
    std::optional<Screen> screen{std::in_place};
    if (!screen->is_terminal()) {
        std::fputs("muster: top needs a terminal; use --watch instead\n", stderr);
        return MusterExit::Usage;
    }
    Rates rates;
    const auto interval = options.watch.value_or(std::chrono::milliseconds{1000});
    do {
        std::string trouble;
        const auto answer = client.get("/cluster/members");
        const auto report = answer && answer->status == 200 ? client.get("/cluster/activity") : answer;
        if (report && report->status == 401) { // repeating a wrong token would lock this address out
            screen.reset();
            std::fprintf(stderr, "muster: %s\n", for_terminal(refusal_text(*report)).c_str());
            return MusterExit::NotPermitted;
        }
        const auto members = look(answer, trouble);
        const auto why = look(client, "/cluster/why", trouble);
        const auto peers = look(client, "/cluster/peers", trouble);
        const auto metrics = client.get("/metrics");
        const auto activity = look(report, trouble);
        const auto problems =
            fetch_problems(client, {.members = members, .why = why, .activity = activity}, trouble);
        std::string frame = in_colour("muster top", Colour::Bold, true) + "   q quits\n\n";
        if (!trouble.empty()) frame += in_colour(for_terminal(trouble), Colour::Red, true) + "\n\n";
        if (!members.is_null())
            frame += brief_problems_view(problems, true) + status_view(members, why, true) +
                     (metrics ? rates.text(metrics->body) : "") + "\n\n" + activity_view(activity, true) +
                     members_view(with_details(client, members), true) + '\n' + peers_view(peers, true);
        Screen::draw(frame);
    } while (!wants_end(interval));
    return MusterExit::Done;
}

} // namespace muster::tools
