# Short seeded runs of the reference model against a real node; README.md describes longer ones.
add_test(NAME model COMMAND /usr/bin/python3 -m pytest -q -rs -p no:cacheprovider
  ${CMAKE_CURRENT_SOURCE_DIR}/model_test.py)
set_tests_properties(model PROPERTIES LABELS process TIMEOUT 900
  ENVIRONMENT "QUEEND=${sparse_queend};PYTHONDONTWRITEBYTECODE=1")
if(QUEEN_SANITIZE)
  set_tests_properties(model PROPERTIES TIMEOUT 3600)
endif()

# Generated requests for every route; docs/testing.md describes longer runs.
add_test(NAME api_fuzz COMMAND /usr/bin/python3 -m pytest -q -rs -p no:cacheprovider
  ${CMAKE_CURRENT_SOURCE_DIR}/api_fuzz_test.py)
set_tests_properties(api_fuzz PROPERTIES LABELS process TIMEOUT 900
  ENVIRONMENT "QUEEND=${sparse_queend};PYTHONDONTWRITEBYTECODE=1")
