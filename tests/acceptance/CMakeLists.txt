# Job queues, flow control and the store, against real nodes. README.md has the sizes.
if(QUEEN_SANITIZE)
  return()
endif()
foreach(suite access attempts repeats bulk_writes filters foreign_files workflow_alerts
    encryption jobs job_delivery job_control flow next_batch named_pops store disk_faults gray_failures membership recovery traces
    backups idempotency key_rotation member_changes monitoring queue_alerts request_options store_repair
    analytics archive_records binary queries
    actors admission memory archive_outcomes backlog data_directory keys queue_options retries subscriptions timers
    alert_advice seek_gaps recreated_queues job_names format_level nothing_ignored upgrade)
  add_test(NAME acceptance_${suite} COMMAND /usr/bin/python3 -m pytest -q
    ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(acceptance_${suite} PROPERTIES LABELS process TIMEOUT 600
    ENVIRONMENT "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;WORSE_MACHINE_LIBRARY=$<TARGET_FILE:worse_machine>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
set_tests_properties(acceptance_upgrade PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800)
