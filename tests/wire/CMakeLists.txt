queen_test_program(wire SOURCES wire_test.cpp LIBS test_broker)
set(wire ${in_memory} $<TARGET_FILE:wire>)
queen_test_run(wire COMMAND ${wire} LABELS wire)
queen_test_run(wire_production COMMAND ${wire} LABELS wire
  ENVIRONMENT QUEEN_TEST_PROFILE=production)
