// What options promise about age, and what ends with
// time: through the product's applier, as a leader's janitor does it.

#include "actors/janitor/janitor_state.hpp"
#include "actors/partition/partition_state.hpp"
#include "tests/unit/actors/committed.hpp"

namespace janitor_state_test {

using namespace queen;
using namespace queen::domain;
using queen::actors::janitor_state;
using queen::test::committed;
using queen::test::second;
using queen::test::uuid_of;

namespace {

constexpr time_us start = 1000000 * second;
const uuid tenant = uuid_of(1);

struct group {
  committed log;
  queue_record queue;
  std::unique_ptr<janitor_state> janitor;
  time_us now = start;
  size_t entries = 0; // that the janitor had logged

  explicit group(queue_options options = {}) {
    queue.id = 1;
    queue.tenant = tenant;
    queue.name = "q";
    queue.options = options;
    apply({put_queue{queue, false}});
    lead();
  }
  actors::applied_entry apply(std::vector<effect> effects) {
    return log.apply(std::move(effects), now);
  }
  void lead() {
    janitor = std::make_unique<janitor_state>(log.store(), second, now);
  }
  void push(const std::string& id, partition_id partition = 7,
            queue_id in = 1) {
    append what{in, partition, {}};
    stored_message message;
    message.message_id = uuid_of(9);
    message.transaction_id = id;
    message.payload = slice::own("\"" + id + "\"");
    what.messages.push_back(message);
    apply({ensure_partition{in, partition, "p" + std::to_string(partition)},
           std::move(what)});
  }
  void subscribe(const std::string& name, subscription_mode mode,
                 const std::string& to = "q") {
    group_record record;
    record.queue = to;
    record.group = name;
    record.mode = mode;
    record.created_at = now;
    apply({put_group{tenant, record}});
  }
  void pass(const std::string& name, offset_t cursor) {
    cursor_record record;
    record.cursor = cursor;
    apply({put_cursor{1, 7, name, record, {}}});
  }
  // Time goes on, and the janitor with it.
  void wait(int64_t seconds) {
    for (auto end = now + seconds * second; now < end;) {
      now = std::min(end, std::max(now, janitor->next_step()));
      auto effects = janitor->step(now);
      if (effects.empty())
        continue;
      ++entries;
      janitor->applied(apply(std::move(effects)), now);
    }
  }
  size_t rows(const std::string& prefix) {
    auto found = log.store().scan(prefix, key::prefix_end(prefix));
    size_t count = 0;
    for (found->seek(prefix); found->valid(); found->next())
      ++count;
    return count;
  }
  size_t appends() { return rows(key::appends_of(1, 7)); }
  partition_row row() {
    return *actors::stored_blocks{log.store(), 1, 7}.row();
  }
  offset_t log_start() { return row().log_start; }
};

queue_options retention(uint32_t any, uint32_t completed = 0) {
  queue_options out;
  out.retention_enabled = true;
  out.retention_seconds = any;
  out.completed_retention_seconds = completed;
  return out;
}

} // namespace

TEST_CASE("retention: what is older than retentionSeconds is read no more") {
  group g{retention(100)};
  g.push("a");
  g.wait(50);
  g.push("b");
  g.wait(49);
  CHECK(g.log_start() == 0);
  g.wait(2);
  CHECK(g.log_start() == 1);
  g.wait(60);
  CHECK(g.log_start() == 2);
}

TEST_CASE("retention: without its switch only maxWaitTimeSeconds counts") {
  queue_options options = retention(10, 10);
  options.retention_enabled = false;
  group off{options};
  off.push("a");
  off.wait(10000);
  CHECK(off.log_start() == 0);
  CHECK(off.entries == 0);
  options.max_wait_time_seconds = 20;
  group on{options};
  on.push("a");
  on.wait(19);
  CHECK(on.log_start() == 0);
  on.wait(2);
  CHECK(on.log_start() == 1);
}

TEST_CASE("retention: the shorter of two ages applies, and 0 is unlimited") {
  struct example {
    uint32_t max_wait, any, completed; // the options, in seconds
    time_us max_age, shortest_age;     // the policy, in seconds
  };
  for (auto row : {example{0, 0, 0, 0, 0},
                   {10, 0, 0, 10, 10},
                   {0, 20, 0, 20, 20},
                   {10, 20, 0, 10, 10},
                   {30, 20, 0, 20, 20},
                   {0, 0, 5, 0, 5},
                   {10, 20, 5, 10, 5},
                   {10, 20, 40, 10, 10}}) {
    CAPTURE(row.max_wait, row.any, row.completed);
    auto options = retention(row.any, row.completed);
    options.max_wait_time_seconds = row.max_wait;
    auto policy = actors::retention_of(options);
    CHECK(policy.max_age == row.max_age * second);
    CHECK(policy.consumed_age == row.completed * second);
    CHECK(policy.shortest_age() == row.shortest_age * second);
    options.retention_enabled = false;
    policy = actors::retention_of(options);
    CHECK(policy.max_age == row.max_wait * second);
    CHECK(policy.consumed_age == 0);
  }
}

TEST_CASE("retention: rows stay for the dedup window, and 15 minutes or more") {
  queue_options options;
  options.dedup_window_seconds = 899;
  CHECK(actors::retention_of(options).dedup_window == 900 * second);
  options.dedup_window_seconds = 901;
  CHECK(actors::retention_of(options).dedup_window == 901 * second);
}

TEST_CASE("retention: completedRetentionSeconds waits for every group") {
  group g{retention(0, 10)};
  g.push("a");
  g.push("b");
  g.wait(1000); // nobody has read anything
  CHECK(g.log_start() == 0);
  g.subscribe("slow", subscription_mode::all);
  g.subscribe("late", subscription_mode::from_new); // wants neither
  g.pass("quick", 2);
  g.subscribe("quick", subscription_mode::all);
  g.wait(1000);
  CHECK(g.log_start() == 0);
  g.pass("slow", 1);
  g.wait(1000);
  CHECK(g.log_start() == 1);
  g.pass(std::string{queue_mode_group}, 0);
  g.pass("slow", 2);
  g.wait(1000);
  CHECK(g.log_start() == 1);
  g.pass(std::string{queue_mode_group}, 2);
  g.wait(1000);
  CHECK(g.log_start() == 2);
}

TEST_CASE("retention: groups that asked for labels are waited for, too") {
  group g{retention(0, 10)};
  g.queue.name_space = "shop";
  g.queue.task = "mail";
  g.janitor->applied(g.apply({put_queue{g.queue, false}}), g.now);
  g.push("a");
  g.push("b");
  g.pass("quick", 2);
  g.subscribe("quick", subscription_mode::all);
  g.subscribe("slow", subscription_mode::all, actors::name_of({"shop", ""}));
  g.subscribe("other", subscription_mode::all, actors::name_of({"", "shop"}));
  g.wait(1000);
  CHECK(g.log_start() == 0);
  g.pass("slow", 1);
  g.wait(1000);
  CHECK(g.log_start() == 1);
  // A subscription of its own says from where a group reads.
  g.subscribe("new", subscription_mode::all, actors::name_of({"", "mail"}));
  g.pass("slow", 2);
  g.wait(1000);
  CHECK(g.log_start() == 1);
  g.subscribe("new", subscription_mode::from_new);
  g.wait(1000);
  CHECK(g.log_start() == 2);
}

TEST_CASE("retention: an id is known for its window though its message went") {
  group g{retention(10)};
  g.push("a");
  g.wait(1000);
  CHECK(g.log_start() == 1);
  CHECK(g.appends() == 1);
  actors::stored_blocks stored{g.log.store(), 1, 7};
  transaction call;
  call.kind = request_kind::push;
  call.pushes.resize(1);
  call.pushes[0].transaction_id = "a";
  auto judge = [&] {
    actors::partition_state loaded{
      {1, 7, "q", "p7", true}, stored, std::make_shared<actors::tail_budget>()};
    auto window = g.queue.options.dedup_window_seconds;
    CHECK(loaded.load_dedup_window(window, g.now, 10));
    return loaded.prepare_pushes(call, {0}, g.queue.options, g.now);
  };
  CHECK(judge().pushes[0].duplicate);
  g.wait(3000); // 3600 is the window
  CHECK(g.appends() == 0);
  CHECK_FALSE(judge().pushes[0].duplicate);
}

TEST_CASE("retention: a batch that is out keeps its rows for dead letters") {
  group g{retention(10)};
  g.push("a");
  cursor_record out;
  out.lease_id = uuid_of(5);
  out.batch_end = 1;
  out.expires_at = g.now + 10000 * second;
  g.apply({put_cursor{1, 7, "g", out, {}}});
  g.subscribe("g", subscription_mode::all);
  g.wait(9000);
  CHECK(g.log_start() == 1);
  g.apply({file_dead_letter{uuid_of(6), 1, 7, "g", 0, 0, "late"}});
  auto letter = g.log.store().get(key::dead_letter(1, uuid_of(6)));
  CHECK(decode_dead_letter(*letter)->payload == "\"a\"");
  g.wait(2000);
  CHECK(g.appends() == 0);
  // The letter stays, whatever retention took.
  letter = g.log.store().get(key::dead_letter(1, uuid_of(6)));
  CHECK(decode_dead_letter(*letter)->payload == "\"a\"");
}

TEST_CASE("retention: a partition is listed exactly while it has rows") {
  group g{retention(10)};
  auto listed = key::retention_index_of(1);
  g.push("a");
  g.push("b");
  CHECK(g.rows(listed) == 1);
  g.wait(100);
  CHECK(g.rows(listed) == 1);
  g.wait(5000);
  CHECK(g.rows(listed) == 0);
  g.push("c");
  CHECK(g.rows(listed) == 1);
  CHECK(g.row().next == 3);
  g.wait(5000);
  CHECK(g.rows(listed) == 0);
  g.push("d");
  g.apply({erase_queue{tenant, 1, "q"}});
  CHECK(g.rows(listed) == 0);
}

TEST_CASE("retention: what is pushed while it is taken away stays") {
  group g{retention(10)};
  g.push("a");
  g.now += 4000 * second;
  auto effects = g.janitor->step(g.now);
  g.push("b");
  g.apply(std::move(effects));
  CHECK(g.log_start() == 1);
  CHECK(g.appends() == 1);
  CHECK(g.rows(key::retention_index_of(1)) == 1);
  g.wait(4000);
  CHECK(g.appends() == 0);
}

TEST_CASE("retention: rows that wait for their window cost no looks") {
  group g{retention(10)};
  g.push("a");
  g.wait(3500);
  CHECK(g.log_start() == 1);
  CHECK(g.appends() == 1);
  CHECK(g.entries == 1);
  g.push("b"); // is looked at in its own time
  g.wait(11);
  CHECK(g.log_start() == 2);
}

TEST_CASE("retention: options that change count from then on") {
  group g;
  g.push("a");
  g.wait(1000);
  CHECK(g.log_start() == 0);
  g.queue.options = retention(100);
  g.janitor->applied(g.apply({put_queue{g.queue, false}}), g.now);
  g.wait(2);
  CHECK(g.log_start() == 1);
}

TEST_CASE("retention: a long run of rows goes as one range") {
  group g{retention(10)};
  for (int i = 0; i < 100; ++i)
    g.push("m" + std::to_string(i));
  g.wait(3000);
  g.push("young");
  g.wait(700);
  CHECK(g.log_start() == 101);
  CHECK(g.appends() == 1);
  CHECK(g.row().rows_from == 100);
}

TEST_CASE("retention: a step is bounded, and queues take turns") {
  group g{retention(10)};
  g.queue.id = 2;
  g.queue.name = "other";
  g.apply({put_queue{g.queue, false}});
  for (partition_id p = 1000; p < 1400; ++p)
    g.push("a", p);
  g.push("a", 1, 2);
  g.now += 11 * second;
  g.lead();
  auto first = g.janitor->step(g.now);
  CHECK(first.size() == 128);
  CHECK(g.janitor->next_step() < g.now + second);
  g.apply(std::move(first));
  auto second_step = g.janitor->step(g.now);
  CHECK(std::get<trim_partition>(second_step.front()).queue == 2);
  CHECK(second_step.size() == 128);
}

TEST_CASE("retention: a slow group costs ever fewer looks") {
  group g{retention(0, 60)};
  g.subscribe("slow", subscription_mode::all);
  g.push("a");
  g.wait(86400);
  CHECK(g.log_start() == 0);
  CHECK(g.entries < 150);
}

TEST_CASE("ends with time: an expired key's row goes, a newer one stays") {
  group g;
  auto put = [&](const char* name, int64_t seconds, version_t version) {
    auto ends = seconds == 0 ? 0 : g.now + seconds * second;
    g.apply({put_kv{tenant, "n", name, slice::own("1"), version, ends}});
  };
  put("short", 10, 1);
  put("again", 10, 2);
  put("erased", 10, 3);
  put("kept", 10, 4);
  put("again", 100, 5);
  put("kept", 0, 6);
  g.apply({erase_kv{tenant, "n", "erased", 7}});
  auto keys = key::kv_of(tenant, "n");
  CHECK(g.rows(keys) == 3);
  CHECK(g.rows(key::expiry_index_prefix()) == 2);
  g.wait(12);
  CHECK(g.rows(keys) == 2);
  g.wait(100);
  CHECK(g.rows(keys) == 1);
  CHECK(g.rows(key::expiry_index_prefix()) == 0);
  CHECK(g.entries == 2);
}

TEST_CASE("ends with time: the row of a lease that nobody ended") {
  group g;
  g.push("a");
  cursor_record out;
  out.lease_id = uuid_of(5);
  out.batch_end = 1;
  out.expires_at = g.now + 100 * second;
  g.apply({put_cursor{1, 7, "g", out, {}}});
  g.wait(99);
  CHECK(g.rows(key::all_leases()) == 1);
  // Found, and extended before its entry applies.
  g.now += 100 * second;
  auto effects = g.janitor->step(g.now);
  REQUIRE(effects.size() == 1);
  out.expires_at = g.now + 100 * second;
  g.apply({put_cursor{1, 7, "g", out, {}}});
  g.apply(std::move(effects));
  CHECK(g.rows(key::all_leases()) == 1);
  g.wait(200);
  CHECK(g.rows(key::all_leases()) == 0);
}

TEST_CASE("a shorter dedup window applies to rows that the old one kept") {
  auto options = retention(10);
  options.dedup_window_seconds = 86400;
  group g{options};
  g.push("a");
  const int64_t age = GENERATE(600, 7200); // 15 minutes always apply
  g.wait(age);
  REQUIRE(g.appends() == 1);
  g.queue.options.dedup_window_seconds = 900;
  g.janitor->applied(g.apply({put_queue{g.queue, false}}), g.now);
  g.wait(2);
  CHECK(g.appends() == (age < 900 ? 1 : 0));
  g.wait(300);
  CHECK(g.appends() == 0);
}

TEST_CASE("old messages are erased soon after their ack if the queue or the "
          "disk is full") {
  const bool disk_full = GENERATE(false, true);
  auto options = retention(0, 10);
  options.max_stored_bytes = disk_full ? 0 : 1;
  group g{options};
  g.janitor->set_disk_full(disk_full);
  g.subscribe("slow", subscription_mode::all);
  g.push("a");
  g.wait(20 * 3600);
  const auto entries = g.entries;
  g.wait(600); // reviews that find nothing write nothing
  CHECK(g.entries <= entries + 1);
  REQUIRE(g.appends() == 1);
  g.pass("slow", 1);
  g.wait(16);
  CHECK(g.appends() == 0);
}

TEST_CASE("a review continues over several steps and an unchanged configure") {
  auto options = retention(10);
  options.dedup_window_seconds = 86400;
  group g{options};
  for (partition_id partition = 1; partition <= 300; ++partition)
    g.push("a", partition);
  g.wait(1000);
  g.queue.options.dedup_window_seconds = 900;
  g.janitor->applied(g.apply({put_queue{g.queue, false}}), g.now);
  g.apply(g.janitor->step(g.now));
  const auto left = g.rows(key::appends_of_queue(1));
  CHECK(left > 0);
  CHECK(left < 300);
  g.janitor->applied(g.apply({put_queue{g.queue, false}}), g.now);
  g.wait(2);
  CHECK(g.rows(key::appends_of_queue(1)) == 0);
}

} // namespace janitor_state_test
