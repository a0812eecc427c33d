# The Python SDK, with Debian's interpreter and packages, against the broker that was just built.
if(QUEEN_SANITIZE)
  return()
endif()
add_test(NAME sdk_python_lint
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint ${CMAKE_CURRENT_BINARY_DIR}/mypy-cache)
add_test(NAME sdk_python COMMAND ${in_memory} ${CMAKE_CURRENT_SOURCE_DIR}/run)
add_test(NAME sdk_python_pydantic2 COMMAND ${in_memory} ${CMAKE_CURRENT_SOURCE_DIR}/run-pydantic2)
set_tests_properties(sdk_python_lint sdk_python sdk_python_pydantic2
  PROPERTIES LABELS sdk TIMEOUT 1200 ENVIRONMENT "QUEEND=${sparse_queend}")
set_tests_properties(sdk_python_lint sdk_python_pydantic2 PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(sdk_python_lint PROPERTIES LABELS lint)
