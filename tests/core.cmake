# The core tier, which config/scripts/test runs without arguments: a selection from
# the other suites that covers every part of the product. Its entries exist only with
# `ctest -C core`. With its compilation, it may take at most 1.2 times the CPU time of
# config/scripts/run, so remove as much as you add.
add_custom_target(core_programs DEPENDS queend queenctl wire queen_sim conformance_driver
  library_user client_units client_tool client_mocked unit_config unit_raft unit_persistence
  process)

set(source_dir ${CMAKE_CURRENT_SOURCE_DIR})
set(binary_dir ${CMAKE_CURRENT_BINARY_DIR})
set(tree ${binary_dir}/sdk/typescript/tree)
set(typescript --driver=typescript --typescript-sdk=${tree}/net/sdk/typescript)
set(pytest /usr/bin/python3 -m pytest -q -p no:asyncio)
set(environment QUEEND=${sparse_queend} QUEENCTL=$<TARGET_FILE:queenctl>
  WORSE_MACHINE_LIBRARY=$<TARGET_FILE:worse_machine> QUEEN_TYPESCRIPT_TREE=${tree}
  LIBRARY_USER=$<TARGET_FILE:library_user> QUEEN_GO_RACE=0 PYTHONDONTWRITEBYTECODE=1)

# queen_core(<name> <command>... [FILES <pattern> <stem>...] [AFTER <name>]): each stem
# replaces the % of the pattern, and that file is appended to the command. A missing
# file is an error in every build, because CI runs the whole suites instead of these.
function(queen_core name)
  cmake_parse_arguments(CORE "" AFTER FILES ${ARGN})
  set(command ${CORE_UNPARSED_ARGUMENTS})
  list(POP_FRONT CORE_FILES pattern)
  foreach(stem ${CORE_FILES})
    string(REPLACE % ${stem} path ${source_dir}/${pattern})
    if(NOT EXISTS ${path})
      message(FATAL_ERROR "core_${name} names ${path}, which does not exist")
    endif()
    list(APPEND command ${path})
  endforeach()
  add_test(NAME core_${name} CONFIGURATIONS core COMMAND ${in_memory} ${command})
  set_tests_properties(core_${name} PROPERTIES LABELS core TIMEOUT 3600 SKIP_RETURN_CODE 77
    ENVIRONMENT "${environment}" FIXTURES_SETUP ${name} FIXTURES_REQUIRED "${CORE_AFTER}")
endfunction()

function(queen_core_skip name requirement)
  queen_core(${name} sh -c "echo 'skipped: needs ${requirement}' && exit 77")
endfunction()

# queen_core_except(<variable> <expression>...) sets the pytest options that leave out the
# matching tests. It is for those that take seconds of CPU time to check a single rule, and for
# cases that differ little from one that remains.
function(queen_core_except variable)
  list(JOIN ARGN " or " expressions)
  set(${variable} -k "not (${expressions})" PARENT_SCOPE)
endfunction()

# queen_core_only(<variable> <expression>...) selects the matching tests of expensive files.
function(queen_core_only variable)
  list(JOIN ARGN " or " expressions)
  set(${variable} -k "${expressions}" PARENT_SCOPE)
endfunction()

# The SDKs and the workflow engines
queen_core_except(affordable 300_orders)
set(main_scenarios ${affordable} FILES conformance/scenarios/%_test.py buffers client consume
  contention deployment failures identity jobs leases missing_queues named_jobs format_level
  requests steps values)
# TypeScript has cheaper unit tests of these subjects.
set(scenarios ${main_scenarios} attempts full_queues locks named_pops outages routing shutdown)
queen_core_except(affordable crashes_five_workers over_a_limit "spares_an_exempt and True"
  "carried_signals and entries" stamps_ahead
  # These need many messages, runs or brokers.
  loop_with_restart revokes_more_tasks stores_all_replies behind_128_sleeps
  deadline_follows_the_backlog cannot_fail_a_blocked loser_finds_its_signal recover_together
  hold_up_no_function retried_runs_of_a_schedule starts_again_has_the_same_keys older_resume
  only_a_key_that_lost_history
  # These check only a warning.
  is_logged says_so_once
  # Another case of each of these tests remains.
  "every_order and first" "hides_no_deadline and 128" "older_clients_request and not timed"
  "moves_in_concurrent and True" "moved_operation and recursion" "loses_its_result and not task"
  "retry_never_applies and (failure or queue)" "repeated_a_day_later and not working"
  "reaches_a_grandchild and cancel" "outlasts_its_record and workers"
  "stalled_in_its_first_turn and not parent" "not_wait_for_a_full_queue and turn"
  "waits_to_start_again_refuses and False" "replayed_request_applies and again"
  "old_scheduled_run and False" "more_queued_children and not cancel")
