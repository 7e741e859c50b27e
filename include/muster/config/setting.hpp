// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Descriptors of settings. One descriptor gives a field its flag, environment variable, TOML key, help text,
/// line in --print-config and row in the reference.
///
///     settings.add("batch-window", config::duration(batch_window), "Time to collect a batch.");
#include <muster/language.hpp> // first

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <limits>
#include <muster/error.hpp>
#include <muster/sync_function.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster::config {

/// The text of a value: one item, any number for a list, none if the setting is not set.
using Items = std::vector<std::string>;

/// A value that has been checked but not yet stored.
struct Parsed {
    Items text;                  ///< the canonical form, which parses to the same value
    SyncFunction<void()> assign; ///< stores it in the field; may be called repeatedly
    std::string warning{};       ///< a sentence, if the text is accepted but probably a mistake
};

/// The type, unit and range of a setting, bound to its field. The field's initial value is the default. The
/// field must outlive every use of the descriptor.
struct Value {
    /// Text keeps an unquoted TOML number as it is written. Boolean needs no value on the command line.
    enum class Kind : std::uint8_t { Text, Boolean, Number, Duration, Size };
    /// An environment variable separates items with commas. Flags and TOML do so only for CommaList, because
    /// the items of a List may contain commas.
    enum class Shape : std::uint8_t { Single, List, CommaList };

    Kind kind = Kind::Text;
    Shape shape = Shape::Single;
    std::string type;  ///< "DURATION", "HOST:PORT", "auto|off"
    std::string range; ///< "1 or more"; empty: any value of the type
    /// Does not touch the field. A Single gets exactly one item. Errors: the subject is a sentence.
    std::function<result<Parsed>(const Items&)> parse;
    std::function<Items()> print; ///< the field's value in canonical form
};

inline constexpr std::uint64_t unlimited = std::numeric_limits<std::uint64_t>::max();
inline constexpr std::chrono::milliseconds longest_duration = std::chrono::hours{24 * 365};

// Ranges include both ends. An optional field also accepts "off".
Value text(std::string& field, std::string type = "TEXT");
Value list(std::vector<std::string>& field, std::string type = "TEXT");
Value boolean(bool& field);
/// For a setting such as no-bootstrap: true stores false.
Value negated(bool& field);
Value real(double& field, double min = 0, double max = std::numeric_limits<double>::max());
Value duration(std::chrono::milliseconds& field, std::chrono::milliseconds min = {},
               std::chrono::milliseconds max = longest_duration);
Value duration(std::optional<std::chrono::milliseconds>& field, std::chrono::milliseconds min = {});
Value size(std::size_t& field, std::uint64_t min = 0, std::uint64_t max = unlimited);
Value size(std::optional<std::size_t>& field, std::uint64_t min = 0);
/// HOST:PORT, with an IPv6 address in brackets. An empty host means that it is not set.
Value host_port(std::string& host, std::uint16_t& port);
/// HOST[:PORT]; a missing port stores 0.
Value host_and_optional_port(std::string& host, std::uint16_t& port);
/// One of `names`. An empty field means that it is not set.
Value choice(std::string& field, std::vector<std::string> names);
/// One of `names`, by index. An index beyond the names means that it is not set.
Value choice(std::vector<std::string> names, std::function<std::size_t()> get,
             SyncFunction<void(std::size_t)> set);
Value integer(std::function<std::uint64_t()> get, SyncFunction<void(std::uint64_t)> set, std::uint64_t min,
              std::uint64_t max);

/// `names` are in the order of the enumerators, which count from 0.
template <class Enum>
    requires std::is_enum_v<Enum>
Value choice(Enum& field, std::vector<std::string> names) {
    return choice(
        std::move(names), [&field] { return static_cast<std::size_t>(field); },
        [&field](std::size_t index) { field = static_cast<Enum>(index); });
}

/// A whole number of 0 or more.
template <std::integral Number>
Value integer(Number& field, std::uint64_t min = 0, std::uint64_t max = std::numeric_limits<Number>::max()) {
    return integer([&field] { return static_cast<std::uint64_t>(field); },
                   [&field](std::uint64_t number) { field = static_cast<Number>(number); }, min, max);
}

/// The condition under which a setting has an effect. Evaluated once all settings are stored. A setting that
/// differs from its default while the condition is false gets a warning.
struct Requirement {
    std::string text;                 ///< completes "it requires": "--strategy keep-referee"
    std::function<bool()> holds;      ///< empty: always
    std::function<bool()> is_error{}; ///< whether to refuse instead of warn; empty: never
};

enum class Level : std::uint8_t {
    Basic,  ///< listed by --help
    Expert, ///< listed by --help-all
};

struct Setting {
    std::string name; ///< "stable-after" is --stable-after and MUSTER_STABLE_AFTER
    Value value;
    std::string help; ///< whole sentences
    std::string group;
    Level level = Level::Basic;
    bool reloads = false; ///< a running Service applies a new value on SIGHUP
    Requirement requirement{};
    /// The name in the errors of the library's validate() functions, if that is not `name`. A name that ends
    /// with a dot is a prefix.
    std::string library_name{};

    Setting& basic() noexcept;
    Setting& reloadable() noexcept;
    Setting& needs(Requirement condition);
    Setting& known_as(std::string name_in_library);
};

/// Descriptors in the order of the help text.
class Settings {
public:
    /// Sets the heading, level and requirement of the settings that are added next.
    void group(std::string title, Level level = Level::Basic, Requirement requirement = {});
    /// `name` is unique and has lower-case letters, digits and hyphens; anything else aborts the process. The
    /// reference is valid until the next add().
    Setting& add(std::string name, Value value, std::string help);
    Setting& add(Setting setting);

    /// Null if there is none.
    const Setting* find(std::string_view name) const noexcept;
    const std::vector<Setting>& all() const noexcept { return settings_; }

private:
    std::vector<Setting> settings_;
    std::string group_ = "Application";
    Level level_ = Level::Basic;
    Requirement requirement_;
};

} // namespace muster::config
