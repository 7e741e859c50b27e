// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node answers, as JSON. None of it is to be trusted: what is missing, or something else than
/// expected, is null, false or empty.
#include "client.hpp"
#include "management/reply_fields.hpp"
#include <boost/json/array.hpp>
#include <boost/json/value.hpp>
#include <string>
#include <string_view>

namespace muster::tools {

/// Null for what is no JSON.
boost::json::value parsed(std::string_view body);
/// What the node says at a path; null when it does not answer, or refuses: `trouble` has the reason then.
boost::json::value look(Client& client, std::string_view path, std::string& trouble);
/// The same for an answer that has already arrived.
boost::json::value look(const result<Answer>& answer, std::string& trouble);
/// Adds the fields of /cluster/versions and /cluster/metadata to each member of /cluster/members, if the node
/// has those routes.
boost::json::value with_details(Client& client, boost::json::value members);
/// "URL returned HTTP 401: MESSAGE"
std::string refusal_text(const Answer& answer);

using replies::at;
using replies::flag_at;
using replies::list_at;
using replies::text_at;
using replies::text_of;

} // namespace muster::tools
