// SPDX-License-Identifier: Apache-2.0
// One TLS stream between two blocking sockets. Messages have no header and leave in batches, and the receiver
// only counts or returns their bytes. It has the options of sockets.hpp, and prints one JSON line.
//
//     openssl payload=16384 n=50000
//     openssl asks=256 n=1000000
#include "../plain_tls.hpp"
#include "sockets.hpp"

namespace {

using namespace muster::bench;

constexpr std::string_view program = "openssl";
constexpr std::size_t batch_bytes = 256 << 10;
constexpr std::size_t buffer_bytes = batch_bytes + 4096; ///< a batch with the headers of its records
/// All asks in flight must fit into the sockets' buffers, or both sides would block in a write.
constexpr std::size_t asked_bytes_max = 64 << 10;

int checked(int answer) {
    if (answer < 0) fail(program, std::strerror(errno));
    return answer;
}

std::size_t read_some(TlsStream& stream, std::span<char> room) {
    const std::size_t size = stream.read(room);
    if (size == 0) fail(program, "the connection has ended");
    return size;
}

void receive(TlsStream& in, const Exchange& exchange) {
    std::vector<char> buffer(batch_bytes);
    for (std::size_t got = 0; got < exchange.count * exchange.bytes;) {
        const std::size_t size = read_some(in, buffer);
        if (got == 0) exchange.times.first = seconds_now();
        if (exchange.asks != 0) in.write({buffer.data(), size});
        got += size;
    }
    exchange.times.last = seconds_now();
}

void send_stream(TlsStream& out, const Exchange& exchange) {
    const std::vector<char> batch(batch_bytes, 'x');
    const std::size_t total = exchange.count * exchange.bytes;
    for (std::size_t sent = 0; sent < total; sent += batch_bytes)
        out.write({batch.data(), std::min(batch_bytes, total - sent)});
}

void ask(TlsStream& out, const Exchange& exchange) {
    std::vector<char> buffer(asked_bytes_max, 'x');
    for (std::size_t asked = 0, got = 0; got < exchange.count * exchange.bytes;
         got += read_some(out, buffer)) {
        const std::size_t more = std::min(exchange.count, got / exchange.bytes + exchange.asks) - asked;
        if (more != 0) out.write({buffer.data(), more * exchange.bytes});
        asked += more;
    }
}

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const Exchange exchange{program, options};
    if (exchange.asks * exchange.bytes > asked_bytes_max)
        fail(program, fmt::format("asks times payload: use at most {}", asked_bytes_max));
    const TlsContext context = make_tls_context();
    // The read buffer keeps the size of one record. Before each record, OpenSSL 3.0 moves all unread bytes to
    // the front, so a larger buffer would copy each byte several times.
    SSL_CTX_set_read_ahead(context.get(), 1);
    const BlockingListener listener{program};
    const int listening = listener.duplicate(options);

    const auto run_receiver = [&] {
        const int fd = checked(socket(AF_INET, SOCK_STREAM, 0));
        tune(program, fd, options);
        const sockaddr_in address = listener.address();
        checked(connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address));
        TlsStream in{context, fd, SSL_connect};
        receive(in, exchange);
    };
    const auto run_sender = [&] {
        TlsStream out{context, checked(accept(listening, nullptr, nullptr)), SSL_accept};
        if (exchange.asks != 0) return ask(out, exchange);
        out.buffer_output(buffer_bytes);
        send_stream(out, exchange);
    };
    exchange.measure(OpenSSL_version(OPENSSL_VERSION_STRING), run_receiver, run_sender);
}
