# The outbox and the inbox, against real PostgreSQL and PgBouncer servers.
if(QUEEN_SANITIZE) # instrumentation distorts memory and CPU
  set(relay_selection -k "not bounded_memory")
endif()
add_test(NAME postgres_relay COMMAND /usr/bin/python3 -m pytest -q
  ${CMAKE_CURRENT_SOURCE_DIR}/relay ${relay_selection})
set_tests_properties(postgres_relay PROPERTIES LABELS process TIMEOUT 600 ENVIRONMENT
  "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONDONTWRITEBYTECODE=1")

# ../sdk/typescript builds the package only with a suitable Node and without sanitizers.
get_property(typescript_tests DIRECTORY ../sdk/typescript PROPERTY TESTS)
if(sdk_typescript_build IN_LIST typescript_tests)
  set(tree ${CMAKE_BINARY_DIR}/tests/sdk/typescript/tree)
  set(suite ${CMAKE_CURRENT_SOURCE_DIR}/sdk)
  # CI runs these for blocking Python.
  set(repeats "asyncio and (inbox_test or publishing_test or repeats_test or undo_test)")
  add_test(NAME postgres_sdk COMMAND /usr/bin/python3 -B -m pytest -q ${suite}
    --ignore ${suite}/crash_test.py -k "not (${repeats})")
  add_test(NAME postgres_sdk_repeats COMMAND /usr/bin/python3 -B -m pytest -q ${suite}
    -k ${repeats})
  add_test(NAME postgres_sdk_crashes COMMAND /usr/bin/python3 -B -m pytest -q
    ${suite}/crash_test.py)
  set_tests_properties(postgres_sdk postgres_sdk_repeats postgres_sdk_crashes PROPERTIES LABELS sdk
    TIMEOUT 3600 FIXTURES_REQUIRED sdk_typescript_tree ENVIRONMENT
    "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;QUEEN_TYPESCRIPT_TREE=${tree}")
  set_tests_properties(postgres_sdk PROPERTIES COST 100) # too long to start last
  queen_verify_only(postgres_sdk_repeats)
  add_test(NAME postgres_sdk_lint COMMAND ${suite}/lint ${tree}/net/sdk/typescript)
  set_tests_properties(postgres_sdk_lint PROPERTIES LABELS lint
    FIXTURES_REQUIRED sdk_typescript_tree)
endif()
