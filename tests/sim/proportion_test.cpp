// Checks that work scales linearly: a request with eight times as many items
// takes at most sixteen times as long. One node, no faults, and only the
// actors' CPU time counts.

#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

#include <catch2/catch.hpp>

namespace proportion_test {

using namespace queen;
using namespace queen::sim;

namespace {

constexpr size_t times = 8, times_longer_max = 16;

class standalone_node {
public:
  standalone_node() : world_(settings()) {}

  /// CPU time of the actors, in nanoseconds.
  int64_t cost(const domain::command& request) {
    auto& machine = world_.at_node(1);
    machine.measure();
    last_ = world_.insist(request);
    auto took = machine.measured_ns();
    REQUIRE(world_.complaints_so_far() == complaints{});
    return took;
  }
  template <class Reply>
  const Reply& ask(const domain::command& request) {
    last_ = world_.insist(request);
    REQUIRE(world_.complaints_so_far() == complaints{});
    return std::get<Reply>(last_);
  }
  /// The same while an earlier request is still in flight after `delay_us`.
  int64_t cost_during(domain::command earlier, int64_t delay_us,
                      const domain::command& request) {
    send(std::move(earlier));
    world_.run_until(world_.now_us() + delay_us);
    const auto took = cost(request);
    world_.end_clients();
    return took;
  }
  /// Runs until the limit on activation length applies.
  void finish_boot() { world_.run_until(world_.now_us() + 2 * second); }
  int64_t cost_of_boot() {
    auto& machine = world_.at_node(1);
    machine.flush();
    machine.measure();
    world_.crash(1, 0);
    world_.run_until(world_.now_us() + 3 * second);
    return machine.measured_ns();
  }

  domain::transaction call(domain::request_kind kind) {
    domain::transaction out;
    out.request_id = world_.fresh_uuid();
    out.kind = kind;
    return out;
  }
  domain::push_item message(std::string queue, std::string partition,
                            size_t number) {
    domain::push_item out;
    out.queue = std::move(queue);
    out.partition = std::move(partition);
    out.transaction_id = "m" + std::to_string(number);
    out.message_id = world_.fresh_uuid();
    out.payload = domain::slice::own("0");
    return out;
  }
  domain::transaction push_to_partitions(size_t count) {
    auto out = call(domain::request_kind::push);
    for (size_t n = 0; n < count; ++n)
      out.pushes.push_back(message("wide", "p" + std::to_string(n), n));
    return out;
  }
  /// Acks for one leased batch of `count` messages.
  domain::transaction acks_of_batch(size_t count, domain::ack_status status) {
    auto push = call(domain::request_kind::push);
    for (size_t n = 0; n < count; ++n)
      push.pushes.push_back(message("deep", "p", n));
    ask<domain::transaction_reply>(push);
    domain::pop pop;
    pop.request_id = world_.fresh_uuid();
    pop.queue = "deep";
    pop.batch = static_cast<uint32_t>(count);
    auto& popped = ask<domain::pop_reply>(pop);
    auto out = call(domain::request_kind::ack);
    REQUIRE(popped.partitions.at(0).messages.size() == count);
    for (auto& m : popped.partitions[0].messages) {
      domain::ack_item ack;
      ack.transaction_id = std::string{m.transaction_id};
      ack.partition = popped.partitions[0].id;
      ack.status = status;
      ack.lease_id = to_string(popped.lease_id);
      out.acks.push_back(std::move(ack));
    }
    return out;
  }

private:
  client send(domain::command request) {
    co_await world_.ask(std::move(request));
  }
  static world::options settings() {
    world::options out;
    // The in-memory store copies all its rows at each checkpoint.
    out.checkpoint_bytes = 64 << 20;
    return out;
  }

  world world_;
  domain::reply last_;
};

/// Compares `cost` at two sizes, each on a fresh node and as the best of three.
template <class Cost>
void check_linear_growth(size_t max_count, Cost cost) {
  auto best = [&](size_t count) {
    auto out = INT64_MAX;
    for (int n = 0; n < 3; ++n) {
      standalone_node node;
      out = std::min<int64_t>(out, cost(node, count));
    }
    return out;
  };
  auto few = best(max_count / times), many = best(max_count);
  INFO(max_count / times << " take " << few / 1000 << " us, " << max_count
                         << " take " << many / 1000 << " us");
  CHECK(many <= few * static_cast<int64_t>(times_longer_max));
}

} // namespace

TEST_CASE("a push to many new partitions") {
  check_linear_growth(8000, [](standalone_node& node, size_t count) {
    return node.cost(node.push_to_partitions(count));
  });
}

TEST_CASE("many dead letters of one push") {
  check_linear_growth(1000, [](standalone_node& node, size_t count) {
    return node.cost(node.acks_of_batch(count, domain::ack_status::dlq));
  });
}

TEST_CASE("many acks with as many required leases") {
  check_linear_growth(500, [](standalone_node& node, size_t count) {
    auto request = node.acks_of_batch(count, domain::ack_status::completed);
    auto lease = *request.acks.front().lease_id;
    for (size_t n = 1; n < count; ++n)
      request.required_leases.push_back("another");
    request.required_leases.push_back(lease);
    for (auto& ack : request.acks)
      ack.lease_id.reset();
    return node.cost(request);
  });
}

TEST_CASE("the deletion of a queue of many partitions") {
  check_linear_growth(2000, [](standalone_node& node, size_t count) {
    for (size_t done = 0; done < count; done += 50) {
      auto request = node.call(domain::request_kind::push);
      for (size_t n = 0; n < 50; ++n)
        request.pushes.push_back(
          node.message("wide", "p" + std::to_string(done + n), n));
      node.ask<domain::transaction_reply>(request);
    }
    return node.cost(domain::delete_queue{{}, "wide", {}});
  });
}

TEST_CASE("a list of many queues, and a boot after they were deleted") {
  check_linear_growth(800, [](standalone_node& node, size_t count) {
    for (size_t n = 0; n < count; ++n) {
      auto request = node.call(domain::request_kind::push);
      request.pushes.push_back(node.message("q" + std::to_string(n), "p", n));
      node.ask<domain::transaction_reply>(request);
    }
    auto list = node.cost(domain::list_queues{{}});
    for (size_t n = 0; n < count; ++n)
      node.ask<domain::delete_queue_reply>(
        domain::delete_queue{{}, "q" + std::to_string(n), {}});
    return list + node.cost_of_boot();
  });
}

// The simulator fails an activation that touches this many rows.
TEST_CASE("a consumer group scans a wide queue in several activations") {
  constexpr size_t partitions = 10'000, batch_size = 500;
  standalone_node node;
  for (size_t first = 0; first < partitions; first += batch_size) {
    auto push = node.call(domain::request_kind::push);
    for (auto n = first; n < first + batch_size; ++n)
      push.pushes.push_back(node.message("wide", "p" + std::to_string(n), n));
    node.cost(push);
  }
  node.finish_boot();
  domain::pop first;
  first.request_id = node.call(domain::request_kind::push).request_id;
  first.queue = "wide";
  CHECK(node.ask<domain::pop_reply>(first).partitions.size() == 1);
}

TEST_CASE("a push to many partitions stays linear while a pop waits") {
  check_linear_growth(20'000, [](standalone_node& node, size_t count) {
    node.ask<domain::transaction_reply>(node.push_to_partitions(1));
    domain::pop pop;
    pop.request_id = node.call(domain::request_kind::push).request_id;
    pop.queue = "wide";
    pop.group = "new";
    pop.wait = true;
    return node.cost_during(pop, second / 100, node.push_to_partitions(count));
  });
}

} // namespace proportion_test
