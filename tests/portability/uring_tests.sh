#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs inside a guest (run_in_guest.sh): the cases of its test programs that use io_uring.
# UringBasic imitates an older kernel on a newer one, which the stage unit covers.
status=0
uname -sr
for program in /test/muster-*-tests; do
    "$program" --gtest_filter='*Uring*:*/uring*:SelfTest.*-*UringBasic*' || status=1
done
exit $status
