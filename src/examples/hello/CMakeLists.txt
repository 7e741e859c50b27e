# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 3.20)
project(hello CXX)
find_package(muster CONFIG REQUIRED)
add_executable(hello hello.cpp)
target_link_libraries(hello PRIVATE muster::config)
