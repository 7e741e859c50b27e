# SPDX-License-Identifier: Apache-2.0
# A user's program with Protocol Buffers. It finds muster through pkg-config.
#   make BUILD=DIR all lint
BUILD ?= .
CLANG_TIDY ?= $(shell command -v clang-tidy-22 || command -v clang-tidy-16 || echo clang-tidy)
SERIALIZER = ../../src/examples/protobuf/serializer.hpp

CXXFLAGS += -std=c++20 -Wall -Wextra -Werror -isystem $(BUILD) $(shell pkg-config --cflags muster protobuf gtest_main)
LDLIBS += $(shell pkg-config --libs muster protobuf gtest_main)

all: $(BUILD)/protobuf_test

$(BUILD)/protobuf_test: $(BUILD)/protobuf_test.o $(BUILD)/awards.pb.o
	$(CXX) $(LDFLAGS) $^ $(LDLIBS) -o $@

$(BUILD)/protobuf_test.o: protobuf_test.cpp $(BUILD)/awards.pb.cc $(SERIALIZER)
	$(CXX) $(CXXFLAGS) -c $< -o $@

$(BUILD)/awards.pb.o: $(BUILD)/awards.pb.cc
	$(CXX) $(CXXFLAGS) -w -c $< -o $@

$(BUILD)/awards.pb.cc: awards.proto
	protoc --cpp_out=$(BUILD) $<

lint: protobuf_test.cpp $(BUILD)/awards.pb.cc $(SERIALIZER)
	$(CLANG_TIDY) --quiet '--checks=-clang-analyzer-*' '--warnings-as-errors=*' '--header-filter=examples/protobuf/' $< -- $(CXXFLAGS)

.PHONY: all lint
