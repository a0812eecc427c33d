cmake_minimum_required(VERSION 4.4)
# Lines and function names are what a backtrace and a profile need; all of -g
# takes a third more of the compiler's time.
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1 -DNDEBUG" CACHE STRING "")
# README's commands: the request path is as fast as the package's, and the rest
# compiles sooner.
set(CMAKE_CXX_FLAGS_QUICK "-O2 -DNDEBUG" CACHE STRING "")
project(queen VERSION 0.12.0 LANGUAGES CXX)

set(gcc_min 16)
if(CMAKE_CROSSCOMPILING)
  set(gcc_min 15) # neither Debian 12 nor conda-forge supplies a later cross compiler
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS gcc_min)
  message(FATAL_ERROR "Queen needs GCC ${gcc_min} or later, but ${CMAKE_CXX_COMPILER} is "
    "${CMAKE_CXX_COMPILER_VERSION}. Put a later one on the PATH, and delete ${CMAKE_BINARY_DIR}. "
    "See docs/hacking.md#the-toolchain.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/config/cmake)
include(QueenDependencies)
include(QueenLibrary)
include(QueenRuntime)

enable_testing()
# One library a folder; dependencies point down this list and never back
# (tests/tidy checks the includes as well).
add_subdirectory(config)
add_subdirectory(persistence)
add_subdirectory(raft)
add_subdirectory(actors)
add_subdirectory(net)
add_subdirectory(tests)
add_subdirectory(bench)
add_subdirectory(config/packaging)
include(QueenProfile)
