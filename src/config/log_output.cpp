// SPDX-License-Identifier: Apache-2.0
#include "log_output.hpp"

#include "base/journal.hpp"
#include "base/line_writer.hpp"
#include "base/uninterrupted.hpp"
#include "base/utf8.hpp"
#include <algorithm>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <mutex>
#include <optional>
#include <unistd.h>

namespace muster::config {
namespace json = boost::json;
namespace {

Error unusable_log_file(int why, const std::string& file) {
    return from_errno(why, "log file " + file, "name a file that this user may write");
}

result<int> open_file(const std::string& file) {
    const int descriptor =
        uninterrupted([&] { return ::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640); });
    if (descriptor < 0) return unusable_log_file(errno, file);
    return descriptor;
}

class Output final : public LogOutput {
public:
    Output(LogOutputOptions options, int descriptor) : options_(std::move(options)), descriptor_(descriptor) {
        if (descriptor_ >= 0)
            own_lines_.emplace(descriptor_,
                               LineWriter::Options{.thread_name = "muster-logfile", .dropped_line = {}});
        if (own_lines_) own_lines_->start_thread();
    }
    ~Output() override {
        if (own_lines_) own_lines_->end();
        // A thread that hangs in a write keeps the descriptor's number: closing it could hit another file.
    }
    Output(const Output&) = delete;
    Output& operator=(const Output&) = delete;

    void write(const LogRecord& record) noexcept override try {
        const char* const prefix = own_lines_ ? "" : journal_prefix(record.level);
        lines().write(prefix + (options_.format == "json" ? json_line(record) : text_line(record)));
    } catch (...) {
        // Out of memory while formatting: the record is lost, the node goes on.
    }
    bool flush(std::chrono::milliseconds timeout) noexcept override { return lines().flush(timeout); }
    std::uint64_t dropped() const noexcept override {
        return own_lines_ ? own_lines_->dropped() : stderr_lines().dropped();
    }
    void set_node(const UniqueAddress& node) override {
        const std::scoped_lock lock{mutex_};
        node_ = node;
    }
    result<void> reopen() override {
        if (descriptor_ < 0) return {};
        auto opened = open_file(options_.file);
        if (!opened) return opened.error();
        // The writer keeps its descriptor; from here on the number means the new file.
        const bool replaced = ::dup3(*opened, descriptor_, O_CLOEXEC) >= 0;
        const int why = errno;
        ::close(*opened);
        if (!replaced) return from_errno(why, "log file " + options_.file);
        return {};
    }

private:
    LineWriter& lines() noexcept { return own_lines_ ? *own_lines_ : stderr_lines(); }
    UniqueAddress node() const {
        const std::scoped_lock lock{mutex_};
        return node_;
    }
    std::string text_line(const LogRecord& record) const {
        const UniqueAddress self = node();
        if (self.is_unknown()) return record.to_line();
        LogRecord named = record;
        // Beside `incarnation`, `node` is its earlier name. A text line needs that name for the writer.
        if (std::ranges::count(named.fields, "incarnation", &LogField::name) != 0)
            std::erase_if(named.fields, [](const LogField& field) { return field.name == "node"; });
        named.fields.push_back({"node", self.to_string()});
        return named.to_line();
    }
    std::string json_line(const LogRecord& record) const {
        json::object line{
            {"at", to_utc(record.when)}, {"level", to_string(record.level)}, {"code", record.code}};
        if (const UniqueAddress self = node(); !self.is_unknown()) {
            line["node"] = to_utf8(self.address().host_port());
            line["uid"] = fmt::to_string(self.uid().value);
            line["cluster"] = to_utf8(self.address().system);
        }
        json::object fields;
        for (const LogField& field : record.fields)
            fields[field.name] =
                to_utf8(std::string_view{field.value}.substr(0, LogRecord::line_value_bytes_max));
        line["fields"] = std::move(fields);
        if (record.suppressed != 0) line["suppressed"] = record.suppressed;
        return json::serialize(line);
    }

    const LogOutputOptions options_;
    const int descriptor_; ///< -1: stderr
    std::optional<LineWriter> own_lines_;
    mutable std::mutex mutex_;
    UniqueAddress node_;
};

} // namespace

result<void> check_log_output(const LogOutputOptions& options) {
    if (options.file.empty()) return {};
    const auto may = [](const std::string& path, int mode) {
        return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0;
    };
    if (may(options.file + '/', F_OK)) return unusable_log_file(EISDIR, options.file);
    if (may(options.file, W_OK)) return {};
    const std::string directory = options.file.substr(0, options.file.rfind('/') + 1) + '.';
    if (errno == ENOENT && may(directory, W_OK | X_OK)) return {};
    return unusable_log_file(errno, options.file);
}

result<std::shared_ptr<LogOutput>> make_log_output(const LogOutputOptions& options) {
    int descriptor = -1;
    if (!options.file.empty()) {
        auto opened = open_file(options.file);
        if (!opened) return opened.error();
        descriptor = *opened;
    }
    return std::shared_ptr<LogOutput>{std::make_shared<Output>(options, descriptor)};
}

} // namespace muster::config
