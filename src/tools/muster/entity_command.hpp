// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The requests of `muster entity`.
#include "answers.hpp"
#include "options.hpp"

namespace muster::tools {

/// For `list` and `failing` it joins pages up to the limit.
result<Answer> ask_about_entity(Client& client, const MusterOptions& options);

/// Joins the pages of /cluster/entity-failures into {"failing": [..]}, with "more": true if it has stopped
/// before their end. `get_page` takes the `next` of the previous one. The first refusal is the result.
result<Answer> join_failing_pages(const std::function<result<Answer>(const std::string& from)>& get_page,
                                  std::size_t limit);

} // namespace muster::tools