# The scenarios above cover TLS and tokens, and each stop of a worker costs several handshakes.
set(workflows --plain ${affordable} FILES conformance/workflows/%_test.py bad_input formats
  late_repair native_races operations redelivery repair requests restore run_failures stopping
  tasks time versions)
set(go ${source_dir}/sdk/go/run ${binary_dir}/sdk/go/core)
queen_core(go_build ${go} build)
queen_core(go ${go} pytest ${scenarios} AFTER go_build)
queen_core(go_units ${go} units AFTER go_build)
queen_core(cpp_units $<TARGET_FILE:client_units>)
queen_core(cpp ${pytest} --driver=cpp --cpp-driver=$<TARGET_FILE:conformance_driver> ${scenarios})
queen_core(python ${pytest} --driver=blocking ${scenarios})
queen_core(python_units ${source_dir}/sdk/python/run FILES sdk/python/test_%.py
  bounds broker_fixture cancellation client client_loops client_parts decisions engine_capacity
  engine_functions engine_limits engine_reads engine_record engine_replay engine_rules engine_turns
  failover_table inbox_parts inbox_transactions jobs language long_fractions long_workflows
  operating option_effects options public_api responses runtimes schemas tracing turn_table values
  worker worker_batches worker_parts worker_tables workflow_results workflows)
queen_core(python_workflows ${pytest} --driver=asyncio ${workflows})
get_property(typescript_tests DIRECTORY sdk/typescript PROPERTY TESTS)
if(sdk_typescript_build IN_LIST typescript_tests)
  set(run ${source_dir}/sdk/typescript/run ${tree})
  queen_core(typescript_build ${run} build)
  queen_core(typescript ${pytest} ${typescript} ${main_scenarios} AFTER typescript_build)
  queen_core(typescript_units ${run} files FILES ../net/sdk/typescript/test/%.test.mjs
    api arguments attempts bulk-writes client commit-plan connections consume defaults failover flow
    full-queue guide-examples http-handler in-flight inbox jobs json keeper keeper-thread level
    lock long-fractions memoize operating options outbox poller replay responses result-waiter
    shared-timeout shutdown start-window tenants test-broker tracing transport values worker
    worker-decisions worker-tables workflow workflow-client workflow-decisions workflow-parts
    workflow-records AFTER typescript_build)
  queen_core(typescript_workflows ${pytest} ${typescript} ${workflows} AFTER typescript_build)
  get_directory_property(seeds DIRECTORY conformance DEFINITION workflow_seeds)
  list(SUBLIST seeds 0 3 seeds)
  foreach(language python typescript)
    queen_core(${language}_simulator ${source_dir}/conformance/workflows/simulator/run
      ${CMAKE_BINARY_DIR} ${language} ${seeds} --typescript-sdk=${tree}/net/sdk/typescript
      AFTER typescript_build)
  endforeach()
  queen_core(cluster ${pytest} ${typescript} FILES conformance/scenarios/%_test.py cluster
    AFTER typescript_build)
  queen_core_except(affordable asyncio each_line_is_booked rows_without_content
    repeated_chain loop_without_delays hook_has_undone hook_undoes old_replay lost_work
    outside_a_transaction loop_that_starts_twice first_expiry unless_an_older_sdk
    outage_leaves_no_dead_letter "undo_test and not retry_after_an_undo"
    "retry_after_an_undo and not (producer and error or business and hook)"
    "caught_error_fails and once and not (violation or disconnect)"
    "conflict_of_its_hook and not propagate")
  queen_core(inbox ${pytest} ${affordable}
    FILES postgres/sdk/%_test.py autocommit cursors end_to_end inbox publishing released_inbox
    repeats shared_state undo AFTER typescript_build)
else()
  queen_core(cluster ${pytest} --driver=blocking FILES conformance/scenarios/%_test.py cluster)
  queen_core_skip(typescript "npm and Node 26, as do the workflow simulator and the inbox")
endif()

# The console
if(TARGET console_tests)
  add_dependencies(core_programs console_tests)
  get_directory_property(chromium DIRECTORY console DEFINITION QUEEN_CHROMIUM)
  queen_core(console env QUEEN_TEST_CHROMIUM=${chromium} QUEEN_NODE=${QUEEN_NODE}
    ${source_dir}/console/run ${binary_dir}/console ${CMAKE_BINARY_DIR}/net/console
    ${sparse_queend} FILES console/%.test.mjs actions client components functions jobs lists views)
else()
  queen_core_skip(console "npm, Node 26, Chromium, and a page built here")
endif()

