// Enables encryption amid writes of every covered kind. Nodes prefer different
// keys, so most leader changes rotate the key and restart the rewrite. In the
// end a key is removed too early. encryption_check.hpp judges the entries.

#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "tests/sim/encryption_check.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

class encryption_workload : public burst_workload {
  using op_kind = domain::kv_op_kind;
  static constexpr const char* queue = "secrets";
  /// Namespaces. The keys of `constants` are written once, in plaintext.
  static constexpr const char *constants = "constants", *changing = "changing";
  static constexpr uint64_t key_count = 6;

public:
  using burst_workload::burst_workload;

  void prepare() override {
    for (raft::node_id id = 1; id < in_.nodes(); ++id)
      in_.at_node(id).set_keys(make_keys(id % 2 ? "ab" : "ba"));
    in_.skip_time(second);
    expect_refusal();
    until_done();
    in_.at_node(in_.nodes()).set_keys(make_keys("ab"));
    in_.skip_time(second);
    for (uint64_t i = 0; i < key_count; ++i) {
      const auto key = "k" + std::to_string(i);
      in_.insist(operation(op_kind::put_if_absent, constants, key));
      versions_[key] = value_of(constants, key).version;
    }
  }

  complaints check_last() override {
    in_.insist(enable());
    for (const auto* keys : {"ab", "ba", "ab"})
      rotate_under_load(keys);
    remove_key_too_early();
    rotate_under_load("ba");
    for (const auto& [key, version] : versions_)
      if (const auto read = value_of(constants, key);
          read.version != version || read.value != secret_)
        return {"the constant " + key + " has changed"};
    const auto sum = value_of(changing, "sum");
    const auto count = sum.found ? std::stoull(sum.value) : 0;
    if (count < increments_confirmed_ || count > increments_sent_)
      return {"the sum is " + std::to_string(count) + " after " +
              std::to_string(increments_confirmed_) + " increments"};
    return {};
  }

private:
  // -- requests ---------------------------------------------------------------

