# The outbox and the inbox, against real PostgreSQL and PgBouncer servers.
if(QUEEN_SANITIZE) # instrumentation distorts memory and CPU
  set(relay_selection -k "not bounded_memory")
endif()
add_test(NAME postgres_relay COMMAND /usr/bin/python3 -m pytest -q
  ${CMAKE_CURRENT_SOURCE_DIR}/relay ${relay_selection})
set_tests_properties(postgres_relay PROPERTIES LABELS process TIMEOUT 600 ENVIRONMENT
  "QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONDONTWRITEBYTECODE=1")
