queen_library(queen_actors LIBS queen_raft CAF::core absl::time)
queen_unit(queen_actors node COLD node query diagnostics)
queen_unit(queen_actors domain domain protocol runtime flow kv node/admission)
queen_unit(queen_actors participants consumer_group lease partition transaction
  timer_wheel janitor dead_letter)
queen_unit(queen_actors replication replication)
