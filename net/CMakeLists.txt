find_package(ZLIB REQUIRED)
queen_library(queen_net queen_actors Boost::headers OpenSSL::SSL spdlog::spdlog ZLIB::ZLIB ${PROMETHEUS_LIBRARY}
  ${ZSTD_LIBRARY})
target_precompile_headers(queen_net PRIVATE
  <algorithm> <chrono> <deque> <functional> <map> <memory> <optional> <set>
  <string> <unordered_map> <variant> <vector>
  <boost/asio.hpp> <caf/send.hpp> <caf/typed_actor.hpp> <fmt/format.h>)
set_source_files_properties(allocator.cpp peer/host_lookup.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
queen_unity_build(queen_net)
queen_unity_group(api_1 http/api ack actor_counts analytics answer_board ask_nodes
  backup_routes backups binary call caller clock dead_letter_changes fetch)
queen_unity_group(api_2 http/api cluster_routes depth events fields format
  gather_history group_changes headers idempotency kv kv_watch lease list_page)
queen_unity_group(api_3 http/api configure dlq inspection kv_ops needs node_metrics
  pop push raft_nodes recurrence timers where)
queen_unity_group(api_4 http/api console_routes groups locks prometheus queues
  refusals service transaction)
queen_unity_group(api_5 http/api inspection_routes kv_browse membership timer_ops)
queen_unity_group(api_6 http/api messages numbers_routes)
queen_unity_group(api_7 http/api operator_routes signatures)
queen_unity_group(api_8 http/api status_pages)
queen_unity_group(api_9 http/api traces)
queen_unity_group(api_10 http/api workload)
add_executable(queend queend.cpp allocator.cpp)
target_link_libraries(queend PRIVATE queen_net)
# The sanitizers bring their own allocator. This one is called by nothing in
# the code, so the linker must be told to keep it.
if(NOT QUEEN_SANITIZE)
  target_link_options(queend PRIVATE -Wl,--no-as-needed)
  target_link_libraries(queend PRIVATE ${JEMALLOC_LIBRARY})
endif()
add_executable(queen_docs queen_docs.cpp)
target_link_libraries(queen_docs PRIVATE queen_net)
foreach(part client console)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/CMakeLists.txt)
    add_subdirectory(${part})
  endif()
endforeach()
