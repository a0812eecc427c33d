# The console at `/`. It is built from src/ with npm, or taken from a prebuilt file,
# and embedded in the binary both plain and gzipped. Without npm the broker still
# builds, and the page says what is missing.
set(QUEEN_CONSOLE_HTML "" CACHE FILEPATH
  "a prebuilt console page, used instead of building it with npm")
find_program(QUEEN_NPM npm)
find_program(QUEEN_NODE NAMES node nodejs)
set(source_dir ${CMAKE_CURRENT_SOURCE_DIR})
set(binary_dir ${CMAKE_CURRENT_BINARY_DIR})
set(page ${binary_dir}/console.html)

if(QUEEN_CONSOLE_HTML)
  file(REAL_PATH "${QUEEN_CONSOLE_HTML}" prebuilt BASE_DIRECTORY ${CMAKE_BINARY_DIR})
  add_custom_command(OUTPUT ${page} DEPENDS ${prebuilt}
    COMMAND ${CMAKE_COMMAND} -E copy ${prebuilt} ${page})
elseif(QUEEN_NPM AND QUEEN_NODE)

  # Packages are installed beside the build, so that the sources stay clean; the
  # link lets the tools find them from there.
  set(packages ${binary_dir}/node_modules/.package-lock.json)
  add_custom_command(OUTPUT ${packages}
    DEPENDS ${source_dir}/package.json ${source_dir}/package-lock.json
    COMMAND ${CMAKE_COMMAND} -E copy ${source_dir}/package.json ${source_dir}/package-lock.json
      ${source_dir}/.npmrc ${binary_dir}
    COMMAND ${CMAKE_COMMAND} -E create_symlink ${source_dir}/src ${binary_dir}/src
    COMMAND ${source_dir}/install ${QUEEN_NPM}
    COMMAND ${CMAKE_COMMAND} -E touch ${packages}
    WORKING_DIRECTORY ${binary_dir}
    COMMENT "Installing the console's packages")
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${source_dir}/src/*)
  add_custom_command(OUTPUT ${page}
    DEPENDS ${packages} ${sources} ${source_dir}/build.mjs
    COMMAND ${CMAKE_COMMAND} -E copy ${source_dir}/build.mjs ${binary_dir}
    COMMAND ${QUEEN_NODE} build.mjs ${page}
    WORKING_DIRECTORY ${binary_dir}
    COMMENT "Building the console")
else()
  set(missing "npm")
  if(QUEEN_NPM)
    set(missing "node")
  endif()
  set(reason "Built without the console: ${missing} was missing. Install Node.js 26, and build again.")
  message(STATUS "${reason}")
  file(CONFIGURE OUTPUT ${page} CONTENT "<!doctype html><html lang=\"en\">\
<meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
<title>Queen</title><p>${reason}</p>
")
endif()

add_custom_command(OUTPUT ${page}.gz DEPENDS ${page}
  COMMAND gzip -9 -n -c ${page} > ${page}.gz)

add_library(queen_console STATIC page.cpp)
target_link_libraries(queen_console PRIVATE queen_options)
target_compile_definitions(queen_console PRIVATE QUEEN_CONSOLE_PAGE="${page}")
set_source_files_properties(page.cpp PROPERTIES OBJECT_DEPENDS "${page};${page}.gz")
target_link_libraries(queen_net PUBLIC queen_console)
