# SPDX-License-Identifier: Apache-2.0
# make OUT=FOLDER SOURCE=node.cpp MACROS=-D..: builds FOLDER/program against the libmuster that pkg-config finds.
$(OUT)/program: $(OUT)/program.o
	$(CXX) $< $(shell pkg-config --libs muster) -luring \
		-Wl,--gc-sections,-rpath,$(shell pkg-config --variable=libraries_at muster) -o $@

$(OUT)/program.o: $(SOURCE)
	$(CXX) -std=c++20 $(MACROS) $(shell pkg-config --cflags muster) -c $< -o $@
