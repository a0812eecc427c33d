# What is built is also what people install. The sanitizers' builds are not.
if(QUEEN_SANITIZE)
  return()
endif()
foreach(what install package release)
  add_test(NAME packaging_${what} COMMAND
    ${CMAKE_CURRENT_SOURCE_DIR}/${what}-test ${CMAKE_BINARY_DIR})
  set_tests_properties(packaging_${what} PROPERTIES LABELS packaging
    SKIP_RETURN_CODE 77 TIMEOUT 1800)
endforeach()
queen_verify_only(packaging_package packaging_release)
