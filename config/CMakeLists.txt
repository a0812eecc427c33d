queen_library(queen_config LIBS fmt::fmt absl::time)
queen_unit(queen_config config .)
# The same unit as in queen_client, so that a program with both links only one.
set(scanner ${CMAKE_CURRENT_SOURCE_DIR}/json/json_reader.cpp
  ${CMAKE_CURRENT_SOURCE_DIR}/json/json_text.cpp)
queen_unit(queen_config json_scanner ${scanner})
set(QUEEN_JSON_SCANNER ${scanner} PARENT_SCOPE)
# Only there, so that another version compiles one file anew.
set_source_files_properties(version.cpp PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON
  COMPILE_DEFINITIONS QUEEN_VERSION="${PROJECT_VERSION}")
