find_package(ZLIB REQUIRED)
queen_library(queen_net
  FOLDERS api auth daemon gateway http metrics peer scheduler
  EXCLUDE daemon/allocator.cpp daemon/queend.cpp daemon/queen_docs.cpp
  LIBS queen_actors Boost::url OpenSSL::SSL spdlog::spdlog ZLIB::ZLIB
    ${PROMETHEUS_LIBRARY} ${ZSTD_LIBRARY})
target_precompile_headers(queen_net PRIVATE
  <algorithm> <chrono> <deque> <functional> <map> <memory> <optional> <set>
  <string> <unordered_map> <variant> <vector>
  <boost/asio.hpp> <caf/send.hpp> <caf/typed_actor.hpp> <fmt/format.h>)
# Its coroutine holds a file-local type, which GCC accepts only in a main file.
set_source_files_properties(peer/host_lookup.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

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
