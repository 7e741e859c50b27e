// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The requests and the output of `muster entity shapes`, `forget-shape` and `assume-shape`.
#include "answers.hpp"
#include "options.hpp"

namespace muster::tools {

bool is_shape_action(std::string_view action) noexcept;
result<Answer> ask_about_shapes(Client& client, const MusterOptions& options);

/// Adds up the rows of all pages of /cluster/entity-shapes. `get_page` takes the `next` of the previous one.
/// The first refusal is the result.
result<Answer> join_shape_pages(const std::function<result<Answer>(const std::string& from)>& get_page);

std::string shapes_view(std::string_view response, bool coloured);

} // namespace muster::tools
