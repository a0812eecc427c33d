# The client library, which queenctl uses too. It links no library of the broker,
# so that it can be installed by itself.
queen_library(queen_client)
queen_unity_build(queen_client)
queen_unity_group(connection ${CMAKE_CURRENT_SOURCE_DIR} connection)
set(linked OpenSSL::SSL fmt::fmt Threads::Threads)
target_link_libraries(queen_client PRIVATE Boost::headers ${linked})
# Warning flags and header-only dependencies are not passed on to applications.
set_target_properties(queen_client PROPERTIES EXPORT_NAME client
  POSITION_INDEPENDENT_CODE ON INTERFACE_LINK_LIBRARIES
  "$<BUILD_INTERFACE:queen_options>;$<BUILD_INTERFACE:Boost::headers>;${linked}")
target_compile_features(queen_client INTERFACE cxx_std_20)
target_include_directories(queen_client INTERFACE
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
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

add_subdirectory(ctl)

add_executable(queenctl queenctl.cpp)
target_link_libraries(queenctl PRIVATE queen_ctl)

# The manual page and the completion of shells come out of the tool itself.
set(pages ${CMAKE_CURRENT_BINARY_DIR}/pages)
file(MAKE_DIRECTORY ${pages})
add_custom_command(TARGET queenctl POST_BUILD
  COMMAND queenctl docs --man > ${pages}/queenctl.1
  COMMAND queenctl completion bash > ${pages}/queenctl
  COMMAND queenctl completion zsh > ${pages}/_queenctl
  COMMAND queenctl completion fish > ${pages}/queenctl.fish)
install(TARGETS queenctl)
install(FILES ${pages}/queenctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${pages}/queenctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES ${pages}/_queenctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(FILES ${pages}/queenctl.fish
  DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
