// SPDX-License-Identifier: Apache-2.0
#pragma once
/// When muster replaces libpq's default, sslmode=prefer, which falls back to cleartext.
#include <string>

namespace muster::store {

/// Whether a connection to `url` may leave this machine while the user has chosen no sslmode. libpq has one
/// mode for all hosts, so one host beyond loopback is enough. It reads libpq's variables and service file,
/// and neither resolves a name nor connects. `prefer` in a service file looks like no choice.
bool needs_sslmode_require(const std::string& url);

} // namespace muster::store
