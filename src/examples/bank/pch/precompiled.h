// SPDX-License-Identifier: Apache-2.0
// Compiled once, and given to every source of the service. List only headers that seldom change.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <muster/config/service.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/store/open.hpp>
