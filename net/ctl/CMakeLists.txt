find_package(yaml-cpp REQUIRED)
add_compile_options($<$<CONFIG:Quick>:-Og>)
queen_library(queen_ctl EXCLUDE queenctl.cpp
  LIBS queen_client queen_config queen_persistence yaml-cpp absl::time absl::strings Boost::url)
queen_unit(queen_ctl ctl .)

# The outbox commands embed their SQL script, and load libpq at run time.
file(READ outbox/schema.sql schema_sql)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS outbox/schema.sql)
configure_file(outbox/schema_script.cpp.in schema_script.cpp @ONLY)
target_sources(queen_ctl PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/schema_script.cpp)
target_link_libraries(queen_ctl PRIVATE ${CMAKE_DL_LIBS})

add_executable(queenctl queenctl.cpp)
target_link_libraries(queenctl PRIVATE queen_ctl)
# It reads backup manifests but opens no store, so it need not load RocksDB.
target_link_options(queenctl PRIVATE -Wl,--as-needed)
# The path that earlier releases documented.
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/net/client)
set_target_properties(queenctl PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/net/client)
file(CREATE_LINK ../lib ${CMAKE_BINARY_DIR}/net/lib SYMBOLIC) # for its C++ runtime

# queenctl generates its own manual page and shell completions.
set(pages ${CMAKE_CURRENT_BINARY_DIR}/pages)
file(MAKE_DIRECTORY ${pages})
add_custom_command(TARGET queenctl POST_BUILD
  COMMAND queenctl docs --man > ${pages}/queenctl.1
  COMMAND queenctl completion bash > ${pages}/queenctl
  COMMAND queenctl completion zsh > ${pages}/_queenctl
  COMMAND queenctl completion fish > ${pages}/queenctl.fish)
queen_install_program(queenctl)
install(FILES ${pages}/queenctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${pages}/queenctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES ${pages}/_queenctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(FILES ${pages}/queenctl.fish
  DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
