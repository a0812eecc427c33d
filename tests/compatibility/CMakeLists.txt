# The OpenAPI documents and archives of the frozen releases. ../wire tests their scripts and data.
add_test(NAME compatibility COMMAND /usr/bin/python3 -m pytest -q -rs -p no:cacheprovider
  ${CMAKE_CURRENT_SOURCE_DIR}/compatibility_test.py)
set_tests_properties(compatibility PROPERTIES LABELS wire TIMEOUT 900
  ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONDONTWRITEBYTECODE=1")
