# Tests the console in Chromium, against real brokers and against a mock.
set(source_dir ${CMAKE_CURRENT_SOURCE_DIR})
set(binary_dir ${CMAKE_CURRENT_BINARY_DIR})
set(console ${CMAKE_BINARY_DIR}/net/console)
# The headless shell needs less CPU than the full browser.
find_program(QUEEN_CHROMIUM NO_CACHE
  NAMES chromium-headless-shell chromium chromium-browser google-chrome)
set(node_version 0)
if(QUEEN_NPM AND QUEEN_NODE)
  execute_process(COMMAND ${QUEEN_NODE} -p process.versions.node
    OUTPUT_VARIABLE node_version OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()
if(node_version VERSION_LESS 26 OR NOT QUEEN_CHROMIUM OR QUEEN_CONSOLE_HTML OR QUEEN_SANITIZE)
  add_test(NAME console COMMAND ${CMAKE_COMMAND} -E echo
    "skipped: needs npm, Node 26, Chromium, and a page built here without sanitizers")
  set_tests_properties(console PROPERTIES LABELS process SKIP_REGULAR_EXPRESSION skipped)
  return()
endif()
set(packages ${binary_dir}/node_modules/.package-lock.json)
add_custom_command(OUTPUT ${packages}
  DEPENDS ${source_dir}/package.json ${source_dir}/package-lock.json
  COMMAND ${CMAKE_COMMAND} -E copy ${source_dir}/package.json ${source_dir}/package-lock.json
    ${source_dir}/.npmrc ${binary_dir}
  COMMAND ${CMAKE_COMMAND} -E create_symlink ${source_dir} ${binary_dir}/src
  COMMAND ${PROJECT_SOURCE_DIR}/net/console/install ${QUEEN_NPM}
  COMMAND ${CMAKE_COMMAND} -E touch ${packages}
  WORKING_DIRECTORY ${binary_dir}
  COMMENT "Installing the console's test packages")
add_custom_target(console_tests ALL DEPENDS ${packages})
add_dependencies(console_tests worse_machine)

set(run ${in_memory} ${source_dir}/run ${binary_dir} ${console} ${sparse_queend})
add_test(NAME console COMMAND ${run} live)
add_test(NAME console_mocked COMMAND ${run} mocked)
add_test(NAME console_lint COMMAND ${run} lint)
set_tests_properties(console console_mocked console_lint PROPERTIES LABELS process TIMEOUT 1800
  ENVIRONMENT "QUEEN_TEST_CHROMIUM=${QUEEN_CHROMIUM};QUEEN_NODE=${QUEEN_NODE};WORSE_MACHINE_LIBRARY=$<TARGET_FILE:worse_machine>")
set_tests_properties(console PROPERTIES COST 300) # the longest suite starts first
set_tests_properties(console_lint PROPERTIES LABELS lint)
