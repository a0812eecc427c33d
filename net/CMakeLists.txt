find_package(ZLIB REQUIRED)
queen_library(queen_net
  FOLDERS api auth daemon gateway http metrics peer scheduler
  EXCLUDE daemon/allocator.cpp daemon/queend.cpp daemon/queen_docs.cpp
  LIBS queen_actors Boost::url OpenSSL::SSL spdlog::spdlog ZLIB::ZLIB
    ${PROMETHEUS_LIBRARY} ${ZSTD_LIBRARY})
queen_unit(queen_net api api gateway metrics scheduler)
queen_unit(queen_net api_admin COLD api/cluster api/dead_letters api/groups api/queues
  api/jobs api/openapi api/analytics api/diagnostics)
queen_unit(queen_net daemon COLD daemon)
queen_unit(queen_net connections http peer auth)

add_executable(queend daemon/queend.cpp daemon/allocator.cpp)
target_link_libraries(queend PRIVATE queen_net)
# The sanitizers bring their own allocator.
if(NOT QUEEN_SANITIZE)
  target_link_libraries(queend PRIVATE
    "$<LINK_LIBRARY:WHOLE_ARCHIVE,${JEMALLOC_STATIC_LIBRARY}>")
endif()

add_executable(queen_docs daemon/queen_docs.cpp)
target_link_libraries(queen_docs PRIVATE queen_net)

add_subdirectory(sdk/cpp)
add_subdirectory(ctl)
add_subdirectory(console)
