# The Go SDK. Each suite skips itself without a suitable toolchain.
if(QUEEN_SANITIZE)
  return()
endif()

function(queen_go_test name labels)
  add_test(NAME ${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run
    ${CMAKE_CURRENT_BINARY_DIR} ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 1800
    SKIP_RETURN_CODE 77
    ENVIRONMENT "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>")
endfunction()

# The build also compiles the standard library, once for all suites.
queen_go_test(sdk_go_build sdk build)
queen_go_test(sdk_go sdk test)
queen_go_test(sdk_go_jsonv2 sdk jsonv2)
queen_go_test(sdk_go_guide sdk guide)
queen_go_test(sdk_go_lint lint lint)
queen_go_test(conformance_go "sdk;conformance" conformance)
queen_go_test(postgres_go sdk postgres)
set_tests_properties(sdk_go_build PROPERTIES FIXTURES_SETUP sdk_go_driver)
set_tests_properties(sdk_go sdk_go_guide sdk_go_lint conformance_go postgres_go PROPERTIES
  FIXTURES_REQUIRED sdk_go_driver)
# Both run go vet, which analyzes the standard library unless the results are cached.
set_tests_properties(sdk_go_guide PROPERTIES DEPENDS sdk_go_lint)

get_property(typescript_tests DIRECTORY ../typescript PROPERTY TESTS)
if(sdk_typescript_build IN_LIST typescript_tests)
  queen_go_test(conformance_go_mixed "sdk;conformance" mixed
    --typescript-sdk=${CMAKE_BINARY_DIR}/tests/sdk/typescript/tree/net/sdk/typescript)
  set_tests_properties(conformance_go_mixed PROPERTIES
    FIXTURES_REQUIRED "sdk_go_driver;sdk_typescript_tree")
  set_tests_properties(conformance_go_mixed postgres_go PROPERTIES RESOURCE_LOCK gopath)
endif()
