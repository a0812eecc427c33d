add_test(NAME tidy COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-sources)
add_test(NAME tidy_format COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-format)
add_test(NAME tidy_scripts COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-scripts)
set_tests_properties(tidy tidy_format tidy_scripts PROPERTIES LABELS lint
  SKIP_RETURN_CODE 77)

# clang-tidy over what differs from the last release. It takes all cores, and the
# first time minutes; what was clean is remembered.
set(QUEEN_LAST_RELEASE 5fca9ba CACHE STRING "commit of the last release" FORCE)
if(NOT QUEEN_SANITIZE)
  add_test(NAME clang_tidy COMMAND
    ${PROJECT_SOURCE_DIR}/config/scripts/run-clang-tidy
    --since ${QUEEN_LAST_RELEASE})
  set_tests_properties(clang_tidy PROPERTIES LABELS lint RUN_SERIAL ON COST -1
    SKIP_RETURN_CODE 77 TIMEOUT 3600)
endif()

add_test(NAME scripts COMMAND /usr/bin/python3 -B -m pytest -q -p no:cacheprovider
  ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(scripts PROPERTIES LABELS unit)
if(NOT QUEEN_SANITIZE) # such a build lacks most suites
  set_tests_properties(scripts PROPERTIES ENVIRONMENT QUEEN_BUILD=${CMAKE_BINARY_DIR})
endif()
