# Optimizing tests would take longer than running them.
add_compile_options(-O0)
# catch_main: Catch2's own main, and where the sources are.
add_library(catch_main STATIC support/source_dir.cpp)
target_compile_definitions(catch_main PRIVATE QUEEN_SOURCE_DIR="${CMAKE_SOURCE_DIR}"
  PUBLIC CATCH_CONFIG_FAST_COMPILE)
target_link_libraries(catch_main PUBLIC Catch2::Catch2WithMain queen_options)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  target_include_directories(catch_main PUBLIC support/catch2_v3)
endif()
add_subdirectory(support)
foreach(layer tidy unit wire sim process fuzz client console packaging monitoring
    model compatibility deployment acceptance sdk/typescript sdk/python
    conformance postgres)
  add_subdirectory(${layer})
endforeach()
