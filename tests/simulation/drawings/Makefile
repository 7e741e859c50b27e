# SPDX-License-Identifier: Apache-2.0
# g++ and clang evaluate arguments in different orders. This compares what the build of tests/simulation in BUILT draws
# with what the same sources draw when CXX compiles them. Their definitions take precedence over those in BUILT's archive.
# PKG_CONFIG_PATH must lead to the installation of the same build.
OUT ?= .
sources = $(wildcard ../*_scenario.cpp) ../scenario_names.cpp ../shards/drawing.cpp
flags = -std=c++20 -w -I../../../src $(shell pkg-config --cflags muster-sim fmt)
libraries = -Wl,--allow-multiple-definition $(BUILT)/libsimulation.a $(shell pkg-config --libs muster-sim fmt openssl) -lboost_json

compare:
	mkdir -p $(OUT)
	$(CXX) $(flags) $(addprefix -include ,$(sources)) -c print.cpp -o $(OUT)/own.o
	$(CXX) $(OUT)/own.o $(libraries) -o $(OUT)/own && $(OUT)/own >$(OUT)/own.txt
	$(BUILT)/print-scenarios >$(OUT)/built.txt
	diff $(OUT)/built.txt $(OUT)/own.txt
