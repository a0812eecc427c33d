# The client library and queenctl: parts by plain values, the tool as a process
# of its own, against a real node and against a small server that says whatever
# a test needs.
add_library(client_parts STATIC mock_server.cpp queenctl_runner.cpp)
target_link_libraries(client_parts PUBLIC catch_main queen_options Boost::headers)
target_compile_definitions(client_parts PRIVATE
  QUEENCTL_BINARY="$<TARGET_FILE:queenctl>")
queen_unity_build(client_parts)
add_dependencies(client_parts queenctl)
queen_test(client_units SOURCES address_test.cpp retry_test.cpp json_test.cpp
  arguments_test.cpp terminal_text_test.cpp help_test.cpp server_checks_test.cpp json_text_test.cpp
  effects_test.cpp quantities_test.cpp endpoint_health_test.cpp failures_test.cpp
  worker_tables_test.cpp failover_table_test.cpp requests_test.cpp held_queues_test.cpp
  5fca9ba/api_test.cpp
  LIBS queen_ctl LABELS unit client)
queen_test(client_tool SOURCES message_commands_test.cpp dlq_commands_test.cpp resource_commands_test.cpp
  tls_test.cpp cluster_test.cpp admin_commands_test.cpp
  token_commands_test.cpp
  LIBS client_parts test_broker queen_ctl LABELS client process)
queen_test_run(client_tool_production COMMAND client_tool LABELS client process
  ENVIRONMENT QUEEN_TEST_PROFILE=production)
queen_test(client_mocked SOURCES monitoring_commands_test.cpp config_test.cpp
  terminal_test.cpp interrupt_test.cpp failover_test.cpp options_test.cpp level_gate_test.cpp
  LIBS client_parts queen_ctl LABELS client)

# Whole processes, driven from Python.
add_executable(library_user library_user.cpp)
target_link_libraries(library_user PRIVATE Queen::client)
set(suites advice apply dead_letters flags messages operations output resubmit_plan safety
  work library jobs workflow_records workflows backup_commands credentials input_files reports
  server_check tail archive_commands bench webhook workflow_control format_level)
if(NOT QUEEN_SANITIZE) # an application would need the sanitizer's runtime
  list(APPEND suites install)
endif()
foreach(suite ${suites})
  add_test(NAME client_${suite} COMMAND /usr/bin/python3 -m pytest -q
    -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(client_${suite} PROPERTIES LABELS "client;process"
    TIMEOUT 600 ENVIRONMENT
    "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;LIBRARY_USER=$<TARGET_FILE:library_user>;QUEEN_BUILD=${CMAKE_BINARY_DIR};CXX=${CMAKE_CXX_COMPILER};PYTHONDONTWRITEBYTECODE=1")
endforeach()
