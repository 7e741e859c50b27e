// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Management tokens that are reloaded from files.
#include <muster/management/server.hpp>
#include <muster/tls/watcher.hpp>
#include <string>

namespace muster::management {

/// Files in the format of Tokens::from_file(). An empty name means no file.
struct TokenFiles {
    std::string read;
    std::string write;

    /// Blocks while it reads. Errors: those of Tokens::from_file() and Tokens::validate(), with the file.
    result<Tokens> load() const;
};

/// Has `watcher` give `server` the tokens of `files` whenever these change, in place of any earlier token
/// files. A kind without a file keeps its tokens. `server` stays where it is and outlives `watcher`.
void watch_tokens(tls::CredentialWatcher& watcher, ManagementServer& server, const TokenFiles& files);

} // namespace muster::management
