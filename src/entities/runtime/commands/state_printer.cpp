// SPDX-License-Identifier: Apache-2.0
#include "state_printer.hpp"

#include "base/json_text.hpp"
#include "base/utf8.hpp"
#include "base/what_of.hpp"
#include "entities/runtime/common/encoded.hpp"
#include "entities/shards/activity/operator_text.hpp"
#include "wire/object_table.hpp"
#include "wire/shared_links.hpp"
#include <boost/json/parse.hpp>

namespace muster::sharding {
namespace {

/// Bounds the time on the node's loop, and the reply.
constexpr std::size_t printed_state_bytes_max = std::size_t{256} << 10;

Error too_large_to_print() { return {Errc::too_large, {}, "it exceeds 256 KiB"}; }

/// Calls the application's show_state_as_json. Error: mismatch if the bytes have other fields than the state.
result<std::string> checked_json(decltype(detail::ActorType::state_as_json) as_json,
                                 std::string_view state) try {
    if (state.size() > printed_state_bytes_max) return too_large_to_print();
    const result<std::string> printed = as_json(payload_of(state));
    if (!printed) return printed.error();
    if (printed->size() > printed_state_bytes_max) return too_large_to_print();
    const std::string text = to_utf8(*printed);
    boost::json::parse_options options;
    --options.max_depth; // the reply adds a level
    boost::system::error_code failed;
    boost::json::parse(text, failed, {}, options);
    if (failed)
        return Error{Errc::malformed, {}, "show_state_as_json has returned bad JSON: " + failed.message()};
    return json_text::compact(text);
} catch (...) {
    return error_of_thrown(std::current_exception());
}

/// The state that an entity would start with: fields that the bytes lack keep its constructor's values.
result<std::string> completed_state(const detail::ActorType& type, std::string_view state) try {
    const std::shared_ptr<ActorBase> entity = type.create();
    if (auto ok = type.decode_state(*entity, payload_of(state)); !ok) return std::move(ok).error();
    return Encoded{type.state_of(*entity)}.text();
} catch (...) {
    return Error{
        Errc::closed, {}, "the entity's constructor has failed: " + what_of(std::current_exception())};
}

StateJson outcome_of(result<std::string> json) {
    if (json) return {.text = *std::move(json)};
    return {.error = failure_text(json.error())};
}

} // namespace

void StatePrinter::print(std::optional<std::string> state, bool is_checked,
                         UniqueFunction<void(StateJson)> done) const {
    if (!state || !as_json_) return done({});
    if (!is_checked)
        return done({.error = "it may have an incompatible shape; send the key a message first"});
    // show_state_as_json would follow every pointer, on the node's loop.
    if (wire::has_object_table(shape_, *state))
        return done({.error = "its shared_ptrs form a graph that is too large or too deep to print"});
    if (auto unlinked = wire::without_links(shape_, *state)) state = std::move(unlinked->bytes);
    auto json = checked_json(as_json_, *state);
    if (json || json.error() != Errc::mismatch) return done(outcome_of(std::move(json)));

    // Only now an entity is constructed, on its own loop, because its constructor may have side effects.
    loop_->call([self = *this, state = *std::move(state), done = std::move(done)]() mutable {
        self.node_.post([as_json = self.as_json_, whole = completed_state(*self.type_, state),
                         done = std::move(done)]() mutable {
            done(outcome_of(whole ? checked_json(as_json, *whole) : whole));
        });
    });
}

} // namespace muster::sharding
