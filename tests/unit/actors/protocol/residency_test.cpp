// When an actor offers to leave. Only the registry can pin one, so its tests
// cover the pins.

#include "actors/protocol/residency.hpp"

#include <catch2/catch.hpp>

namespace residency_test {

using namespace queen::actors;

struct loaded_actor : environment {
  int64_t wall_us() override { return now_us; }
  int64_t steady_us() override { return now_us; }
  uint64_t random() override { return 0; }
  bool has_threads() const override { return false; }

  context_ptr make_context() {
    auto context = std::make_shared<group_context>();
    context->env = this;
    context->status = std::make_shared<group_status>();
    context->limits.idle_unload_us = 100;
    return context;
  }
  void send(const tenant_group_handle&, offer_passivation offer) {
    offers.push_back(std::move(offer));
  }

  int64_t now_us = 1000;
  std::vector<offer_passivation> offers;
  binding_ptr binding =
    std::make_shared<actor_binding>("key", tenant_group_handle{}, 7);
  residency stay{make_context(), binding};
};

TEST_CASE_METHOD(loaded_actor, "residency: each use restarts the idle time") {
  now_us += 99;
  stay.used();
  now_us += 99;
  CHECK_FALSE(stay.has_expired());
  ++now_us;
  CHECK(stay.has_expired());
}

TEST_CASE_METHOD(loaded_actor,
                 "residency: an evicted actor offers once, when it settles") {
  stay.settle(this, true);
  CHECK(binding->resists_eviction.load());
  stay.request_eviction();
  CHECK(offers.empty());
  stay.settle(this);
  stay.settle(this);
  REQUIRE(offers.size() == 1);
  CHECK(offers[0].epoch == 7);
  CHECK(offers[0].key == "key");
  CHECK(offers[0].evicted);
  CHECK_FALSE(binding->is_pinned());
}

} // namespace residency_test
