// SPDX-License-Identifier: Apache-2.0
/// The rows of large values. An item is a kilobyte that is encoded and decoded.
#include "rows.hpp"
#include <boost/serialization/array_wrapper.hpp>
#include <muster/wire/codec.hpp>

namespace muster::bench {
namespace {

struct Raster {
    std::vector<unsigned char> cells;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        std::size_t size = cells.size();
        archive& size;
        cells.resize(size);
        archive& boost::serialization::make_array(cells.data(), size);
    }
};

struct Article {
    std::string text;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& text;
    }
};

template <class Value>
double round_trip(const Value& value, std::size_t bytes) {
    wire::Codec codec;
    codec.add<Value>("value").value();
    return cpu_per(20'000, [&] {
        for (std::size_t n = 0; n < 20'000'000 / bytes; ++n) {
            const Slice encoded = codec.encode(value).value().payload;
            require(codec.decode<Value>("value", encoded.bytes()).has_value());
        }
    });
}

} // namespace

void add_value_rows() {
    add_rows("values/kilobyte_of_make_array/by_bytes", {1000, 500'000}, [](std::size_t bytes) {
        return round_trip(Raster{std::vector<unsigned char>(bytes, 7)}, bytes);
    });
    add_rows("values/kilobyte_of_text_with_accent/by_bytes", {1000, 500'000}, [](std::size_t bytes) {
        return round_trip(Article{std::string(bytes, 'a') + "\xc3\xa9"}, bytes);
    });
}

} // namespace muster::bench