# The broker
set(domain_tests ids json json_number json_path keys recurrence where where_exactness)
list(TRANSFORM domain_tests REPLACE "^.+$" "unit/actors/domain/\\0_test.cpp")
# The actors' decisions, without the tests that start actors, which are slow to compile.
set(folders consumer_group diagnostics flow janitor kv lease node partition query timer_wheel
  transaction)
list(TRANSFORM folders REPLACE "^.+$" "unit/actors/\\0/*_test.cpp")
file(GLOB_RECURSE decision_tests CONFIGURE_DEPENDS ${folders})
set(slow archive_clock consumer_group_state delivery expiry_cost inspection kv_actor list_position
  partition_lease partition_memory pop_server query_actor read_cost repeated_ids restore
  rewrite_planner)
list(JOIN slow | slow)
list(FILTER decision_tests EXCLUDE REGEX "/(${slow})_test[.]cpp$")
# The simulator does not decode the messages between nodes.
list(APPEND decision_tests unit/actors/replication/peer/peer_message_codec_test.cpp)
queen_test_program(unit_decisions SOURCES ${domain_tests} ${decision_tests}
  LIBS queen_actors test_storage)
queen_unit(unit_decisions decisions ${domain_tests} ${decision_tests})
set_target_properties(unit_decisions PROPERTIES EXCLUDE_FROM_ALL ON) # unit_actors has them
add_dependencies(core_programs unit_decisions)
queen_core(actor_units $<TARGET_FILE:unit_decisions> "~[long]~[.]")
queen_core(config_units $<TARGET_FILE:unit_config>)
queen_core(raft_units $<TARGET_FILE:unit_raft> "~[long]~[.]")
queen_core(persistence_units $<TARGET_FILE:unit_persistence> "~[long]~[.]"
  "~*in generated interleavings" "~a key among very many*" "~compactions do not rewrite*"
  "~a backlog is written once*" "~a return to small merges*")
queen_core(wire $<TARGET_FILE:wire>)
set(subjects access bad_input binary boot_verification encryption inspection operators
  platform retention scope step topology)
foreach(subject ${subjects})
  if(NOT EXISTS ${source_dir}/process/${subject}_test.cpp)
    message(FATAL_ERROR "core_process names ${subject}_test.cpp, which does not exist")
  endif()
endforeach()
list(TRANSFORM subjects REPLACE "^.+$" "[#\\0_test]~[.]")
list(JOIN subjects , subjects)
queen_core(process $<TARGET_FILE:process> "-#" ${subjects})
queen_core(sim $<TARGET_FILE:queen_sim> --seeds 1..24)
queen_core(sim_disasters $<TARGET_FILE:queen_sim> --disasters --seeds 1..20)
queen_core(model ${pytest} -k all_features FILES model/%_test.py model)
queen_core_except(affordable no_administrative_write_follows older_data_gets_its_counters)
queen_core(acceptance ${pytest} ${affordable} FILES acceptance/%_test.py
  access actors admission analytics archive_outcomes archive_records attempts backlog backups binary
  bulk_writes data_directory filters format_level idempotency job_control job_delivery key_rotation
  keys member_changes monitoring named_pops next_batch queries queue_alerts queue_options repeats
  request_options store_repair subscriptions timers traces workflow_alerts)
queen_core_only(cheap rebuild_keeps sole_voter without_data beside_the_files switch_needs
  queues_report pops_consume status_fails)
queen_core(storage ${pytest} ${cheap} FILES acceptance/%_test.py encryption foreign_files recovery)
queen_core(manual ${pytest} FILES docs/%_test.py examples limits statements)
queen_core(deployment ${pytest} FILES deployment/%_test.py identity key_set node tls_reload)
queen_core_only(cheap history_test restore_test resubmit_test nothing_is_protected
  missed_first_backup short_failure verify_skips event_during_a_base)
queen_core(archive ${pytest} ${cheap}
  FILES archive/%_test.py archiver history protection restore resubmit)
queen_core_only(cheap compatibility_test first_release 5fca9ba/killed 764002c/backup)
queen_core(compatibility ${pytest} ${cheap} FILES compatibility/%_test.py compatibility data)

# queenctl and its relay
queen_core_except(affordable counts_are_exact slow_request_is_sent_once)
queen_core(queenctl ${pytest} ${affordable} FILES client/%_test.py
  advice apply archive_commands backup_commands bench credentials dead_letters flags format_level
  input_files jobs library messages operations output reports resubmit_plan safety server_check tail
  webhook work workflow_control workflow_records workflows)
queen_core(queenctl_commands $<TARGET_FILE:client_tool>)
queen_core(queenctl_mocked $<TARGET_FILE:client_mocked>)
queen_core(relay ${pytest} FILES postgres/relay/%_test.py commands copies delivery enqueue fork
  names relay_level schema verdicts)
