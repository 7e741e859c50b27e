// SPDX-License-Identifier: Apache-2.0
#include "host_replies.hpp"

#include "base/ask_verdict.hpp"
#include "base/byte_encoding.hpp"
#include "base/json_text.hpp"
#include "base/utf8.hpp"
#include "wire/entity_commands.hpp"
#include <boost/algorithm/hex.hpp>
#include <boost/json/parse.hpp>
#include <iterator>
#include <muster/wire/serializer.hpp>

namespace muster::management {
namespace {

result<sharding::KeyListPage> decode_page(std::string_view bytes) {
    sharding::KeyListPage page;
    if (auto ok = Serializer<sharding::KeyListPage>::decode(page, payload_of(bytes)); !ok)
        return std::move(ok).error();
    return page;
}

std::string key_for_url(std::string_view key) {
    std::string text = percent_encoded(key, "-./:_");
    if (text.starts_with('-')) text.replace(0, 1, "%2D"); // a command line would take it for a flag
    return text;
}

/// Replaces the member `from` with the key as text and percent-encoded.
void decode_hex_key(boost::json::object& row, std::string_view from, std::string_view text,
                    std::string_view encoded) {
    const boost::json::value* const value = row.if_contains(from);
    if (!value || !value->is_string() || !is_hex(value->get_string())) return;
    const std::string_view hex = value->get_string();
    std::string key;
    boost::algorithm::unhex(hex, std::back_inserter(key));
    row.erase(from);
    row[text] = to_utf8(key);
    row[encoded] = key_for_url(key);
}

void decode_hex_keys(boost::json::array& rows) {
    for (boost::json::value& row : rows) {
        if (!row.is_object()) continue;
        decode_hex_key(row.get_object(), "keyHex", "key", "encodedKey");
        decode_hex_key(row.get_object(), "senderKeyHex", "senderKey", "encodedSenderKey");
    }
}

} // namespace

Response key_page_response(std::string_view bytes) {
    const auto page = decode_page(bytes);
    if (!page) return message(503, "the reply of the host is malformed");
    boost::json::object body;
    boost::json::array& keys = body["keys"].emplace_array();
    for (const auto& [key, version, size] : page->keys)
        keys.push_back({{"key", to_utf8(key)},
                        {"encodedKey", key_for_url(key)},
                        {"version", version},
                        {"storedBytes", size}});
    if (page->next) body["next"] = key_for_url(*page->next);
    return json_response(body);
}

Response facts_response(boost::json::object body, std::string_view reply) {
    boost::system::error_code failed;
    boost::json::value facts = boost::json::parse(reply, failed);
    if (!facts.is_object()) return message(503, "the reply of the host is malformed");
    for (auto& fact : facts.get_object()) {
        if (fact.key() == "state") continue;
        if (boost::json::array* const rows = fact.value().if_array()) decode_hex_keys(*rows);
        body[fact.key()] = std::move(fact.value());
    }
    Response response = json_response(body);
    const std::string text = json_text::compact(reply);
    response.body =
        json_text::with_member(std::move(response.body), "state", json_text::member(text, "state"));
    return response;
}

Response refusal_response(const Error& why, std::string_view operation) {
    const Error said = without_default_verdict(why);
    const bool is_of_message =
        operation == sharding::retry_manifest || operation == sharding::discard_manifest;
    const bool is_write = is_of_message || operation == sharding::retry_failing_manifest ||
                          operation == sharding::stop_manifest || operation == sharding::erase_manifest ||
                          operation == sharding::forget_shape_manifest ||
                          operation == sharding::assume_shape_manifest;
    // The first is the transport's text for a path that nobody receives at.
    if (said == Errc::not_found && (said.advice.starts_with("no handler is registered") || !is_of_message))
        return message(404, "this type is no Actor or DurableActor");
    if (said == Errc::not_found)
        return message(404, "this key has no send or reminder with this id; it may have succeeded meanwhile");
    if (said == Errc::closed && said.advice.ends_with("this is no message of Actors"))
        return message(
            400, "the host runs an older muster, which lacks this command; upgrade the hosts of this type");
    const std::string text =
        to_utf8(said.advice.empty() || said == Errc::timed_out ? said.message() : said.advice);
    if (said == Errc::invalid_argument || said == Errc::too_large || said == Errc::not_supported)
        return message(400, text);
    return message(503, is_write && said == Errc::timed_out ? text + "; it may still take effect" : text);
}

bool is_hex(std::string_view text) noexcept {
    return text.size() % 2 == 0 && text.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
}

} // namespace muster::management
