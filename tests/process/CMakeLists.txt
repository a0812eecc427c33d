add_library(process_parts STATIC ledger.cpp steps.cpp caller.cpp histories.cpp
  load.cpp backups.cpp
  keys_history.cpp queue_history.cpp timers_history.cpp)
target_link_libraries(process_parts PUBLIC test_broker sim_checkers)
# One binary a subject, so that ctest runs them side by side.
foreach(subject step crash pipeline conflict damage edge scale docs bad_input
    retention cluster groups released growing format binary
    encryption repair access backup inspection operators)
  queen_test(process_${subject} SOURCES ${subject}_test.cpp
    LIBS process_parts LABELS process)
endforeach()
# And with as many threads as on a large machine.
foreach(subject step crash access cluster)
  add_test(NAME process_${subject}_many_cores COMMAND process_${subject})
  get_test_property(process_${subject} TIMEOUT seconds_max)
  math(EXPR seconds_max "${seconds_max} * 3 / 2")
  set_tests_properties(process_${subject}_many_cores PROPERTIES LABELS process
    TIMEOUT ${seconds_max} ENVIRONMENT QUEEN_TEST_CORES=12)
endforeach()
add_dependencies(process_docs queenctl) # whose page has commands, too
target_link_libraries(process_binary PRIVATE test_support)
target_link_libraries(process_access PRIVATE test_support)
target_link_libraries(process_operators PRIVATE test_support)
# Whole nodes, but in its own process: it looks into their stores.
queen_test(process_snapshot SOURCES snapshot_test.cpp LIBS queen_net LABELS process)
