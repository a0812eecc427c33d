# The Python SDK, with Debian's interpreter and packages, against the broker that was just built.
if(QUEEN_SANITIZE)
  return()
endif()
set(run ${in_memory} ${CMAKE_CURRENT_SOURCE_DIR}/run)
set(mypy_cache ${CMAKE_CURRENT_BINARY_DIR}/mypy-cache)
add_test(NAME sdk_python_lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint ${mypy_cache})
add_test(NAME sdk_python COMMAND ${run} --ignore test_package.py)
add_test(NAME sdk_python_package COMMAND ${run} test_package.py)
add_test(NAME sdk_python_pydantic2 COMMAND ${in_memory} ${CMAKE_CURRENT_SOURCE_DIR}/run-pydantic2)
set_tests_properties(sdk_python_lint sdk_python sdk_python_package sdk_python_pydantic2
  PROPERTIES LABELS sdk TIMEOUT 1200 ENVIRONMENT "QUEEND=${sparse_queend}")
set_tests_properties(sdk_python_lint sdk_python_pydantic2 PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(sdk_python_lint PROPERTIES LABELS lint)
# With the linter's cache, mypy skips the modules whose content it has already checked.
set_tests_properties(sdk_python_package PROPERTIES DEPENDS sdk_python_lint)
set_property(TEST sdk_python_package APPEND PROPERTY ENVIRONMENT MYPY_CACHE_DIR=${mypy_cache})
