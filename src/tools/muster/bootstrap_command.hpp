// SPDX-License-Identifier: Apache-2.0
#pragma once
/// `muster bootstrap`: forms a cluster on a waiting node, once the silent nodes are confirmed to be off.
#include "options.hpp"
#include <functional>

namespace muster::tools {

/// Shows `question` to the operator, and returns whether they have confirmed it.
using Confirmation = std::function<bool(const std::string& question)>;
/// Asks on stderr, and accepts only "yes" on stdin. Empty if stdin is no terminal.
Confirmation terminal_confirmation();

/// Repeats the request while the node names further silent nodes and `confirm`, which may be empty, accepts
/// them. Returns the node's last answer.
result<Answer> request_bootstrap(Client& client, const MusterOptions& options, const Confirmation& confirm);
/// What to do after a refusal, in whole lines. Empty if the node's message says it all.
std::string bootstrap_advice(const Answer& refusal, std::vector<std::string> off);

} // namespace muster::tools
