queen_test(wire SOURCES wire_test.cpp LIBS test_broker LABELS wire)
queen_test_run(wire_production COMMAND wire LABELS wire
  ENVIRONMENT QUEEN_TEST_PROFILE=production)
