# SPDX-License-Identifier: Apache-2.0
# Tests of sharding: its protocols as values, and whole nodes in the simulated world.
