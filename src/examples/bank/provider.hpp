// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The bank's outside call: an HTTP request to a payment provider.
#include "bank.hpp"
#include <boost/asio/any_io_executor.hpp>
#include <cstdint>

namespace bank {

struct ProviderAddress {
    std::string host; ///< empty: every call fails
    std::uint16_t port = 0;
};

/// Sends `POST /payouts/ACCOUNT/CENTS` with the header Idempotency-Key. Status 200 means paid, and 402
/// declined. Any other outcome throws. The calls run on `executor`, whose context must outlive the entities.
CallProvider http_provider(boost::asio::any_io_executor executor, ProviderAddress address);

} // namespace bank
