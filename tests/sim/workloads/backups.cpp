// Transactions push to two queues and write a key while an operator takes
// backups on random nodes. Each backup is restored at once. It must contain
// every transaction that was acknowledged before it started, and no partial
// one.

#include "actors/node/backup/backup_actor.hpp"
#include "actors/node/backup/restore.hpp"
#include "actors/query/queries.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/restore_machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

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
  complaints check() override { return std::move(failures_); }

private:
  client write() {
    client_scope scope{*this};
    while (more()) {
      auto step = call(domain::request_kind::transaction);
      auto id = fresh_name("step ");
      for (auto queue : {"a", "b"})
        step.pushes.push_back(message(queue, "Default", id));
      domain::kv_op mark;
      mark.kind = domain::kv_op_kind::put;
      mark.ns = "steps";
      mark.key = id;
      mark.value = domain::slice::own("1");
      step.kv.push_back(std::move(mark));
      auto response = co_await in_.ask(std::move(step));
      if (response.end() == fate::done)
        acknowledged_.insert(std::move(id));
      co_await pause(50'000);
    }
    ++finished_;
  }

  struct outcome {
    bool finished = false;
    std::optional<error> failed;
  };

  client operate() {
    client_scope scope{*this};
    const auto until = finished_ + clients;
    while (finished_ < until) {
      co_await pause(second);
      auto node_id = static_cast<raft::node_id>(1 + below(in_.nodes()));
      auto node = in_.at_node(node_id).node();
      if (!node)
        continue;
      actors::backup_request order;
      order.destination = "backup/" + fresh_name("");
      auto end = std::make_shared<outcome>();
      order.on_done = [end](const result<actors::backup_report>& response) {
        end->finished = true;
        if (!response)
          end->failed = response.reason();
      };
      const auto to = order.destination;
      const auto before = acknowledged_;
      node->back_up(std::move(order));
      while (!end->finished)
        co_await in_.sleep(10'000);
      // A backup that failed, or whose node died, is not checked.
      if (!end->failed)
        compare(node_id, to, before);
    }
  }

  void compare(raft::node_id node_id, const std::string& backup,
               const ids& before) {
    auto complain = [&](const std::string& problem) {
      failures_.push_back(backup + " of node " + std::to_string(node_id) +
                          ": " + problem);
    };
    auto& source = in_.at_node(node_id).view_of_disk();
    restore_machine target{in_, source};
    const auto& wiring = target.wiring;
    // The restore is another process, with its own limit of open files.
    const bool refused = source.refuses_files();
    source.refuse_files(false);
    auto done = actors::restore(wiring, backup, "data");
    source.refuse_files(refused);
    if (!done)
      return complain(done.reason().detail);
    domain::list_queues any;
    any.tenant = options_.tenant;
    auto store =
      wiring.open_store("data/group-" + std::to_string(in_.group_of(any)));
    auto a = messages_in(**store, "a"), b = messages_in(**store, "b");
    if (a != b)
      complain("a step is there by halves: its queues differ");
    if (ids{a.begin(), a.end()} != keys_in(**store))
      complain("a step is there by halves: its keys differ");
    for (auto& id : before)
      if (std::find(a.begin(), a.end(), id) == a.end())
        complain(id + " was answered before, and is missing");
  }

  std::vector<std::string> messages_in(const persistence::store& store,
                                       const std::string& queue) const {
    std::vector<std::string> out;
    for (;;) {
      domain::fetch request;
      request.tenant = options_.tenant;
      request.entries.push_back({queue, "Default", out.size(), 1 << 20});
      auto response = actors::queries::run(store, request, 1 << 20);
      if (response.reply.entries.at(0).records.empty())
        return out;
      for (auto& m : response.reply.entries[0].records)
        out.emplace_back(m.transaction_id);
    }
  }

  ids keys_in(const persistence::store& store) const {
    ids out;
    auto prefix = domain::key::kv_of(options_.tenant, "steps");
    auto rows = store.scan(prefix, domain::key::prefix_end(prefix));
    for (rows->seek(prefix); rows->valid(); rows->next()) {
      domain::uuid tenant;
      std::string ns, key;
      if (domain::key::parse_kv(rows->key(), tenant, ns, key))
        out.insert(std::move(key));
    }
    return out;
  }

  ids acknowledged_;
  uint32_t finished_ = 0; // clients that have finished
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> backups(world& cluster,
                                  const workload_options& options) {
  return std::make_unique<backups_workload>(cluster, options);
}

} // namespace queen::sim
