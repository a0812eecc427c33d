// Work grows with the job: a call about eight times as many things takes at
// most sixteen times as long. One node, nothing wrong, and only the time that
// actors spend on the processor counts.

#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

#include <catch2/catch.hpp>

using namespace queen;
using namespace queen::sim;

namespace {

constexpr size_t times = 8, times_longer_max = 16;

class node_alone {
public:
  node_alone() : world_(settings()) {}

  /// CPU time of the actors, in nanoseconds.
  int64_t cost(const domain::command& what) {
    auto& machine = world_.at_node(1);
    machine.measure();
    last_ = world_.insist(what);
    auto took = machine.measured_ns();
    REQUIRE(world_.complaints_so_far().empty());
    return took;
  }
  template <class Reply>
  const Reply& ask(const domain::command& what) {
    last_ = world_.insist(what);
    REQUIRE(world_.complaints_so_far() == complaints{});
    return std::get<Reply>(last_);
  }
  /// Until its turns have to be short.
  void finish_boot() { world_.run_until(world_.now_us() + 2 * second); }
  int64_t cost_of_boot() {
    auto& machine = world_.at_node(1);
    machine.flush();
    machine.measure();
    world_.crash(1, 0);
    world_.run_until(world_.now_us() + 3 * second);
    return machine.measured_ns();
  }

  domain::transaction call(domain::call_kind kind) {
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
    auto out = call(domain::call_kind::push);
    for (size_t n = 0; n < count; ++n)
      out.pushes.push_back(message("wide", "p" + std::to_string(n), n));
    return out;
  }
  /// Acks of one batch of so many messages, under its lease.
  domain::transaction acks_of_batch(size_t count, domain::ack_status status) {
    auto push = call(domain::call_kind::push);
    for (size_t n = 0; n < count; ++n)
      push.pushes.push_back(message("deep", "p", n));
    ask<domain::transaction_reply>(push);
    domain::pop pop;
    pop.request_id = world_.fresh_uuid();
    pop.queue = "deep";
    pop.batch = static_cast<uint32_t>(count);
    auto& got = ask<domain::pop_reply>(pop);
    auto out = call(domain::call_kind::ack);
    REQUIRE(got.partitions.at(0).messages.size() == count);
    for (auto& m : got.partitions[0].messages) {
      domain::ack_item ack;
      ack.transaction_id = std::string{m.transaction_id};
      ack.partition = got.partitions[0].id;
      ack.status = status;
      ack.lease_id = to_string(got.lease_id);
      out.acks.push_back(std::move(ack));
    }
    return out;
  }

private:
  static world::options settings() {
    world::options out;
    // A store in memory copies all that it has at each checkpoint.
    out.checkpoint_bytes = 64 << 20;
    return out;
  }

  world world_;
  domain::reply last_;
};

/// `cost` of a number of things, on a node of its own; the best of three.
template <class Cost>
void grows_with_the_job(size_t most, Cost cost) {
  auto best = [&](size_t count) {
    auto out = INT64_MAX;
    for (int n = 0; n < 3; ++n) {
      node_alone node;
      out = std::min<int64_t>(out, cost(node, count));
    }
    return out;
  };
  auto few = best(most / times), many = best(most);
  INFO(most / times << " take " << few / 1000 << " us, " << most << " take "
                    << many / 1000 << " us");
  CHECK(many <= few * static_cast<int64_t>(times_longer_max));
}

} // namespace

TEST_CASE("a push to many new partitions") {
  grows_with_the_job(8000, [](node_alone& on, size_t count) {
    return on.cost(on.push_to_partitions(count));
  });
}

TEST_CASE("many dead letters of one push") {
  grows_with_the_job(1000, [](node_alone& on, size_t count) {
    return on.cost(on.acks_of_batch(count, domain::ack_status::dlq));
  });
}

TEST_CASE("many acks with as many required leases") {
  grows_with_the_job(500, [](node_alone& on, size_t count) {
    auto what = on.acks_of_batch(count, domain::ack_status::completed);
    auto lease = *what.acks.front().lease_id;
    for (size_t n = 1; n < count; ++n)
      what.required_leases.push_back("another");
    what.required_leases.push_back(lease);
    for (auto& ack : what.acks)
      ack.lease_id.reset();
    return on.cost(what);
  });
}

TEST_CASE("the deletion of a queue of many partitions") {
  grows_with_the_job(2000, [](node_alone& on, size_t count) {
    for (size_t done = 0; done < count; done += 50) {
      auto what = on.call(domain::call_kind::push);
      for (size_t n = 0; n < 50; ++n)
        what.pushes.push_back(
          on.message("wide", "p" + std::to_string(done + n), n));
      on.ask<domain::transaction_reply>(what);
    }
    return on.cost(domain::delete_queue{{}, "wide", {}});
  });
}

TEST_CASE("a list of many queues, and a boot after they came and went") {
  grows_with_the_job(800, [](node_alone& on, size_t count) {
    for (size_t n = 0; n < count; ++n) {
      auto what = on.call(domain::call_kind::push);
      what.pushes.push_back(on.message("q" + std::to_string(n), "p", n));
      on.ask<domain::transaction_reply>(what);
    }
    auto list = on.cost(domain::list_queues{{}});
    for (size_t n = 0; n < count; ++n)
      on.ask<domain::delete_queue_reply>(
        domain::delete_queue{{}, "q" + std::to_string(n), {}});
    return list + on.cost_of_boot();
  });
}

// The machine objects to a turn that touches as many rows as there are here.
TEST_CASE("a group looks through a wide queue in several turns") {
  constexpr size_t partitions = 10'000, at_once = 500;
  node_alone node;
  for (size_t first = 0; first < partitions; first += at_once) {
    auto push = node.call(domain::call_kind::push);
    for (auto n = first; n < first + at_once; ++n)
      push.pushes.push_back(node.message("wide", "p" + std::to_string(n), n));
    node.cost(push);
  }
  node.finish_boot();
  domain::pop first;
  first.request_id = node.call(domain::call_kind::push).request_id;
  first.queue = "wide";
  CHECK(node.ask<domain::pop_reply>(first).partitions.size() == 1);
}
