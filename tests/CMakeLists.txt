# catch_main: Catch2's own main, compiled once, and where the sources are.
add_library(catch_main STATIC support/catch_main.cpp support/source_dir.cpp)
set_source_files_properties(support/source_dir.cpp PROPERTIES
  COMPILE_DEFINITIONS QUEEN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_link_libraries(catch_main PUBLIC Catch2::Catch2 queen_options)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  target_include_directories(catch_main PUBLIC support/catch2_v3)
  target_link_libraries(catch_main PUBLIC Catch2::Catch2WithMain)
endif()
# GCC 12 takes what the sanitizers add to std::regex for reads of nothing.
if(QUEEN_SANITIZE)
  target_compile_options(catch_main PRIVATE -Wno-maybe-uninitialized)
endif()
add_subdirectory(support)
foreach(layer tidy unit wire sim process fuzz client console packaging monitoring
    model compatibility deployment acceptance sdk/typescript sdk/python
    conformance postgres)
  add_subdirectory(${layer})
endforeach()
