# The outbox and the inbox, against real PostgreSQL and PgBouncer servers.
add_test(NAME postgres_relay COMMAND /usr/bin/python3 -m pytest -q
  ${CMAKE_CURRENT_SOURCE_DIR}/relay)
set_tests_properties(postgres_relay PROPERTIES LABELS process TIMEOUT 600 ENVIRONMENT
  "QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONDONTWRITEBYTECODE=1")
