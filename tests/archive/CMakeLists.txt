# The archive, the history, forks and the standby, against real nodes.
if(QUEEN_SANITIZE)
  return()
endif()
foreach(suite archiver protection restore history site incidents resubmit review random_history)
  add_test(NAME archive_${suite} COMMAND /usr/bin/python3 -m pytest -q
    ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(archive_${suite} PROPERTIES LABELS process TIMEOUT 900 SKIP_RETURN_CODE 77
    ENVIRONMENT "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;WORSE_MACHINE_LIBRARY=$<TARGET_FILE:worse_machine>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
