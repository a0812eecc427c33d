queen_test_program(wire SOURCES wire_test.cpp released_data_test.cpp LIBS test_broker)
set(wire ${in_memory} $<TARGET_FILE:wire>)
queen_test_run(wire COMMAND ${wire} "~[released]~[.]" LABELS wire)
queen_test_run(wire_production COMMAND ${wire} "~[released]~[.]" LABELS wire
  ENVIRONMENT QUEEN_TEST_PROFILE=production)
queen_test_run(wire_released COMMAND ${wire} "[released]" LABELS wire)
