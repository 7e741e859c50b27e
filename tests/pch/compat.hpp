// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What most frozen programs include. CI compiles them without it, because it would hide a lost include.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <muster/config/service.hpp>
#include <muster/muster.hpp>
