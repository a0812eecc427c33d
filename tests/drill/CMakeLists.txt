# The manual's billing application: its tutorial, and a few seeds of the drill.
get_property(typescript_tests DIRECTORY ../sdk/typescript PROPERTY TESTS)
if(NOT sdk_typescript_build IN_LIST typescript_tests)
  return()
endif()
add_test(NAME drill COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_BINARY_DIR} 4)
add_test(NAME drill_further COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_BINARY_DIR} 12 23)
add_test(NAME drill_diagnoses COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_BINARY_DIR} 1
  --incidents hung-handlers mistyped-rate jobs-in-backoff renamed-group irregular-restore)
add_test(NAME drill_tutorial COMMAND /usr/bin/python3 -B -m pytest -q
  ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(drill drill_further drill_diagnoses drill_tutorial PROPERTIES LABELS sdk TIMEOUT 1800
  FIXTURES_REQUIRED sdk_typescript_tree ENVIRONMENT
  "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;QUEEN_TYPESCRIPT_TREE=${CMAKE_BINARY_DIR}/tests/sdk/typescript/tree")
set_tests_properties(drill drill_further drill_diagnoses PROPERTIES SKIP_RETURN_CODE 77
  FIXTURES_REQUIRED "sdk_go_driver;sdk_typescript_tree")
queen_verify_only(drill_further)
