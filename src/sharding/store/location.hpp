// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The text that names an entity store: `sqlite:PATH`, or a URL of PostgreSQL, which may hold passwords.
#include <cstdint>
#include <muster/error.hpp>
#include <string_view>

namespace muster::store {

enum class Engine : std::uint8_t { Sqlite, Postgres };
inline constexpr std::string_view sqlite_prefix = "sqlite:";

/// Also refuses a URL in which libpq would take a part of the password for a host, a port or a database,
/// because it names those in its errors. Error: invalid_argument, with advice that quotes nothing.
result<Engine> engine_of(std::string_view location);

/// Any text, with "***" for everything that may be a password of a URL.
std::string without_passwords(std::string_view text);

} // namespace muster::store
