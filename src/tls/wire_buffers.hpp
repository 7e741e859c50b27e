// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What lies between OpenSSL and a connection: bytes that have come, and bytes that are to go.
#include "openssl.hpp"
#include <cstddef>
#include <memory>
#include <muster/buffer.hpp>
#include <span>
#include <utility>
#include <vector>

namespace muster::tls {

/// The memory BIO of a session. OpenSSL's own copies everything once more, and grows without a limit.
class WireBuffers {
public:
    explicit WireBuffers(std::shared_ptr<ChunkPool> chunks) noexcept : chunks_(std::move(chunks)) {}
    ~WireBuffers();
    WireBuffers(const WireBuffers&) = delete;
    WireBuffers& operator=(const WireBuffers&) = delete;

    /// A BIO that reads from and writes to this object, which has to outlive it. Null: no memory.
    OwnedBio make_bio();

    /// Only when everything that came before was read.
    void feed(Slice bytes) noexcept { input_ = std::move(bytes); }
    bool has_input() const noexcept { return !input_.empty(); }
    std::size_t output_bytes() const noexcept { return output_bytes_; }
    /// Adds to what is to be sent.
    void append(std::span<const std::byte> bytes);
    /// Moves what is to be sent behind `out`.
    void take_output(std::vector<Slice>& out);
    void drop_output() noexcept;
    /// Whether a chunk for output could not be had.
    bool is_out_of_memory() const noexcept { return out_of_memory_; }

private:
    static const BIO_METHOD* method();
    static int read(BIO* bio, char* out, int size);
    static int write(BIO* bio, const char* bytes, int size);
    static long control(BIO* bio, int command, long number, void* pointer);
    void finish_chunk();

    std::shared_ptr<ChunkPool> chunks_;
    Slice input_;
    std::vector<Slice> output_;
    std::size_t output_bytes_ = 0;
    Buffer* chunk_ = nullptr; // the one being filled
    std::size_t used_ = 0;
    bool out_of_memory_ = false;
};

} // namespace muster::tls
