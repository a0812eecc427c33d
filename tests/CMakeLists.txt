# Optimizing tests would take longer than running them.
add_compile_options(-O0)
# catch_main: Catch2's own main, and where the sources are.
add_library(catch_main STATIC support/source_dir.cpp)
target_compile_definitions(catch_main PRIVATE QUEEN_SOURCE_DIR="${CMAKE_SOURCE_DIR}"
  PUBLIC CATCH_CONFIG_FAST_COMPILE)
target_link_libraries(catch_main PUBLIC Catch2::Catch2WithMain queen_options)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  target_include_directories(catch_main PUBLIC support/catch2_v3)
endif()
add_library(optimized_string STATIC support/optimized_string.cpp)
target_link_libraries(optimized_string PRIVATE queen_options)
target_compile_options(optimized_string PRIVATE -O2)
if(CMAKE_BUILD_TYPE STREQUAL Quick)
  target_link_libraries(catch_main INTERFACE optimized_string)
  target_compile_options(optimized_string INTERFACE
    "SHELL:-include ${CMAKE_CURRENT_SOURCE_DIR}/support/optimized_string.hpp"
    $<$<CXX_COMPILER_ID:GNU>:-ffold-simple-inlines>)
endif()
add_subdirectory(support)
# A command prefix for suites that start many nodes and do not test the disk.
set(in_memory ${CMAKE_CURRENT_SOURCE_DIR}/support/in-memory)
# The broker for such suites; see support/sparse_zeros.cpp. A script preloads that library,
# because the SDKs' test brokers do not inherit the environment.
set(sparse_queend ${CMAKE_CURRENT_BINARY_DIR}/support/sparse/queend)
file(GENERATE OUTPUT ${sparse_queend} CONTENT "#!/bin/sh
LD_PRELOAD=\"$LD_PRELOAD $<TARGET_FILE:sparse_zeros>\" exec $<TARGET_FILE:queend> \"$@\"
" FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE WORLD_READ WORLD_EXECUTE)
if(QUEEN_SANITIZE) # a sanitizer's runtime must be loaded first
  set(sparse_queend $<TARGET_FILE:queend>)
endif()
foreach(layer docs tidy unit wire sim process fuzz client console packaging monitoring
    model compatibility deployment acceptance archive sdk/typescript sdk/python
    conformance postgres sdk/go drill)
  add_subdirectory(${layer})
endforeach()
include(core.cmake)
if(QUEEN_SANITIZE MATCHES address) # like the product, because -O1 compiles much more slowly
  target_compile_options(sim_world PRIVATE -Og)
endif()

# What config/scripts/check builds and runs. Its small runs exist only with `ctest -C check`.
# It leaves the cases with the tag [long] to `config/scripts/test --all`.
set(whole unit_config unit_persistence unit_raft unit_actors unit_net client_units wire)
add_custom_target(check_programs DEPENDS ${whole} queen_sim)
function(queen_check name)
  add_test(NAME check_${name} CONFIGURATIONS check COMMAND ${in_memory} ${ARGN})
  set_tests_properties(check_${name} PROPERTIES LABELS check TIMEOUT 600
    ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>")
endfunction()
foreach(program ${whole})
  queen_check(${program} $<TARGET_FILE:${program}> "~[long]~[.]")
endforeach()
queen_check(model /usr/bin/python3 -B -m pytest -q -p no:cacheprovider
  ${CMAKE_CURRENT_SOURCE_DIR}/model/model_test.py -k all_features)
queen_check(sim $<TARGET_FILE:queen_sim> --seeds 1..60)
queen_check(sim_disasters $<TARGET_FILE:queen_sim> --disasters --seeds 1..30)
