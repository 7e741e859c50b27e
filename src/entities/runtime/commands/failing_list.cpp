// SPDX-License-Identifier: Apache-2.0
#include "failing_list.hpp"

#include "base/byte_encoding.hpp"
#include "entities/runtime/common/back_off.hpp"
#include "entities/runtime/store_access/storage.hpp"
#include "row_json.hpp"
#include <boost/json/serialize.hpp>

namespace muster::sharding {
namespace {

std::string failing_page_json(UpcomingRowPage page, WallTime now) {
    boost::json::array failing;
    for (StoredReminder& stored : page.rows) {
        std::string key_hex = to_hex(stored.key);
        const StoredRow row = parse_row(std::move(stored));
        if (!is_failing(row)) continue;
        boost::json::object facts = describe_row(row, now);
        facts["keyHex"] = key_hex;
        failing.push_back(std::move(facts));
    }
    boost::json::object reply;
    reply["failing"] = std::move(failing);
    if (page.next) reply["next"] = to_hex(*page.next);
    return boost::json::serialize(reply);
}

} // namespace

void list_failing_messages(const ActorContext& context, std::string_view request, Responder asker) {
    const auto store = context.storage ? context.storage->store() : nullptr;
    if (!store) return asker.fail({Errc::not_supported, {}, "this type has no store"});
    auto from = parse_hex_member(request, "from");
    if (!from) return asker.fail(for_asker(from.error()));

    WallTime now{};
    context.node.with_runtime([&](const net::Runtime& runtime) {
        now = context.storage->majority_clock().read(runtime.now()).earliest;
    });
    // A failing message is due again within the longest pause. The second one allows for another host's
    // clock.
    UpcomingRowQuery query{now + 2 * reminder_back_off.longest, *std::move(from)};
    auto done = [now, asker = std::move(asker)](result<UpcomingRowPage> page) mutable {
        if (!page) return asker.fail(for_asker(page.error()));
        const std::string text = failing_page_json(*std::move(page), now);
        asker.reply({.manifest = reply_manifest, .payload = payload_of(text)});
    };
    store->list_upcoming_rows(context.storage->scope(), std::move(query), std::move(done));
}

} // namespace muster::sharding
