# Finds every package; config/scripts/install-packages installs them.
find_program(CCACHE ccache)
if(CCACHE)
  # A clone in another folder finds what this one compiled. Huge pages halve the
  # compiler's system time.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env
    GLIBC_TUNABLES=glibc.malloc.hugetlb=1 CCACHE_NOHASHDIR=1
    CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} ${CCACHE})
endif()
# A merged unit takes over 2 GiB to compile, so many cores could exhaust the memory.
cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR compilers_max "${memory_mib} / 2560")
if(compilers_max EQUAL 0)
  set(compilers_max 1)
endif()
set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers_max})
set(CMAKE_JOB_POOL_COMPILE compilers)
find_program(MOLD mold)
if(MOLD AND NOT CMAKE_CROSSCOMPILING)
  add_link_options(-fuse-ld=mold)
endif()

find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS url)
find_package(RapidJSON CONFIG REQUIRED)
# RapidJSON 1.1 has an unused operator that assigns to constants, which Clang rejects.
# clang-tidy uses this copy too.
block()
  find_path(original rapidjson/document.h HINTS ${RapidJSON_INCLUDE_DIRS} REQUIRED NO_CACHE)
  set(copy ${CMAKE_BINARY_DIR}/for-clang/rapidjson)
  file(COPY ${original}/rapidjson/ DESTINATION ${copy} PATTERN document.h EXCLUDE)
  file(READ ${original}/rapidjson/document.h text)
  string(REGEX REPLACE "GenericStringRef& operator=[^\n]*" "" text "${text}")
  file(GENERATE OUTPUT ${copy}/document.h CONTENT "${text}")
endblock()
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  set(RapidJSON_INCLUDE_DIRS ${CMAKE_BINARY_DIR}/for-clang)
endif()
# Its package would accept only the major version that is asked for.
find_package(RocksDB CONFIG REQUIRED)
if(RocksDB_VERSION VERSION_LESS 7.8)
  message(FATAL_ERROR "RocksDB 7.8 or later is required; found ${RocksDB_VERSION}")
endif()
option(QUEEN_STATIC_ROCKSDB "Link RocksDB statically, which makes calls into it cheaper" ON)
find_package(Catch2 REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(absl REQUIRED)

# CAF ships neither a CMake config nor a .pc file in Debian. The tsan preset
# points QUEEN_CAF_ROOT at a build of Debian's source with -fsanitize=thread.
set(QUEEN_CAF_ROOT "" CACHE PATH "Where to look for CAF before the system")
if(QUEEN_CAF_ROOT AND NOT EXISTS ${QUEEN_CAF_ROOT}) # the system's would be cached instead
  message(FATAL_ERROR "${QUEEN_CAF_ROOT} does not exist; run config/scripts/build-caf-tsan")
endif()
find_path(CAF_INCLUDE_DIR caf/all.hpp HINTS ${QUEEN_CAF_ROOT}/include REQUIRED)
find_library(CAF_CORE_LIBRARY caf_core HINTS ${QUEEN_CAF_ROOT}/lib REQUIRED)
add_library(CAF::core SHARED IMPORTED)
set_target_properties(CAF::core PROPERTIES IMPORTED_LOCATION ${CAF_CORE_LIBRARY})
target_include_directories(CAF::core SYSTEM INTERFACE ${CAF_INCLUDE_DIR})
target_link_libraries(CAF::core INTERFACE Threads::Threads)

# Its CMake package asks for libraries that only its own server needs.
find_library(PROMETHEUS_LIBRARY prometheus-cpp-core REQUIRED)
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED)
find_library(XXHASH_LIBRARY xxhash REQUIRED)
find_library(ZSTD_LIBRARY zstd REQUIRED)
# Debian's shared jemalloc reaches its thread cache through __tls_get_addr on
# every allocation, so the static one is faster.
find_library(JEMALLOC_STATIC_LIBRARY jemalloc_pic REQUIRED)
