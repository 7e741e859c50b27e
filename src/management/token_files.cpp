// SPDX-License-Identifier: Apache-2.0
#include <muster/management/token_files.hpp>

#include <utility>
#include <vector>

namespace muster::management {

result<Tokens> TokenFiles::load() const {
    Tokens tokens;
    for (const auto& [path, into] : {std::pair{&read, &tokens.read}, {&write, &tokens.write}}) {
        if (path->empty()) continue;
        auto found = Tokens::from_file(*path);
        if (!found) return found.error();
        *into = std::move(*found);
        if (auto ok = tokens.validate(); !ok) {
            Error error = ok.error();
            error.subject += " (" + *path + ")";
            return error;
        }
    }
    return tokens;
}

void watch_tokens(tls::CredentialWatcher& watcher, ManagementServer& server, const TokenFiles& files) {
    std::vector<std::string> paths{files.read, files.write};
    std::erase(paths, "");
    watcher.watch("management tokens", std::move(paths), [&server, files]() -> result<bool> {
        auto tokens = files.load();
        if (!tokens) return tokens.error();
        const Tokens present = server.tokens();
        if (files.read.empty()) tokens->read = present.read;
        if (files.write.empty()) tokens->write = present.write;
        if (present.read == tokens->read && present.write == tokens->write) return false;
        if (auto ok = server.set_tokens(std::move(*tokens)); !ok) return ok.error();
        return true;
    });
}

} // namespace muster::management
