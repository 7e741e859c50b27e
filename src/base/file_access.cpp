// SPDX-License-Identifier: Apache-2.0
#include "file_access.hpp"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <string_view>
#include <unistd.h>
#include <vector>

namespace muster {
namespace {

/// `path` as one operand of a shell command.
std::string shell_operand(std::string_view path) {
    constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+./";
    std::string word = path.starts_with('-') ? "./" : "";
    if (path.find_first_not_of(plain) == std::string_view::npos) return word.append(path);
    for (const char c : path) word += c == '\'' ? std::string{R"('\'')"} : std::string{c};
    return fmt::format("'{}'", word);
}

bool is_own_group(gid_t group) {
    std::vector<gid_t> groups(static_cast<std::size_t>(std::max(::getgroups(0, nullptr), 0)));
    if (::getgroups(static_cast<int>(groups.size()), groups.data()) < 0) groups.clear();
    return group == ::getegid() || std::ranges::count(groups, group) != 0;
}

/// Which of S_IRWXU, S_IRWXG and S_IRWXO apply to this process.
mode_t own_mode_bits(const struct stat& file) {
    if (file.st_uid == ::geteuid()) return S_IRWXU;
    return is_own_group(file.st_gid) ? S_IRWXG : S_IRWXO;
}

std::string ownership_text(std::string_view what, const struct stat& file) {
    return fmt::format("{} belongs to user {} and group {}, its mode is {:04o}, "
                       "and this process runs as user {}",
                       what, file.st_uid, file.st_gid, file.st_mode & 07777U, ::geteuid());
}

bool is_open_to_others(const struct stat& file) {
    const mode_t closed = file.st_uid == 0 ? S_IWGRP | S_IXGRP | S_IRWXO : S_IRWXG | S_IRWXO;
    return (file.st_mode & closed) != 0;
}

/// Afterwards this process can read the file, and check_private() accepts it.
std::string file_cure(const std::string& path, const struct stat& file) {
    const std::string operand = shell_operand(path);
    const mode_t own_bits = own_mode_bits(file);
    std::string cure = fmt::format("run `chmod 0600 {}`", operand);
    if (own_bits == S_IRWXG && file.st_uid == 0)
        cure = fmt::format("run `chmod 0640 {}`", operand);
    else if (own_bits != S_IRWXU)
        cure = fmt::format(
            "as root, run `chown {0} {1} && chmod 0600 {1}`, or use a copy if others need the file",
            ::geteuid(), operand);

    // A Secret volume is read-only and owned by root, so chmod and chown fail there.
    const bool is_in_pod = std::getenv("KUBERNETES_SERVICE_HOST") != nullptr;
    if (is_in_pod)
        return cure + "; for a Kubernetes Secret, set the volume's defaultMode to 0440 and the pod's fsGroup";
    return fmt::format("{}; if the file is mounted into a container, do that to the file on the host, or "
                       "give the container's secret the uid {} and the mode 0400",
                       cure, ::geteuid());
}

/// stat() of `path` has failed, so the last directory that it can reach is the closed one.
std::string closed_directory_advice(const std::string& path) {
    std::string directory = path;
    struct stat found {};
    do {
        const auto slash = directory.rfind('/');
        if (directory == "/" || directory == ".")
            return fmt::format("this process runs as user {}, who may not enter its working directory",
                               ::geteuid());
        directory = slash == std::string::npos ? "." : directory.substr(0, std::max<std::size_t>(slash, 1));
    } while (::stat(directory.c_str(), &found) != 0);

    const mode_t own_bits = own_mode_bits(found);
    if ((found.st_mode & own_bits & (S_IXUSR | S_IXGRP | S_IXOTH)) != 0)
        return fmt::format("this process runs as user {}, who may not enter a directory on the way to the "
                           "file; `namei -l {}` shows their owners and modes",
                           ::geteuid(), shell_operand(path));
    const std::string ownership = ownership_text("the directory " + directory, found);
    if (own_bits == S_IRWXU)
        return fmt::format("{}: run `chmod u+x {}`", ownership, shell_operand(directory));

    // Opening another user's directory would expose the other files in it.
    if (own_bits == S_IRWXO && (found.st_mode & S_IXGRP) != 0)
        return fmt::format(
            "{}: add that user to group {}, or copy the file to a directory that the user may enter",
            ownership, found.st_gid);
    return ownership + ": copy the file to a directory that the user may enter";
}

} // namespace

result<void> check_private(const std::string& subject, const std::string& path, const struct stat& file) {
    const bool is_of_stranger = file.st_uid != ::geteuid() && file.st_uid != 0;
    if (!is_of_stranger && !is_open_to_others(file)) return {};
    return Error{Errc::invalid_argument, subject,
                 fmt::format("other users can read or change the file: {}: {}", ownership_text("it", file),
                             file_cure(path, file))};
}

std::string denied_access_advice(const std::string& path) {
    struct stat file {};
    if (::stat(path.c_str(), &file) != 0) return closed_directory_advice(path);
    const std::string ownership = ownership_text("the file", file);
    if ((file.st_mode & own_mode_bits(file) & (S_IRUSR | S_IRGRP | S_IROTH)) != 0)
        return ownership + ": that allows reading, so check the file's ACL, and SELinux or AppArmor";
    return fmt::format("{}: {}", ownership, file_cure(path, file));
}

} // namespace muster
