queen_test_program(wire SOURCES wire_test.cpp LIBS test_broker)
queen_test_run(wire COMMAND ${in_memory} $<TARGET_FILE:wire> LABELS wire)
queen_test_run(wire_production COMMAND ${in_memory} $<TARGET_FILE:wire> LABELS wire
  ENVIRONMENT QUEEN_TEST_PROFILE=production)
