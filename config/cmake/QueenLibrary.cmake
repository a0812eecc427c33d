# The warnings, definitions and sanitizers that every target of ours shares.
set(QUEEN_SANITIZE "" CACHE STRING "address,undefined or thread")
option(QUEEN_WERROR "Treat warnings as errors, as the presets and CI do" OFF)
if(QUEEN_WERROR)
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_SOURCE_DIR}/config/scripts/fail-on-warning)
endif()
string(REPLACE , _ sanitizers "${QUEEN_SANITIZE}") # a comma would split a generator expression
add_library(queen_options INTERFACE)
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  # Warnings are checked with GCC, and by clang-tidy.
  target_compile_options(queen_options INTERFACE -w)
else()
  target_compile_options(queen_options INTERFACE -Wall -Wextra
    # GCC takes the heap buffer of a small_vector for the inline one.
    -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread
    # Debian's RapidJSON has an unused operator that assigns to constants.
    -Wno-template-body
    # Debian's Abseil includes <ciso646>, which warns that it is no longer standard.
    -Wno-cpp
    # In a unit, GCC takes sources for headers, which must not have local types.
    -Wno-subobject-linkage
    # Below -O2 and with sanitizers, an empty std::optional looks uninitialized.
    $<$<OR:$<CONFIG:Quick>,$<BOOL:${sanitizers}>>:-Wno-maybe-uninitialized>
    # The compiler collects no garbage below 1 GiB.
    --param=ggc-min-heapsize=1048576)
endif()
# Members of different architectures must compute the same results. On Arm, `char` would be
# unsigned, and a multiplication and an addition would be rounded as one operation.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_compile_options(-fsigned-char -ffp-contract=off -Wno-psabi)
endif()
# A step makes a thousand calls of memcpy and the like.
target_compile_options(queen_options INTERFACE -fno-plt)
# With relative names in __FILE__, clones share the compiler cache.
target_compile_options(queen_options INTERFACE -fmacro-prefix-map=${CMAKE_SOURCE_DIR}/=)
target_compile_definitions(queen_options INTERFACE
  BOOST_ASIO_NO_DEPRECATED RAPIDJSON_HAS_STDSTRING=1)
target_include_directories(queen_options INTERFACE ${CMAKE_SOURCE_DIR})
target_include_directories(queen_options SYSTEM INTERFACE ${RapidJSON_INCLUDE_DIRS})
if(QUEEN_SANITIZE)
  target_compile_options(queen_options INTERFACE
    -fsanitize=${QUEEN_SANITIZE} -fno-omit-frame-pointer)
  target_link_options(queen_options INTERFACE -fsanitize=${QUEEN_SANITIZE})
  if(QUEEN_SANITIZE MATCHES thread)
    # Asio has fences, which the sanitizer does not know; its mutexes order the
    # same things.
    target_compile_options(queen_options INTERFACE -Wno-tsan)
  endif()
endif()

# queen_unity_build(<target>): compiles the sources of each folder as one unit,
# because parsing headers takes most of the time of a single file. File-local
# names must therefore be unique within a unit. Each test file has its own
# namespace for that reason.
option(QUEEN_UNITY_BUILD "Compile the sources of a folder together" ON)
function(queen_unity_build target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${QUEEN_UNITY_BUILD}
    UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source)
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${source})
    cmake_path(GET path PARENT_PATH folder)
    string(MAKE_C_IDENTIFIER ${folder} group)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# queen_unit(<target> <name> [COLD] <path>...): compiles the given folders and files
# as one unit, whatever an earlier call said about them. Each unit spends over ten seconds
# on headers and their templates, and should stay under two minutes so that an edit rebuilds soon.
# COLD marks code off the request path, which a Quick build optimizes less.
function(queen_unit target name)
  cmake_parse_arguments(UNIT COLD "" "" ${ARGN})
  foreach(path ${UNIT_UNPARSED_ARGUMENTS})
    cmake_path(ABSOLUTE_PATH path NORMALIZE)
    if(NOT EXISTS ${path})
      message(FATAL_ERROR "unit ${name} of ${target} names ${path}, which does not exist")
    elseif(IS_DIRECTORY ${path})
      file(GLOB_RECURSE path ${path}/*.cpp)
    endif()
    set_source_files_properties(${path} PROPERTIES UNITY_GROUP ${name})
  endforeach()
  if(UNIT_COLD)
    set_source_files_properties(
      ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/Unity/unity_${name}_cxx.cxx
      PROPERTIES COMPILE_OPTIONS $<$<CONFIG:Quick>:-O1>)
  endif()
endfunction()

# queen_library(<name> [FOLDERS <folder>...] [EXCLUDE <source>...] LIBS <library>...):
# a static library of every .cpp below the folders (default: the current one).
function(queen_library name)
  cmake_parse_arguments(LIBRARY "" "" "FOLDERS;EXCLUDE;LIBS" ${ARGN})
  set(patterns *.cpp)
  if(LIBRARY_FOLDERS)
    list(TRANSFORM LIBRARY_FOLDERS APPEND /*.cpp OUTPUT_VARIABLE patterns)
  endif()
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}
    ${patterns})
  list(REMOVE_ITEM sources ${LIBRARY_EXCLUDE})
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PUBLIC queen_options ${LIBRARY_LIBS})
  queen_unity_build(${name})
endfunction()

# queen_test_program(<name> SOURCES <source>... LIBS <library>...): a Catch2 binary.
function(queen_test_program name)
  cmake_parse_arguments(T "" "" "SOURCES;LIBS" ${ARGN})
  add_executable(${name} ${T_SOURCES})
  queen_unity_build(${name})
  target_link_libraries(${name} PRIVATE catch_main ${T_LIBS} queen_options)
endfunction()

# queen_test_run(<name> COMMAND <program> <argument>... LABELS <label>...
#   [ENVIRONMENT <variable=value>...]): registers one run of a test program.
function(queen_test_run name)
  cmake_parse_arguments(T "" "" "COMMAND;LABELS;ENVIRONMENT" ${ARGN})
  add_test(NAME ${name} COMMAND ${T_COMMAND})
  set(seconds_max 1500) # six suites share two cores
  if(QUEEN_SANITIZE)
    set(seconds_max 3600) # the simulator runs more than ten times slower
  endif()
  set_tests_properties(${name} PROPERTIES LABELS "${T_LABELS}"
    ENVIRONMENT "${T_ENVIRONMENT}" TIMEOUT ${seconds_max})
endfunction()

# queen_test(<name> SOURCES <source>... LIBS <library>... LABELS <label>...): a
# test program that is run whole.
function(queen_test name)
  cmake_parse_arguments(T "" "" "SOURCES;LIBS;LABELS" ${ARGN})
  queen_test_program(${name} SOURCES ${T_SOURCES} LIBS ${T_LIBS})
  queen_test_run(${name} COMMAND ${name} LABELS ${T_LABELS})
endfunction()

# queen_verify_only(<name>...): leaves these suites out of CI. config/scripts/soak runs them,
# and finds them by these calls, so write their names out.
function(queen_verify_only)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS verify)
endfunction()
