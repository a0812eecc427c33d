// Pairs of keys that are written and deleted together, while clients read them
// by prefix and watch some of them. A read must never see half of a write.

#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

class hot_keys_workload : public burst_workload {
  static constexpr const char* ns = "pairs";

public:
  using burst_workload::burst_workload;

private:
  int64_t begin_round() override { return between(0, 200'000); }

  domain::command next_request() override {
    switch (below(9)) {
    case 0:
    case 1:
      return read();
    case 2:
    case 3:
      return watch();
    default:
      return write();
    }
  }

  domain::transaction read() {
    auto out = call(domain::request_kind::kv);
    auto& op = out.kv.emplace_back();
    op.kind = domain::kv_op_kind::get_prefix;
    op.ns = ns;
    return out;
  }

  domain::watch_keys watch() {
    domain::watch_keys out;
    out.tenant = options_.tenant;
    out.ns = ns;
    out.prefix = any_name("", pairs_) + "a";
    out.after = below(4) ? newest_version_ : 0;
    out.timeout_ms = 2000;
    return out;
  }

  // With a push, a write waits for another vote, so later ones overtake it.
  // Writing only "a" keeps the rule that "a" is never older than "b".
  domain::transaction write() {
    auto out = below(2) ? push_to("beside", any_name("p", 4))
                        : call(domain::request_kind::kv);
    domain::kv_op op;
    op.kind = below(4) ? domain::kv_op_kind::put : domain::kv_op_kind::erase;
    op.ns = ns;
    op.value = domain::slice::own("1");
    const auto pair = any_name("", pairs_);
    if (op.kind == domain::kv_op_kind::erase || below(2))
      out.kv.emplace_back(op).key = pair + "b";
    out.kv.emplace_back(op).key = pair + "a";
    return out;
  }

  void on_reply(const domain::command&, const domain::reply& reply) override {
    const auto* done = std::get_if<domain::transaction_reply>(&reply);
    if (!done || done->kv.empty())
      return;
    newest_version_ = std::max(newest_version_, done->kv.back().version);
    std::map<char, domain::version_t> first_halves;
    for (const auto& row : done->kv.front().rows)
      if (row.key.ends_with('a'))
        first_halves[row.key.front()] = row.version;
      else if (first_halves[row.key.front()] < row.version)
        in_.complain("a prefix read saw only " + row.key + " of its pair");
  }

  const uint32_t pairs_ = between(2, 4);
  domain::version_t newest_version_ = 0;
};

} // namespace

std::unique_ptr<workload> hot_keys(world& cluster,
                                   const workload_options& options) {
  return std::make_unique<hot_keys_workload>(cluster, options);
}

} // namespace queen::sim
