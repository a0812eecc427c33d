# The manual's billing application: its tutorial, a few seeds of the drill, and the restore runbook.
get_property(typescript_tests DIRECTORY ../sdk/typescript PROPERTY TESTS)
if(NOT sdk_typescript_build IN_LIST typescript_tests)
  return()
endif()
add_test(NAME drill COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_BINARY_DIR} 4)
add_test(NAME drill_further COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_BINARY_DIR} 12 23)
add_test(NAME drill_diagnoses COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_BINARY_DIR} 1
  --incidents hung-handlers mistyped-rate jobs-in-backoff renamed-group irregular-restore)
add_test(NAME drill_seek COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_BINARY_DIR} 1
  --retry-limit 3 --incidents one-customer-fails ledger-bug seek-back)
add_test(NAME drill_tutorial COMMAND /usr/bin/python3 -B -m pytest -q
  ${CMAKE_CURRENT_SOURCE_DIR} --ignore ${CMAKE_CURRENT_SOURCE_DIR}/runbook_test.py)
add_test(NAME drill_runbook COMMAND /usr/bin/python3 -B -m pytest -q -s
  ${CMAKE_CURRENT_SOURCE_DIR}/runbook_test.py)
set_tests_properties(drill drill_further drill_diagnoses drill_seek drill_tutorial drill_runbook
  PROPERTIES LABELS sdk TIMEOUT 1800
  FIXTURES_REQUIRED sdk_typescript_tree ENVIRONMENT
  "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;QUEEN_TYPESCRIPT_TREE=${CMAKE_BINARY_DIR}/tests/sdk/typescript/tree")
set_property(TEST drill_runbook APPEND PROPERTY ENVIRONMENT
  QUEEN_GO_STATISTICS=${CMAKE_BINARY_DIR}/tests/sdk/go/statistics)
set_tests_properties(drill drill_further drill_diagnoses drill_seek drill_runbook
  PROPERTIES SKIP_RETURN_CODE 77 FIXTURES_REQUIRED "sdk_go_driver;sdk_typescript_tree")
queen_verify_only(drill_further drill_seek drill_runbook)
