// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Recognises texts that a parser would accept, but that are not what the operator meant. They are errors,
/// except in free text, which may look like a mistake and then cannot be written in another way.
#include "given.hpp"

namespace muster::config {

/// The first such mistake in `items` of one of muster's settings; empty if there is none. It quotes only
/// names, because another value may be a password.
std::string probable_mistake(const Setting& setting, const Items& items, const GivenSetting& given);

/// The same for a program's own setting, which may take any text. Only quotes and brackets in a variable
/// count.
std::string probable_mistake_in_own(const Setting& setting, const Items& items, const GivenSetting& given);

/// Whether the items were written as "[a,b]". The brackets of "[::1]" belong to the address.
bool is_list_in_brackets(const Items& items);
/// What to write instead of a list in brackets. Empty if `items`, which come from `given`, are no such list.
std::string brackets_mistake(const Setting& setting, const Items& items, const GivenSetting& given);

/// A line that is appended to a file belongs to its last table. Returns the mistake if a key in the table of
/// `pairs` is the name of one of the `known` settings.
std::string setting_below_table(const Setting& pairs, const GivenSetting& given, const Settings& known);

/// Appends "ms" to each duration of 1000 or more that has no unit, which is how 0.2.0 saved them. A smaller
/// number is more often meant as seconds. Returns whether there was one.
bool add_saved_units(const Setting& setting, Items& items);

} // namespace muster::config