  int64_t begin_round() override { return between(0, 300'000); }

  domain::command next_request() override {
    const auto key = any_name("k", key_count);
    switch (below(12)) {
    case 0:
      return enable();
    case 1:
      return push_and_schedule(key);
    case 2:
      return pop_with_state();
    case 3:
      return watch_constants();
    case 4:
      return operation(op_kind::get_prefix, changing, "");
    case 5: {
      auto out = operation(op_kind::check, constants, key);
      out.kv.front().expect = versions_.at(key);
      return out;
    }
    default:
      return next_write();
    }
  }

  domain::transaction next_write() {
    if (below(3) == 0) {
      ++increments_sent_;
      return operation(op_kind::incr, changing, "sum");
    }
    auto out = operation(below(3) ? op_kind::put : op_kind::erase, changing,
                         any_name("k", key_count));
    out.kv.front().ttl_seconds = between(0, 2);
    out.kv.front().value =
      domain::slice::own('[' + secret_ + fresh_name(",") + ']');
    return out;
  }

  domain::enable_encryption enable() const { return {options_.tenant, {}}; }

  domain::transaction operation(op_kind kind, const char* ns,
                                const std::string& key) {
    auto out = call(domain::request_kind::transaction);
    auto& op = out.kv.emplace_back();
    op.kind = kind;
    op.ns = ns;
    op.key = key;
    op.value = domain::slice::own(secret_);
    op.delta.integer = 1;
    return out;
  }

  /// Its stored reply contains a value.
  domain::transaction push_and_schedule(const std::string& key) {
    auto out = operation(op_kind::get, constants, key);
    out.key_id = in_.fresh_uuid();
    out.fingerprint = 1;
    out.pushes.push_back(message(queue, key, fresh_name("m"), secret_));
    auto& timer = out.timers.emplace_back();
    timer.queue = queue;
    timer.timer_key = timer.txn = fresh_name("t");
    timer.partition = key;
    timer.delay_us = between(0, 2'000'000);
    timer.message_id = in_.fresh_uuid();
    timer.payload = domain::slice::own(secret_);
    return out;
  }

  domain::pop pop_with_state() {
    auto out = pop_from(queue, "readers");
    out.state_namespace = constants;
    return out;
  }

  domain::watch_keys watch_constants() {
    domain::watch_keys out;
    out.tenant = options_.tenant;
    out.ns = constants;
    out.after = below(2) ? 0 : versions_.rbegin()->second;
    out.timeout_ms = 2000;
    return out;
  }

  void add_trace(domain::partition_id partition) {
    domain::add_trace out;
    out.tenant = options_.tenant;
    out.record.id = in_.fresh_uuid();
    out.record.partition = partition;
    out.record.data = domain::slice::own(secret_);
    out.record.transaction_id = "m";
    send(std::move(out));
  }

  // -- replies ----------------------------------------------------------------

  void on_reply(const domain::command&, const domain::reply& reply) override {
    if (const auto* done = std::get_if<domain::transaction_reply>(&reply))
      for (const auto& read : done->kv)
        check_result(read);
    if (const auto* changes = std::get_if<domain::watch_reply>(&reply))
      for (const auto& row : changes->rows) {
        expect_secret(row.value);
        if (row.version != versions_.at(row.key))
          in_.complain("a watch reports a change of a constant");
      }
    const auto* batch = std::get_if<domain::pop_reply>(&reply);
    if (!batch || batch->partitions.empty())
      return;
    for (const auto& state : batch->state)
      expect_secret(state.value);
    for (const auto& popped : batch->partitions)
      for (const auto& delivered : popped.messages)
        expect_secret(delivered.payload);
    add_trace(batch->partitions.front().id);
    send(ack_of(*batch, domain::ack_status::completed));
  }

  void check_result(const domain::kv_result& read) {
    if (read.kind == op_kind::incr)
      ++increments_confirmed_;
    if ((read.kind == op_kind::incr || read.kind == op_kind::check) &&
        !read.applied)
      in_.complain("an operation on " + read.key +
                   " failed without a conflict");
    if (read.kind == op_kind::get)
      expect_secret(read.value);
    for (const auto& row : read.rows)
      if (row.key != "sum")
        expect_secret(row.value);
  }

  void expect_secret(std::string_view received) {
    if (received.find(secret_) == std::string_view::npos)
      in_.complain("a client got ciphertext or nothing instead of its data");
  }

  // -- keys -------------------------------------------------------------------

  client expect_refusal() {
    client_scope scope{*this};
    domain::command request = enable();
    const auto response = co_await in_.ask(std::move(request));
    if (response.as<domain::format_reply>())
      in_.complain("encryption was enabled while a member had no key");
  }

  void restart_with(const char* keys) {
    for (raft::node_id id = 1; id <= in_.nodes(); ++id) {
      in_.switch_off(id);
      in_.at_node(id).set_keys(make_keys(keys));
    }
    in_.run_until(in_.now_us() + second);
    for (raft::node_id id = 1; id <= in_.nodes(); ++id)
      in_.switch_on(id);
  }

  /// Empty until the leader has made its own key the active one.
  std::optional<domain::rewrite_progress> progress_under_own_key() const {
    const auto group = in_.group_of(enable());
    if (!in_.leader_of(group))
      return std::nullopt;
    const auto& store = in_.leader_store(group);
    const auto proof = actors::stored_key_proof(store).value_or("");
    return store.payload_key->key_of(proof) == store.payload_key->id()
             ? actors::stored_rewrite_progress(store)
             : std::nullopt;
  }

  bool is_rewritten() const {
    const auto progress = progress_under_own_key();
    return progress && progress->done && progress->unreadable == 0;
  }

  template <class Condition>
  void wait_until(Condition holds, const char* complaint) {
    const auto deadline = in_.now_us() + 60 * second;
    while (!holds())
      if (in_.now_us() > deadline || !in_.step())
        return in_.complain(complaint);
  }

  void rotate_under_load(const char* keys) {
    restart_with(keys);
    wait_until(
      [this] { return in_.leader_of(in_.group_of(enable())) != nullptr; },
      "no node leads after a restart");
    // The janitor rotates the key at once, and rewrites a second later.
    const auto spread_us = 1000U << below(4);
    for (int i = 0; i < 40; ++i) {
      const auto delay_us = i % 2 * (second - 500) + between(0, spread_us);
      send(next_write(), delay_us);
    }
    wait_until([this] { return is_rewritten(); }, "the rewrite does not end");
    until_done();
  }

  // Each read must fail, unless the rewrite has already reached its value.
  void remove_key_too_early() {
    restart_with("ba");
    wait_until([this] { return progress_under_own_key().has_value(); },
               "the key is not rotated");
    restart_with("b");
    in_.insist(enable());
    for (int i = 0; i < 30; ++i)
      send(next_request());
    until_done();
  }

  const std::string secret_ = '"' + std::string{secret_marker} + '"';
  std::map<std::string, domain::version_t> versions_; // of the constants
  uint64_t increments_sent_ = 0, increments_confirmed_ = 0;
};

} // namespace

std::unique_ptr<workload> encryption(world& cluster,
                                     const workload_options& options) {
  return std::make_unique<encryption_workload>(cluster, options);
}

} // namespace queen::sim
