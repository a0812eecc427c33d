#include "net/ctl/outbox/held_queues.hpp"

#include <catch2/catch.hpp>

namespace held_queues_test {

using queen::ctl::outbox::held_queues;

held_queues::time_point at_ms(int time_ms) {
  return held_queues::time_point{std::chrono::milliseconds{time_ms}};
}

TEST_CASE("a held queue is due a second after its latest rejection") {
  held_queues held;
  REQUIRE(held.hold("orders", "full", at_ms(0)));
  CHECK_FALSE(held.next_due(at_ms(999)));
  CHECK(held.next_due(at_ms(1000)) == "orders");

  REQUIRE(held.hold("orders", "forbidden", at_ms(1000)));
  CHECK(held.entries().at("orders").reason == "forbidden");
  CHECK_FALSE(held.next_due(at_ms(1999)));
  CHECK(held.next_due(at_ms(2000)) == "orders");
}

TEST_CASE("queues that stay held are retried in turn") {
  held_queues held;
  REQUIRE(held.hold("orders", "full", at_ms(0)));
  REQUIRE(held.hold("invoices", "full", at_ms(1)));
  int now_ms = 0;
  for (const auto* queue : {"orders", "invoices", "orders", "invoices"}) {
    now_ms += 2000; // both are overdue
    CHECK(held.next_due(at_ms(now_ms)) == queue);
    REQUIRE(held.hold(queue, "full", at_ms(now_ms)));
  }
}

} // namespace held_queues_test
