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

/// Lists all pages of /cluster/entity-failures first, so that a message which fails again is retried only
/// once. Then `put_messages` gets them in batches, as the field `messages` of that route. The result has
/// "retriedCount", or is a refusal if any message was not reached.
result<Answer>
retry_all_failing(const std::function<result<Answer>(const std::string& from)>& get_page,
                  const std::function<result<Answer>(const std::string& messages)>& put_messages);

} // namespace muster::tools
