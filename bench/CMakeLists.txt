# The load generator links nothing of the broker. The scenarios in sdk/ use the client
# library; the others write their own requests, to leave the cores to the broker.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
add_executable(queen_bench ${sources})
target_link_libraries(queen_bench PRIVATE queen_options queen_client Boost::headers
  Threads::Threads fmt::fmt)
queen_unity_build(queen_bench)

# Every scenario for a moment: its answers are checked, its speed is not.
add_test(NAME bench_smoke
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/smoke $<TARGET_FILE:queen_bench>)
set_tests_properties(bench_smoke PROPERTIES LABELS process TIMEOUT 300)
if(QUEEN_SANITIZE)
  set_tests_properties(bench_smoke PROPERTIES TIMEOUT 1800)
endif()
