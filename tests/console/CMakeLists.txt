# The page in a real Chromium, against a real broker and against recorded answers.
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(there ${CMAKE_CURRENT_BINARY_DIR})
set(console ${CMAKE_BINARY_DIR}/net/console)
find_program(QUEEN_CHROMIUM NAMES chromium chromium-browser google-chrome)
if(NOT QUEEN_NPM OR NOT QUEEN_NODE OR NOT QUEEN_CHROMIUM OR QUEEN_CONSOLE_HTML OR QUEEN_SANITIZE)
  message(STATUS "The console is not tested: that needs npm, node and chromium, and a page built here")
  return()
endif()
set(packages ${there}/node_modules/.package-lock.json)
add_custom_command(OUTPUT ${packages}
  DEPENDS ${here}/package.json ${here}/package-lock.json
  COMMAND ${CMAKE_COMMAND} -E copy ${here}/package.json ${here}/package-lock.json
    ${here}/.npmrc ${there}
  COMMAND ${CMAKE_COMMAND} -E create_symlink ${here} ${there}/src
  COMMAND ${PROJECT_SOURCE_DIR}/net/console/install ${QUEEN_NPM}
  COMMAND ${CMAKE_COMMAND} -E touch ${packages}
  WORKING_DIRECTORY ${there}
  COMMENT "Installing what the console is tested with")
add_custom_target(console_tests ALL DEPENDS ${packages})
add_dependencies(console_tests worse_machine)

add_test(NAME console COMMAND ${here}/run ${there} ${console} $<TARGET_FILE:queend>)
# Alone: a browser, four nodes and their load take two cores.
set_tests_properties(console PROPERTIES LABELS process RUN_SERIAL ON TIMEOUT 1800
  ENVIRONMENT "QUEEN_TEST_CHROMIUM=${QUEEN_CHROMIUM};QUEEN_NODE=${QUEEN_NODE};WORSE_MACHINE_LIBRARY=$<TARGET_FILE:worse_machine>")
