# SPDX-License-Identifier: Apache-2.0
# Builds the programs of tests/compat/run into OUT, against the installation in PKG_CONFIG_PATH.
OUT ?= .
frozen = $(addprefix $(OUT)/,hello quota teller bank_test daemons carrier)

# The modules that the manual names for each program.
modules = muster-config
$(OUT)/teller: modules = muster-config muster-store
$(OUT)/bank_test: modules = muster-sim gtest_main
$(OUT)/daemons $(OUT)/carrier: modules = muster
$(OUT)/reader: modules = muster-config muster-store

compile = $(CXX) -std=c++20 $(CXXFLAGS) $(shell pkg-config --cflags $(modules))

all: $(OUT)/reader $(OUT)/snippets.o $(frozen)

$(OUT)/%.o: 6725581b/%.cc
	$(compile) -c $< -o $@

$(OUT)/reader.o: reader.cpp $(wildcard stored/*.hpp)
	$(compile) -Wall -Wextra -c $< -o $@

$(frozen) $(OUT)/reader: %: %.o
	$(CXX) $(LDFLAGS) $< $(shell pkg-config --libs $(modules)) -o $@
