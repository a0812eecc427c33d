queen_library(queen_actors LIBS queen_raft CAF::core absl::time)
queen_unit(queen_actors node COLD node query diagnostics)
queen_unit(queen_actors domain domain protocol runtime flow kv node/admission)
queen_unit(queen_actors participants consumer_group lease partition transaction
  timer_wheel janitor dead_letter)
queen_unit(queen_actors replication replication)

# When it optimizes the move of a message, GCC 16 reports the other alternatives of its
# std::variant as uninitialized. Quick and sanitized builds already omit this warning.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND NOT QUEEN_SANITIZE)
  target_compile_options(queen_actors PRIVATE $<$<NOT:$<CONFIG:Quick>>:-Wno-maybe-uninitialized>)
endif()
