# What `cmake --install` copies, and the Debian package that cpack makes of it.
include(GNUInstallDirs)
add_custom_target(product DEPENDS queend)
if(TARGET queenctl)
  add_dependencies(product queenctl queen_client)
endif()
# config/scripts/release reads this.
file(WRITE ${CMAKE_BINARY_DIR}/platform "${CMAKE_SYSTEM_PROCESSOR} ${CMAKE_SYSROOT}\n")
queen_install_program(queend)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/CHANGELOG.md
  DESTINATION ${CMAKE_INSTALL_DOCDIR})
# Debian looks for the licence under this name.
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR}
  RENAME copyright)
# queend contains jemalloc and RocksDB.
install(FILES /usr/share/doc/libjemalloc-dev/copyright
  DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright.jemalloc OPTIONAL)
install(FILES /usr/share/doc/librocksdb-dev/copyright
  DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright.rocksdb OPTIONAL)
# lib/queen has GCC's runtime.
install(FILES /usr/share/doc/libstdc++6/copyright
  DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright.gcc OPTIONAL)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/source.gcc
  "GCC ${CMAKE_CXX_COMPILER_VERSION}, from https://gcc.gnu.org/releases.html\n")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/source.gcc DESTINATION ${CMAKE_INSTALL_DOCDIR})

# A service has one place on a machine, so only the package brings it.
install(FILES queen.service queen-work@.service queen-outbox@.service queen-archive.service
  DESTINATION /lib/systemd/system
  COMPONENT service EXCLUDE_FROM_ALL)
# Secrets stand in it; systemd reads it as root.
install(FILES queen.env DESTINATION /etc/queen PERMISSIONS OWNER_READ OWNER_WRITE
  COMPONENT service EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB)
set(CPACK_INSTALL_CMAKE_PROJECTS
  "${CMAKE_BINARY_DIR};queen;ALL;/;${CMAKE_BINARY_DIR};queen;service;/")
set(CPACK_SET_DESTDIR ON) # for the absolute paths above
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_PACKAGE_CONTACT "whoever built this package <root@localhost>"
  CACHE STRING "the package's maintainer")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "durable, clustered message broker")
set(CPACK_PACKAGE_DESCRIPTION "Queues, key/value state and timers over HTTP. One call commits all parts of a worker's step as one entry of a replicated log.")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE zstd)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# Recurring timers read time zones, and key sets are fetched over HTTPS.
set(CPACK_DEBIAN_PACKAGE_DEPENDS "adduser, ca-certificates, tzdata")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "tzdata-legacy")
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "libpq5, rclone") # for the outbox relay and the archive
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(debian ${CMAKE_CURRENT_SOURCE_DIR}/debian)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
  "${debian}/conffiles;${debian}/postinst;${debian}/prerm;${debian}/postrm")
include(CPack)
