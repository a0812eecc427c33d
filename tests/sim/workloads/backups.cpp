// Steps that write a message into two queues and a key, while an operator makes
// backups on any node. Each backup is restored at once: it must have every step
// that was answered before it began, and none by halves.

#include "actors/backup/backup_actor.hpp"
#include "actors/backup/restore.hpp"
#include "actors/query/queries.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

/// The machine on which a backup is restored.
struct other_machine : actors::environment {
  explicit other_machine(world& in) : in_(in) {}

  int64_t wall_us() override { return 1'800'000'000'000'000 + in_.now_us(); }
  int64_t steady_us() override { return 1; }
  uint64_t random() override { return ++last_; }
  bool threads() const override { return false; }

  persistence::simulated_disk disk;

private:
  world& in_;
  uint64_t last_ = 0;
};

class backups_workload : public workload {
  static constexpr uint32_t clients = 4;
  using ids = std::set<std::string>;

public:
  using workload::workload;

  void start() override {
    for (uint32_t n = 0; n < clients; ++n)
      write();
    operate();
  }
  complaints check() override { return std::move(wrong_); }

private:
  client write() {
    shift here{*this};
    while (more()) {
      auto step = call(domain::call_kind::transaction);
      auto id = fresh_name("step ");
      for (auto queue : {"a", "b"})
        step.pushes.push_back(message(queue, "Default", id));
      domain::kv_op mark;
      mark.kind = domain::kv_op_kind::put;
      mark.ns = "steps";
      mark.key = id;
      mark.value = domain::slice::own("1");
      step.kv.push_back(std::move(mark));
      auto got = co_await in_.ask(std::move(step));
      if (got.end() == fate::done)
        answered_.insert(std::move(id));
      co_await pause(50'000);
    }
    ++gone_;
  }

  struct outcome {
    bool there = false;
    std::optional<error> failed;
  };

  client operate() {
    shift here{*this};
    const auto until = gone_ + clients;
    while (gone_ < until) {
      co_await pause(second);
      auto who = static_cast<raft::node_id>(1 + below(in_.nodes()));
      auto node = in_.at_node(who).node();
      if (!node)
        continue;
      actors::backup_order order;
      order.to = "backup/" + fresh_name("");
      auto end = std::make_shared<outcome>();
      order.done = [end](const result<actors::backup_report>& got) {
        end->there = true;
        if (!got)
          end->failed = got.reason();
      };
      const auto to = order.to;
      const auto before = answered_;
      node->back_up(std::move(order));
      while (!end->there)
        co_await in_.sleep(10'000);
      // Whoever dies or fails in the midst of it has made none.
      if (!end->failed)
        compare(who, to, before);
    }
  }

  void compare(raft::node_id who, const std::string& backup,
               const ids& before) {
    auto complain = [&](const std::string& what) {
      wrong_.push_back(backup + " of node " + std::to_string(who) + ": " +
                       what);
    };
    other_machine there{in_};
    auto volume = std::make_shared<persistence::memory_volume>(&there.disk);
    actors::restore_wiring with;
    with.env = &there;
    auto& source = in_.at_node(who).view_of_disk();
    with.from = &source;
    with.to = &there.disk;
    with.log.segment_bytes = 4 * persistence::unbuffered_block;
    with.open_store = [&volume](const std::string& directory) {
      return persistence::open_memory_store(volume, directory);
    };
    // The restore is another process, with its own limit of open files.
    const bool refused = source.refuses_files();
    source.refuse_files(false);
    auto done = actors::restore(with, backup, "data");
    source.refuse_files(refused);
    if (!done)
      return complain(done.reason().detail);
    domain::list_queues any;
    any.tenant = options_.tenant;
    auto store =
      with.open_store("data/group-" + std::to_string(in_.group_of(any)));
    auto a = messages_in(**store, "a"), b = messages_in(**store, "b");
    if (a != b)
      complain("a step is there by halves: its queues differ");
    if (ids{a.begin(), a.end()} != keys_in(**store))
      complain("a step is there by halves: its keys differ");
    for (auto& id : before)
      if (std::find(a.begin(), a.end(), id) == a.end())
        complain(id + " was answered before, and is missing");
  }

  std::vector<std::string> messages_in(const persistence::store& of,
                                       const std::string& queue) const {
    std::vector<std::string> out;
    for (;;) {
      domain::fetch what;
      what.tenant = options_.tenant;
      what.entries.push_back({queue, "Default", out.size(), 1 << 20});
      auto got = actors::queries::run(of, what, 1 << 20);
      if (got.reply.entries.at(0).records.empty())
        return out;
      for (auto& m : got.reply.entries[0].records)
        out.emplace_back(m.transaction_id);
    }
  }

  ids keys_in(const persistence::store& of) const {
    ids out;
    auto all = domain::key::kv_of(options_.tenant, "steps");
    auto rows = of.scan(all, domain::key::prefix_end(all));
    for (rows->seek(all); rows->valid(); rows->next()) {
      domain::uuid tenant;
      std::string ns, key;
      if (domain::key::parse_kv(rows->key(), tenant, ns, key))
        out.insert(std::move(key));
    }
    return out;
  }

  ids answered_;
  uint32_t gone_ = 0; // clients, for the day
  complaints wrong_;
};

} // namespace

std::unique_ptr<workload> backups(world& in, const workload_options& what) {
  return std::make_unique<backups_workload>(in, what);
}

} // namespace queen::sim
