// Clusters that do not start from empty disks: a standalone node is joined by
// others, or a disk comes from another cluster. Data must never be mixed:
// either the odd node refuses to start and says why, or all nodes end with the
// same data.

#include "tests/sim/machine.hpp"
#include "tests/sim/watch.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

constexpr int pushes_before = 10;
// How long the other nodes try to start without the first.
constexpr int64_t without_first_us = 3 * second;
// Until all nodes know the commit index, they may be unable to tell clusters
// apart.
constexpr int64_t commit_known_us = second;

} // namespace

void world::push_somewhere(int count, raft::node_id entry_node, int64_t until) {
  int done = 0;
  bool waits = false;
  auto push_one = [&]() -> client {
    waits = true;
    domain::transaction request;
    request.request_id = fresh_uuid();
    request.tenant = domain::default_tenant();
    request.kind = domain::request_kind::push;
    domain::push_item item;
    item.queue = "before";
    item.message_id = fresh_uuid();
    item.payload = domain::slice::own("0");
    request.pushes.push_back(std::move(item));
    auto response = co_await ask(std::move(request), entry_node);
    done += response.end() == fate::done;
    waits = false;
  };
  while (done < count && now_ < until) {
    if (!waits)
      push_one();
    step();
  }
  while (waits && step()) {
  }
}

void world::begin_with_one() {
  auto& first = at_node(1);
  first.set_members({{1, {true, address_of(1), {}}}});
  boot(1);
  push_somewhere(pushes_before, 1, never);
  first.flush();
  crash(1, never);
  first.set_members(all_members());
  first.may_refuse();
  watch_ = std::make_unique<watch>();
  for (auto m : order_)
    if (m->id() != 1)
      boot(m->id());
  if (options_.nodes > 1)
    push_somewhere(1, 2, now_ + without_first_us);
}

void world::begin_with_foreign_data() {
  push_somewhere(pushes_before, 1, never);
  run_until(now_ + commit_known_us);
  for (auto m : order_)
    crash(m->id(), never);
  auto others = at_node(1).data_of();
  watch_ = std::make_unique<watch>();
  for (auto m : order_) {
    m->wipe();
    boot(m->id());
  }
  push_somewhere(1, 0, never);
  run_until(now_ + commit_known_us);
  crash(1, never);
  at_node(1).give(std::move(others));
}

} // namespace queen::sim
