queen_library(queen_config LIBS fmt::fmt absl::time)
queen_unit(queen_config config .)
# Only there, so that another version compiles one file anew.
set_source_files_properties(version.cpp PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON
  COMPILE_DEFINITIONS QUEEN_VERSION="${PROJECT_VERSION}")
