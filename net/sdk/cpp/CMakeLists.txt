# The client library, which queenctl uses too. It links no library of the broker,
# so that it can be installed by itself, and compiles its own copy of the JSON scanner.
queen_library(queen_client)
queen_unit(queen_client client .)
target_sources(queen_client PRIVATE ${QUEEN_JSON_SCANNER})
queen_unit(queen_client json_scanner ${QUEEN_JSON_SCANNER})
target_compile_options(queen_client PRIVATE $<$<CONFIG:Quick>:-Og>)
set(linked OpenSSL::SSL fmt::fmt Threads::Threads)
target_link_libraries(queen_client PRIVATE Boost::headers ${linked})
# Warning flags and header-only dependencies are not passed on to applications.
set_target_properties(queen_client PROPERTIES EXPORT_NAME client
  POSITION_INDEPENDENT_CODE ON INTERFACE_LINK_LIBRARIES
  "$<BUILD_INTERFACE:queen_options>;$<BUILD_INTERFACE:Boost::headers>;${linked}")
# The public headers stay C++20, which released applications are compiled as.
target_compile_features(queen_client INTERFACE cxx_std_20)
target_include_directories(queen_client INTERFACE
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
# The linker may give the library an application's copy of an inline wait function.
target_compile_definitions(queen_client INTERFACE ${QUEEN_STEADY_WAITS})
target_compile_definitions(queen_client PRIVATE
  QUEEN_CLIENT_VERSION="${PROJECT_VERSION}")
add_library(Queen::client ALIAS queen_client)

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/Queen)
write_basic_package_version_file(QueenConfigVersion.cmake
  COMPATIBILITY SameMajorVersion)
install(TARGETS queen_client EXPORT QueenTargets COMPONENT client
  INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(DIRECTORY include/queen TYPE INCLUDE COMPONENT client)
install(EXPORT QueenTargets NAMESPACE Queen:: DESTINATION ${package}
  COMPONENT client)
install(FILES QueenConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/QueenConfigVersion.cmake
  DESTINATION ${package} COMPONENT client)
