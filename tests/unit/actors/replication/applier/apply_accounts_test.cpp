// The stored bytes of a queue, its idle index, and the removal of partitions.

#include "actors/domain/stored_rows.hpp"
#include "tests/unit/actors/committed.hpp"

namespace apply_accounts_test {

using namespace queen;
using namespace queen::domain;
using test::uuid_of;

namespace {

constexpr uint64_t message_bytes = 2 + 3 + 7;

std::map<std::string, std::string> all_rows(const persistence::store& store) {
  std::map<std::string, std::string> out;
  const auto rows = store.scan("", "");
  for (rows->seek(""); rows->valid(); rows->next())
    out.emplace(rows->key(), rows->value());
  return out;
}

/// Queue 1, with every entry committed on its own.
struct history {
  test::committed log;
  std::vector<log_entry> entries;
  time_us now = 1000 * test::second;

  actors::applied_entry apply(std::vector<effect> effects) {
    auto& entry = entries.emplace_back(log_entry{++now, {}, effects});
    entry.level = level_needed(entry);
    return log.apply(std::move(effects), now);
  }
  void configure(bool keeps_accounts) {
    put_queue effect;
    effect.queue.id = 1;
    effect.queue.name = "q";
    effect.queue.options.max_stored_bytes = keeps_accounts ? 1 << 20 : 0;
    effect.queue.options.idle_partition_seconds = keeps_accounts ? 60 : 0;
    apply({effect});
  }
  /// Partitions whose ids end in the same digit have the same name.
  actors::applied_entry push(partition_id id, size_t appends = 1) {
    stored_message message;
    message.transaction_id = "id";
    message.payload = slice::own("123");
    message.headers = R"({"a":1})";
    std::vector<effect> effects(1 + appends, append{1, id, {message}});
    effects[0] = ensure_partition{1, id, std::to_string(id % 10)};
    return apply(std::move(effects));
  }
  actors::applied_entry trim(partition_id id, offset_t end,
                             uint64_t bytes = 0) {
    return apply({trim_partition{1, id, end, end, end, now, bytes}});
  }
  void remove(partition_id id, offset_t next) {
    apply({erase_partitions{{}, 1, {{id, std::to_string(id % 10), next}}}});
  }
  void file(uint8_t letter, partition_id id) {
    apply({file_dead_letter{uuid_of(letter), 1, id, "g", 0, 0, "error"}});
  }
  void purge(uint8_t letter) {
    apply({erase_dead_letters{{{1, uuid_of(letter)}}}});
  }
  void finish_survey() {
    for (int i = 0; i < 10 && accounts().needs_survey(); ++i)
      apply({survey_queue{1}});
    REQUIRE_FALSE(accounts().needs_survey());
  }

  queue_accounts accounts() {
    return read_row<queue_accounts>(log.store(), key::accounts(1)).value();
  }
  size_t count(const std::string& prefix) {
    return log.store().list_keys(prefix, key::prefix_end(prefix), 99).size();
  }
  size_t idle() { return count(key::idle_index_of(1)); }

  /// Whether other batch sizes, with restarts in between, store the same bytes.
  bool is_independent_of_batching() {
    for (size_t batch : {2, 3, 1000}) {
      persistence::memory_store store{
        std::make_shared<persistence::memory_volume>(), "other"};
      for (size_t i = 0; i < entries.size();) {
        actors::applier_state state{store, 1};
        REQUIRE(state.load());
        for (auto end = std::min(i + batch, entries.size()); i < end; ++i)
          REQUIRE(state.apply(i + 1, 1, entries[i]));
        REQUIRE(state.commit());
      }
      if (all_rows(store) != all_rows(log.store()))
        return false;
    }
    return true;
  }
};

} // namespace

TEST_CASE_METHOD(history, "accounts: a queue without the options has none") {
  configure(false);
  push(7);
  trim(7, 1);
  CHECK(count(key::all_accounts()) + idle() == 0);
}

TEST_CASE_METHOD(history, "accounts: appends add bytes and trims free them") {
  configure(true);
  CHECK(accounts().knows_bytes());
  push(7, 3);
  push(8);
  CHECK(accounts().stored_bytes == 4 * message_bytes);
  trim(7, 1, message_bytes);
  CHECK(accounts().stored_bytes == 3 * message_bytes);
  trim(7, 3); // the last rows free whatever is left
  CHECK(accounts().stored_bytes == message_bytes);
  CHECK(is_independent_of_batching());
}

TEST_CASE_METHOD(history, "accounts: a survey counts every row exactly once") {
  configure(false);
  push(7, 1500);
  push(8);
  configure(true);
  push(8);
  apply({survey_queue{1}});
  CHECK_FALSE(accounts().knows_bytes());
  for (partition_id id : {7, 8, 9})
    push(id);
  finish_survey();
  CHECK(accounts().stored_bytes == 1505 * message_bytes);
  CHECK(is_independent_of_batching());
}

TEST_CASE_METHOD(history, "accounts: dead letters keep a partition in use") {
  const bool surveyed = GENERATE(false, true);
  configure(!surveyed);
  push(7);
  push(8);
  file(1, 7);
  file(2, 7);
  file(2, 7); // a resubmitted ack
  trim(7, 1);
  trim(8, 1);
  configure(true);
  finish_survey();
  CHECK(idle() == 1);
  purge(1);
  purge(1);
  remove(7, 1);
  CHECK(count(key::partitions_of(1)) == 2);
  purge(2);
  CHECK(idle() == 2);
  CHECK(is_independent_of_batching());
}

TEST_CASE_METHOD(history, "removal: only a record of the readers remains") {
  configure(true);
  push(7);
  put_trace trace;
  trace.record.partition = 7;
  trace.record.names = {"name"};
  trace.ends_at = 2 * now;
  apply({put_cursor{1, 7, "g", {}, {}}, put_cursor{1, 7, "h", {}, {}}, trace});
  REQUIRE(count(key::trace_names({})) == 1);
  CHECK(trim(7, 1).queues_with_idle == std::vector<queue_id>{1});
  remove(7, 1);
  for (const auto& prefix :
       {key::partitions_of(1), key::partition_names_of(1), key::owner(7),
        key::retention_index_of(1), key::idle_index_of(1),
        key::traces_of_partition({}, 7), key::trace_names({})})
    CHECK(count(prefix) == 0);
  CHECK(count(key::cursors_of_queue(1)) == 2);
  CHECK(count(key::cursor(1, "h", no_partition)) == 1);
  const auto again = push(17).appends.at(0);
  CHECK(again.partition == 17);
  CHECK(again.first == 0);
  CHECK(is_independent_of_batching());
}

TEST_CASE_METHOD(history, "removal: a push that comes first prevents it") {
  configure(true);
  push(7);
  trim(7, 1);
  push(7);
  CHECK(idle() == 0);
  remove(7, 1);
  trim(7, 2);
  remove(7, 1); // it was decided before the push
  CHECK(count(key::partitions_of(1)) == 1);
  CHECK(is_independent_of_batching());
}

TEST_CASE_METHOD(history, "accounts: they end with the queue, like policies") {
  configure(true);
  push(7);
  trim(7, 1);
  const put_flow policy{1, "g", flow_policy{}};
  apply({policy});
  REQUIRE(count(key::flows_of(1)) + idle() == 2);
  apply({erase_queue{{}, 1, "q"}});
  apply({policy, survey_queue{1}}); // were in flight
  CHECK(count(key::all_accounts()) + count(key::flows_of(1)) + idle() == 0);
  CHECK(is_independent_of_batching());
}

} // namespace apply_accounts_test
