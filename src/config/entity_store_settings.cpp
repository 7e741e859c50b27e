// SPDX-License-Identifier: Apache-2.0
/// The settings of entities. Only Config::entity_store gets the password of their store.
#include "draft.hpp"

#include "base/store_location.hpp"
#include "value_parts.hpp"

namespace muster::config {

#ifdef MUSTER_WITHOUT_ADDITIONS
constexpr bool has_entity_stores = false;
#else
constexpr bool has_entity_stores = true;
#endif

void add_entity_store_settings(Settings& s, Draft& d) {
    std::string& field = d.config.entity_store;
    const auto parse = [&field](const std::string& location) -> result<Parsed> {
        if (!has_entity_stores)
            return Error{Errc::invalid_argument,
                         "muster was built with -Dadditions=false, which leaves out the entity stores",
                         {}};
        if (const auto engine = store::engine_of(location); !engine)
            return Error{Errc::invalid_argument, engine.error().advice, {}};
        return Parsed{{store::without_passwords(location)},
                      [&field, location] { field = location; },
                      store::likely_mistake_in(location)};
    };
    const auto print = [&field] { return field.empty() ? Items{} : Items{store::without_passwords(field)}; };
    s.group("Entities", Level::Expert);
    s.add("entity-store", single(Value::Kind::Text, "LOCATION", parse, print),
          "Database of a program that stores entities: sqlite:PATH or a postgresql:// URL. Passwords are not "
          "shown.");
    s.add("drop-newer-fields", boolean(d.config.node.daemon.drops_newer_fields),
          "For a rollback: lets a turn change a field of its state although that loses the fields that a "
          "newer build has appended inside it.");
}

} // namespace muster::config
