# The TypeScript SDK, its examples and its benchmark. They are built in a copy
# under the build directory, so that the sources stay clean.
find_program(QUEEN_NPM npm)
find_program(QUEEN_NODE NAMES node nodejs)
set(node_version 0)
if(QUEEN_NPM AND QUEEN_NODE)
  execute_process(COMMAND ${QUEEN_NODE} -p process.versions.node
    OUTPUT_VARIABLE node_version OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()
if(node_version VERSION_LESS 26 OR QUEEN_SANITIZE)
  add_test(NAME sdk_typescript COMMAND ${CMAKE_COMMAND} -E echo
    "skipped: needs npm, Node 26 or later, and a build without sanitizers, as do postgres_sdk and the conformance suites that use TypeScript")
  set_tests_properties(sdk_typescript PROPERTIES LABELS sdk
    SKIP_REGULAR_EXPRESSION skipped)
  return()
endif()

set(run ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_CURRENT_BINARY_DIR}/tree)
add_test(NAME sdk_typescript_build COMMAND ${run} build)
add_test(NAME sdk_typescript_lint COMMAND ${run} lint)
add_test(NAME sdk_typescript COMMAND ${run} test)
add_test(NAME sdk_typescript_bench COMMAND ${run} bench)
set_tests_properties(sdk_typescript_build PROPERTIES LABELS sdk TIMEOUT 900
  FIXTURES_SETUP sdk_typescript_tree)
set_tests_properties(sdk_typescript_lint PROPERTIES LABELS lint TIMEOUT 900
  FIXTURES_REQUIRED sdk_typescript_tree)
set_tests_properties(sdk_typescript sdk_typescript_bench PROPERTIES LABELS sdk TIMEOUT 1800
  COST 100 FIXTURES_REQUIRED sdk_typescript_tree
  ENVIRONMENT "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>")
queen_verify_only(sdk_typescript_bench)
