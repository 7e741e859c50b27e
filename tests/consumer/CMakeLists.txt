# A user's CMake project: it knows muster only through its config package (CMAKE_PREFIX_PATH).
cmake_minimum_required(VERSION 3.20)
project(muster_user CXX)
find_package(muster 0.1 CONFIG REQUIRED)
add_executable(program "${PROGRAM}")
target_link_libraries(program PRIVATE muster::muster)
if(NOT TARGET muster::sim OR NOT TARGET muster::config)
  message(FATAL_ERROR "there is no muster::sim or no muster::config")
endif()
