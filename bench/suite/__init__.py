# SPDX-License-Identifier: Apache-2.0
"""The modules of bench/run and bench/publish.py."""
