// SPDX-License-Identifier: Apache-2.0
#pragma once
#include <google/protobuf/message_lite.h>
#include <muster/wire/codec.hpp>
#include <muster/wire/serializer.hpp>

template <std::derived_from<google::protobuf::MessageLite> T>
struct muster::Serializer<T> {
    static result<void> encode(const T& value, wire::PayloadSink& sink) {
        const std::span<std::byte> bytes = sink.append(value.ByteSizeLong());
        if (value.SerializeToArray(bytes.data(), static_cast<int>(bytes.size()))) return {};
        return Error{Errc::invalid_argument, value.GetTypeName(), "Protocol Buffers cannot serialize it"};
    }
    static result<void> decode(T& fresh, std::span<const std::byte> bytes) {
        if (fresh.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return {};
        return Error{Errc::malformed, fresh.GetTypeName(), "Protocol Buffers cannot parse these bytes"};
    }
};
template <std::derived_from<google::protobuf::MessageLite> T>
inline constexpr bool muster::wire::use_serializer<T> = true;
