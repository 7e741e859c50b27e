// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reads the private keys of a node.
#include "openssl.hpp"

namespace muster::tls {

/// The first key of a PEM file that only its owner can read. Never prompts for a password. Errors: those of
/// read_file(), and malformed.
result<OwnedKey> read_key(const std::string& path);

} // namespace muster::tls
