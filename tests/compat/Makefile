# SPDX-License-Identifier: Apache-2.0
# Builds the programs of tests/compat/run against the installation in PKG_CONFIG_PATH.
OUT ?= .
objects = $(addprefix $(OUT)/,release_0f72c34.o release_5f064bc.o release_fafd130.o release_ad4706d8.o \
	release_ba81c75f.o release_7d27a532.o release_fbb22fe0.o release_3718619b.o release_ad02fc0d.o release_79109b28.o \
	release_7583252f.o release_65e92a14.o release_67d26e4f.o current.o shards_node.o)
modules = muster-sim
$(OUT)/release_fafd130: modules = muster-sim muster-config muster-platform
$(OUT)/release_ad4706d8 $(OUT)/release_fbb22fe0 $(OUT)/release_3718619b \
	$(OUT)/release_65e92a14 $(OUT)/release_67d26e4f: modules = muster-config muster-store
$(OUT)/release_ba81c75f $(OUT)/release_7d27a532 $(OUT)/release_ad02fc0d $(OUT)/release_79109b28 \
	$(OUT)/release_7583252f: modules = muster-sim muster-config muster-store

all: $(basename $(objects))

# Only on demand.
objects += $(OUT)/window_node.o $(OUT)/metadata_node.o
# These also link a release from install_release, which has no simulator.
$(OUT)/window_node $(OUT)/shards_node $(OUT)/metadata_node: modules = muster

compile = $(CXX) -std=c++20 -Wall -Wno-deprecated-declarations $(CXXFLAGS) $(shell pkg-config --cflags $(modules))

# For CXXFLAGS='-include OUT/compat.hpp'. No object depends on it, or each `make -B` would compile it again.
.PHONY: precompiled
precompiled:
	../../src/pch/precompile $(OUT)/compat.hpp pch/compat.hpp $(compile) -I.. \
		$(if $(findstring clang++,$(CXX)),-fpch-instantiate-templates)

$(objects): $(OUT)/%.o: %.cpp check.hpp
	$(compile) -c $< -o $@

$(basename $(objects)): %: %.o
	$(CXX) $(LDFLAGS) $< $(shell pkg-config --libs $(modules)) -o $@
