// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The types of an application in three releases, and what the tests of Serializer do with them.
#include <boost/optional.hpp>
#include <boost/variant.hpp>
#include <muster/wire/codec.hpp>
#include <muster/wire/serializer.hpp>

namespace muster::evolving {

/// Release 0 has no class version. Each later one appends a field.
template <int release>
struct Item {
    std::int32_t id = 0;
    std::string name = "unnamed";
    std::vector<std::int64_t> prices{7};
    unsigned version_seen = 99;

    template <class Archive>
    void serialize(Archive& ar, unsigned version) {
        ar& id;
        if (version >= 1) ar& name;
        if (version >= 2) ar& prices;
        if (Archive::is_loading::value) version_seen = version;
    }
};

/// Items in every place that can hold one, with a field behind them.
template <int release>
struct Bag : Item<release> {
    Item<release> member;
    std::vector<Item<release>> list;
    std::map<std::string, Item<release>> map;
    std::array<Item<release>, 2> array;
    std::pair<Item<release>, int> pair;
    std::optional<Item<release>> option;
    boost::optional<Item<release>> boost_option;
    std::variant<int, Item<release>> variant;
    boost::variant<int, Item<release>> boost_variant;
    std::unique_ptr<Item<release>> pointer;
    std::uint64_t last = 0;
    Item<release> appended;

    template <class Archive>
    void serialize(Archive& ar, unsigned version) {
        ar& boost::serialization::base_object<Item<release>>(*this);
        ar& BOOST_SERIALIZATION_NVP(member);
        ar& list& map& array& pair& option& boost_option& variant& boost_variant& pointer& last;
        if (version >= 1) ar& appended;
    }
};

using Bytes = std::vector<std::byte>;

template <class T>
Bytes encoded(const T& value) {
    wire::PayloadSink sink;
    Serializer<T>::encode(value, sink).value();
    const Slice payload = sink.finish();
    return {payload.bytes().begin(), payload.bytes().end()};
}

template <class T>
result<T> decoded(std::span<const std::byte> bytes, const wire::ArchiveLimits& limits = {}) {
    T value{};
    if (auto done = Serializer<T>::decode(value, bytes, limits); !done) return std::move(done).error();
    return value;
}

} // namespace muster::evolving

template <int release>
inline constexpr bool muster::wire::use_serializer<muster::evolving::Item<release>> = true;

BOOST_CLASS_VERSION(muster::evolving::Item<1>, 1)
BOOST_CLASS_VERSION(muster::evolving::Item<2>, 2)
// A class and its base have separate versions.
BOOST_CLASS_VERSION(muster::evolving::Bag<2>, 1)
