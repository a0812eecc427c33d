# The alerts under a real Prometheus, their remedies, and the steps of docs/operating.md.
if(QUEEN_SANITIZE)
  return()
endif()
add_test(NAME monitoring COMMAND /usr/bin/python3 -m pytest -q -p no:cacheprovider
  ${CMAKE_CURRENT_SOURCE_DIR}/monitoring_test.py)
add_test(NAME remedies COMMAND /usr/bin/python3 -m pytest -q -rs -p no:cacheprovider
  ${CMAKE_CURRENT_SOURCE_DIR}/remedies_test.py ${CMAKE_CURRENT_SOURCE_DIR}/low_space_test.py)
set_tests_properties(monitoring remedies PROPERTIES LABELS process TIMEOUT 400 ENVIRONMENT
  "QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>;WORSE_MACHINE_LIBRARY=$<TARGET_FILE:worse_machine>;PYTHONDONTWRITEBYTECODE=1")
add_test(NAME operating COMMAND
  ${CMAKE_CURRENT_SOURCE_DIR}/operating-test ${CMAKE_BINARY_DIR})
set_tests_properties(operating PROPERTIES LABELS packaging SKIP_RETURN_CODE 77 TIMEOUT 600)
queen_verify_only(operating)
