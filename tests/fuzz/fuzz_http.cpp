// SPDX-License-Identifier: Apache-2.0
/// What a client may send to the HTTP management, in two pieces: a request or a refusal, never more than the
/// limits, and the same requests however the bytes are cut.
#include "management/codec.hpp"

#include "base/ensure.hpp"
#include "management/target.hpp"
#include <cstdint>

namespace {

using namespace muster::management;

constexpr RequestLimits limits{.header_bytes_max = 1024, .body_bytes_max = 512};

/// The requests that a connection would take. A refusal may come earlier or later with the bytes, but not
/// after another request.
std::string outcome(std::string_view first, std::string_view second) {
    RequestReader reader(limits);
    std::string seen;
    for (const std::string_view piece : {first, second}) {
        reader.feed(piece);
        for (auto next = reader.next(); next != RequestReader::Next::NeedMore; next = reader.next()) {
            if (next == RequestReader::Next::Refused) {
                MUSTER_ENSURE(reader.refusal().status >= 400 && reader.refusal().status < 600,
                              "a refusal says so");
                return seen;
            }
            const Request request = reader.take();
            MUSTER_ENSURE(request.path.starts_with('/'), "a path is absolute");
            MUSTER_ENSURE(request.query.size() <= fields_max && request.form.size() <= fields_max,
                          "fields are bounded");
            seen += request.path + '\n';
            for (const Field& field : request.form) seen += field.name + '=' + field.value + '\n';
        }
    }
    return seen;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    const std::size_t cut = size == 0 ? 0 : data[size - 1] * size / 256;
    MUSTER_ENSURE(outcome(bytes, {}) == outcome(bytes.substr(0, cut), bytes.substr(cut)),
                  "it does not matter where the network cuts");
    return 0;
}
