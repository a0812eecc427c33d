# One program for each library of the product. The folders mirror its sources.
foreach(library config persistence raft actors net)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${library}/*.cpp)
  queen_test(unit_${library} SOURCES ${sources} LIBS queen_${library} test_storage
    LABELS unit)
endforeach()
target_link_libraries(unit_net PRIVATE test_support)
target_compile_options(unit_raft PRIVATE $<$<CONFIG:Quick>:-Og>) # it simulates many clusters
queen_unit(unit_persistence persistence persistence)
queen_unit(unit_actors participants actors)
# It has all users of support/filled.hpp, whose templates are slow to compile.
queen_unit(unit_actors replication actors/replication actors/node actors/runtime
  actors/tenant_group actors/protocol actors/domain/operations_test.cpp)
queen_unit(unit_net net net)
# A separate program, because it replaces operator new.
queen_test(unit_cost SOURCES cost/step_work_test.cpp LIBS queen_actors test_storage
  LABELS unit)
queen_test(unit_bench SOURCES bench/report_test.cpp
  ${PROJECT_SOURCE_DIR}/bench/load/report.cpp LIBS fmt::fmt LABELS unit)
