# The manual's links, excerpts, limits and runbooks. tests/packaging tests the site and the quickstart.
add_test(NAME manual COMMAND /usr/bin/python3 -B -m pytest -q ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(manual PROPERTIES LABELS process TIMEOUT 600
  ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>")
