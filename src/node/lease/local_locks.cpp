// SPDX-License-Identifier: Apache-2.0
#include "local_locks.hpp"

#include <fstream>
#include <sstream>
#include <sys/stat.h>
#include <sys/sysmacros.h>

namespace muster {

std::optional<std::string> local_lock_option(std::string_view mountinfo, std::string_view device) {
    std::istringstream lines{std::string{mountinfo}};
    // proc(5): "id parent major:minor root mount-point options [tags] - type source superblock-options"
    for (std::string line; std::getline(lines, line);) {
        std::istringstream fields{line};
        std::string field;
        if (!(fields >> field >> field >> field) || field != device) continue;
        while (fields >> field && field != "-") {
        }
        std::string type;
        std::string options;
        if (!(fields >> type >> field >> options) || (type != "nfs" && type != "nfs4")) continue;
        // nfs(5): with local_lock=posix, flock still goes to the server.
        for (const std::string option : {"nolock", "local_lock=all", "local_lock=flock"})
            if ((',' + options + ',').find(',' + option + ',') != std::string::npos) return option;
    }
    return std::nullopt;
}

std::optional<std::string> local_lock_option(int descriptor) {
    struct stat status {};
    if (::fstat(descriptor, &status) != 0) return std::nullopt;
    std::ostringstream mountinfo;
    mountinfo << std::ifstream{"/proc/self/mountinfo"}.rdbuf();
    return local_lock_option(mountinfo.str(), std::to_string(major(status.st_dev)) + ':' +
                                                  std::to_string(minor(status.st_dev)));
}

} // namespace muster
