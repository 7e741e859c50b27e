// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/entity_shapes.hpp>

#include "base/text_file.hpp"
#include "commands/shape_json.hpp"
#include "common/message_shapes.hpp"
#include "wire/shape_fit.hpp"
#include <boost/json/serialize.hpp>
#include <future>

namespace muster {
namespace sharding {
namespace {

/// As a host records it.
std::string state_shape_of_build(const detail::ShapesOfType& type) {
    if (!type.state_shape) return {};
    std::string text = type.state_shape();
    return wire::Shape::parse(text) ? text : wire::Shape{}.root().word;
}

ShapeMisfits misfits_of_build(const detail::ShapesOfType& type, const ShapeRecord& record) {
    if (type.has_hook || !type.state_shape) return {};
    return blocking_misfits(record, state_shape_of_build(type));
}

result<void> check_saved_messages(const detail::ShapesOfType& type, const SavedShapes& saved) {
    for (const SavedShapes::OfMessage& old : saved.messages) {
        const auto handler = std::ranges::find(type.handlers, old.manifest, &detail::ActorHandler::manifest);
        if (handler == type.handlers.end()) continue;
        auto fit = wire::check_fit_of_texts(old.message, shape_for_row(handler->message_shape), old.manifest);
        if (fit)
            fit = wire::check_fit_of_texts(old.reply, shape_for_row(handler->reply_shape),
                                           "the reply to " + old.manifest);
        if (!fit) return fit;
    }
    return {};
}

/// Blocks until `start(done)` has completed.
template <class T, class Start>
result<T> wait_for_store(Start start) {
    std::promise<result<T>> promise;
    std::future<result<T>> outcome = promise.get_future();
    start([kept = std::move(promise)](result<T> got) mutable { kept.set_value(std::move(got)); });
    return outcome.get();
}

result<ShapeRecord> read_shape_record(EntityStore& store, const StoreScope& scope) {
    using Done = EntityStore::Done<StoredState>;
    const KeyClaim claim = shape_row_of(scope);
    auto row = wait_for_store<StoredState>([&](Done done) { store.load_unclaimed(claim, std::move(done)); });
    if (!row) return std::move(row).error();
    return decode_shape_row(*row, scope);
}

} // namespace
} // namespace sharding

std::string detail::shapes_as_json(const ShapesOfType& type) {
    const std::string own = sharding::state_shape_of_build(type);
    return boost::json::serialize(sharding::describe_shapes({}, nullptr, own, type.handlers)) + '\n';
}

result<void> detail::check_against_file(const ShapesOfType& type, const std::string& path) {
    constexpr std::size_t bytes_max = std::size_t{16} << 20U;
    const auto text = read_text_file("saved shapes", path, bytes_max, FileKind::Any);
    if (!text) {
        Error error = text.error();
        if (error != Errc::malformed) error.code = Errc::io;
        return error;
    }
    const auto saved = sharding::parse_saved_shapes(*text);
    if (!saved) return Error{Errc::malformed, "saved shapes " + path, saved.error().advice};

    const sharding::ShapeMisfits misfits = sharding::misfits_of_build(type, saved->record);
    if (const Error* const misfit = sharding::misfit_with_rows(misfits, saved->rows))
        return sharding::host_refusal("of " + path, *misfit);
    return sharding::check_saved_messages(type, *saved);
}

result<void> detail::check_against_store(const ShapesOfType& type, EntityStore& store,
                                         const StoreScope& scope) {
    if (!type.state_shape) return {};
    const auto record = sharding::read_shape_record(store, scope);
    if (!record) return record.error();
    if (record->shapes.empty())
        return Error{Errc::not_found, "entities " + scope.type,
                     "the database knows no shape of this type in the cluster " + scope.cluster +
                         " and the data center " + scope.data_center};

    const sharding::ShapeMisfits misfits = sharding::misfits_of_build(type, *record);
    if (misfits.empty()) return {};
    const auto shared_scope = std::make_shared<const StoreScope>(scope);
    for (std::optional<std::string> from = ""; from;) {
        const auto page = sharding::wait_for_store<StateShapePage>(
            [&, key = *from](EntityStore::Done<StateShapePage> done) {
                store.count_state_shapes(shared_scope, key, std::move(done));
            });
        if (!page) return page.error();
        if (const Error* const misfit = sharding::misfit_with_rows(misfits, *page))
            return sharding::host_refusal(scope.type, *misfit);
        from = page->next;
    }
    return {};
}

} // namespace muster
