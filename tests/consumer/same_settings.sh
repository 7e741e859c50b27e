#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Two programs must print the same configuration for a node of the README's cluster, down to the source of each value.
#
#   tests/consumer/same_settings.sh PROGRAM OTHER
set -euo pipefail

flags=(--listen 127.0.0.1:2551 --seed=127.0.0.1:255{1,2,3} --bootstrap-expect 3 --print-config)
first=$("$1" "${flags[@]}" 2>&1)
second=$("$2" "${flags[@]}" 2>&1)
grep '^failover-after = "auto"' <<<"$first"
diff <(echo "$first") <(echo "$second")
