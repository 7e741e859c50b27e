// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Encoded: the bytes of a value, in the calling thread's PayloadSink.
#include <muster/node/typed.hpp>
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/shard_group.hpp>

namespace muster::sharding {

class Encoded {
public:
    explicit Encoded(detail::Encodable value) {
        wire::PayloadSink& sink =
            spare_.get() ? *spare_.get() : *(own_ = std::make_unique<wire::PayloadSink>());
        sink.truncate(0);
        if (value.encode)
            if (auto ok = value.encode(value.value, sink); !ok) error_ = std::move(ok).error();
        payload_ = sink.finish();
    }

    const std::optional<Error>& error() const noexcept { return error_; }
    Tell tell(std::string_view manifest) const noexcept {
        return {.manifest = manifest, .payload = payload_.bytes(), .payload_owner = payload_.owner()};
    }
    std::string_view view() const noexcept { return payload_.text(); }
    /// Throws ErrorException if the value was refused.
    std::string text() const {
        if (error_) throw ErrorException{*error_};
        return std::string{payload_.text()};
    }

private:
    detail::ThreadSpare<wire::PayloadSink> spare_;
    std::unique_ptr<wire::PayloadSink> own_;
    Slice payload_;
    std::optional<Error> error_;
};

} // namespace muster::sharding
