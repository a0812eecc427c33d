# What tests of several layers share; catch_main is apart, it holds a main.
add_library(test_support STATIC binary_body.cpp http_client.cpp tokens.cpp)
target_link_libraries(test_support PUBLIC queen_options Boost::headers OpenSSL::Crypto
  ${ZSTD_LIBRARY} optimized_string)
queen_unity_build(test_support)

# A store and a disk in memory, for unit tests and the simulator.
add_library(test_storage STATIC memory_store.cpp simulated_disk.cpp)
target_link_libraries(test_storage PUBLIC queen_persistence)
target_compile_options(test_storage PRIVATE -O2) # a large part of a simulated run
queen_unity_build(test_storage)

# A real node, started and killed: for the wire and the process tests.
add_library(test_broker STATIC broker.cpp cluster.cpp script.cpp
  production.cpp tls_channel.cpp wire_cut.cpp api_document.cpp)
target_link_libraries(test_broker PUBLIC catch_main test_support queen_options
  Boost::headers OpenSSL::SSL)
queen_unity_build(test_broker)
add_library(worse_machine MODULE worse_machine.cpp)
# Without the sanitizers of queen_options: released programs load it, too.
target_compile_options(worse_machine PRIVATE -Wall -Wextra)
target_include_directories(worse_machine PRIVATE ${PROJECT_SOURCE_DIR})
add_library(sparse_zeros MODULE sparse_zeros.cpp)
target_compile_options(sparse_zeros PRIVATE -Wall -Wextra)
target_compile_definitions(test_broker PRIVATE
  QUEEND_BINARY="$<TARGET_FILE:queend>"
  WORSE_MACHINE_LIBRARY="$<TARGET_FILE:worse_machine>")
add_dependencies(test_broker queend worse_machine sparse_zeros)
