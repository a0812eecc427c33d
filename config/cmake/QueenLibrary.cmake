# The warnings, definitions and sanitizers that every target of ours shares.
set(QUEEN_SANITIZE "" CACHE STRING "address,undefined or thread")
add_library(queen_options INTERFACE)
# ccache understands a precompiled header only with the last of these.
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  # Warnings are checked with GCC, and by clang-tidy.
  target_compile_options(queen_options INTERFACE -w -fpch-instantiate-templates)
else()
target_compile_options(queen_options INTERFACE -Wall -Wextra -Werror
  -fpch-preprocess
  # GCC 12 reports its own std::string's operator+ when it comes out of a
  # precompiled header (GCC bug 105329).
  -Wno-array-bounds -Wno-restrict -Wno-stringop-overflow)
endif()
target_compile_definitions(queen_options INTERFACE
  BOOST_ASIO_NO_DEPRECATED RAPIDJSON_HAS_STDSTRING=1)
target_include_directories(queen_options INTERFACE ${CMAKE_SOURCE_DIR})
target_include_directories(queen_options SYSTEM INTERFACE ${RapidJSON_INCLUDE_DIRS})
if(QUEEN_SANITIZE)
  # Instrumented, an empty std::optional looks uninitialized to GCC 12.
  target_compile_options(queen_options INTERFACE -Wno-maybe-uninitialized)
  target_compile_options(queen_options INTERFACE
    -fsanitize=${QUEEN_SANITIZE} -fno-omit-frame-pointer)
  target_link_options(queen_options INTERFACE -fsanitize=${QUEEN_SANITIZE})
  if(QUEEN_SANITIZE MATCHES thread)
    # Asio has fences, which the sanitizer does not know; its mutexes order the
    # same things.
    target_compile_options(queen_options INTERFACE -Wno-tsan)
  endif()
  if(QUEEN_SANITIZE MATCHES undefined)
    # A null reference inside a CAF 0.17 header (init_fun_factory.hpp), harmless.
    target_compile_options(queen_options INTERFACE -fno-sanitize=null)
  endif()
endif()

# queen_library(<name> <dependency>...): every .cpp below the current folder, but
# for folders that have a CMakeLists.txt of their own.
function(queen_library name)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
  file(GLOB others CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
  foreach(other ${others})
    cmake_path(GET other PARENT_PATH folder)
    list(FILTER sources EXCLUDE REGEX "^${folder}/")
  endforeach()
  list(FILTER sources EXCLUDE REGEX "/queen[a-z_]+[.]cpp$") # the mains
  if(sources)
    add_library(${name} STATIC ${sources})
    target_link_libraries(${name} PUBLIC queen_options ${ARGN})
  else()
    add_library(${name} INTERFACE)
    target_link_libraries(${name} INTERFACE queen_options ${ARGN})
  endif()
endfunction()

# queen_unity_build(<target>): compiles the sources of a folder together, because
# parsing CAF and Asio takes most of the time of a single file. File-local names
# must be unique within such a unit; queen_unity_group moves sources to another.
option(QUEEN_UNITY_BUILD "Compile the sources of a folder together" ON)
function(queen_unity_build target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${QUEEN_UNITY_BUILD}
    UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${source})
    cmake_path(GET path PARENT_PATH folder)
    string(MAKE_C_IDENTIFIER ${folder} group)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# queen_unity_group(<group> <folder> <source name without .cpp>...)
function(queen_unity_group group folder)
  foreach(name ${ARGN})
    set_source_files_properties(${folder}/${name}.cpp PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# queen_test(<name> <source> LIBS <library>... [LABELS ...]): one Catch2 binary.
function(queen_test name)
  cmake_parse_arguments(T "" "" "SOURCES;LIBS;LABELS" ${ARGN})
  add_executable(${name} ${T_SOURCES})
  target_link_libraries(${name} PRIVATE catch_main ${T_LIBS} queen_options)
  if(QUEEN_SANITIZE)
    # GCC 12 takes what the sanitizers add to std::regex and std::optional for
    # reads of nothing.
    target_compile_options(${name} PRIVATE -Wno-maybe-uninitialized)
  endif()
  # Optimizing Catch2's macros would take longer than running the tests.
  if(NOT CMAKE_BUILD_TYPE STREQUAL Debug)
    target_compile_options(${name} PRIVATE -O0)
  endif()
  add_test(NAME ${name} COMMAND ${name})
  set(seconds_max 400) # the slowest takes 90
  if(QUEEN_SANITIZE)
    set(seconds_max 1800)
  endif()
  set_tests_properties(${name} PROPERTIES LABELS "${T_LABELS}"
    TIMEOUT ${seconds_max})
endfunction()
