# The load generator links nothing of the broker or its SDK. It writes its own requests, to leave
# the cores to the broker.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/load/*.cpp)
add_executable(queen_bench ${sources})
target_link_libraries(queen_bench PRIVATE queen_options Boost::headers
  Threads::Threads fmt::fmt)
queen_unity_build(queen_bench)
queen_unit(queen_bench load COLD load)

# Every scenario for a moment: its answers are checked, its speed is not.
add_test(NAME bench_smoke
  COMMAND env BUILD=${CMAKE_BINARY_DIR} QUEEND=$<TARGET_FILE:queend>
  ${CMAKE_CURRENT_SOURCE_DIR}/run smoke)
set_tests_properties(bench_smoke PROPERTIES LABELS process TIMEOUT 300)
if(QUEEN_SANITIZE)
  set_tests_properties(bench_smoke PROPERTIES TIMEOUT 1800)
endif()
queen_verify_only(bench_smoke)
