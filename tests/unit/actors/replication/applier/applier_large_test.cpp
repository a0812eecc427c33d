// The work of one entry is bounded by its size. Later entries finish a large
// job, identically on every node.

#include "tests/unit/actors/committed.hpp"

#include <ctime>
#include <limits>

namespace applier_large_test {

using namespace queen;
using namespace queen::domain;
using test::committed;
using test::second;

namespace {

constexpr queue_id large = 1, small = 2;
constexpr time_us now = 1000 * second;

size_t rows_in(const persistence::store& store, const std::string& prefix) {
  size_t count = 0;
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    ++count;
  return count;
}

queue_record queue_of(queue_id id) {
  queue_record out;
  out.id = id;
  out.name = "q" + std::to_string(id);
  return out;
}

append one_message(queue_id queue, partition_id partition) {
  append out{queue, partition, std::vector<stored_message>(1)};
  out.messages[0].transaction_id = "id";
  out.messages[0].payload = slice::own("1");
  return out;
}

/// Creates partitions in two queues; the first ids alternate between them.
void fill(committed& state, partition_id partitions) {
  std::vector<effect> effects{put_queue{queue_of(large)},
                              put_queue{queue_of(small)}};
  for (partition_id p = 1; p <= partitions; ++p) {
    auto queue = p < 20 && p % 2 == 0 ? small : large;
    effects.push_back(ensure_partition{queue, p, "p" + std::to_string(p)});
    effects.push_back(one_message(queue, p));
  }
  state.apply(std::move(effects), now);
}

std::vector<effect> lease(partition_id partition) {
  cursor_record cursor;
  cursor.lease_id = test::uuid_of(static_cast<uint8_t>(partition));
  cursor.batch_end = 1;
  cursor.expires_at = now + 60 * second;
  return {put_cursor{large, partition, "g", cursor, {}}};
}

} // namespace

TEST_CASE("deleting a large queue erases about a thousand rows per entry until "
          "none is left") {
  committed state;
  fill(state, 5000);
  state.apply(lease(1), now);
  auto row_count = [&](const std::string& table) {
    return rows_in(state.store(), table);
  };
  state.apply({erase_queue{{}, large, "q1"}}, now);
  CHECK(row_count("P") == 9);
  CHECK(row_count("n") == 9);
  CHECK(row_count("a") == 9);
  CHECK(row_count("c") == 0);
  CHECK(row_count("l") == 0);
  // Some unreachable rows remain. They are in the expiry index, so the
  // janitor's entries erase them.
  auto owners = row_count("o");
  CHECK(owners > 3000);
  int entries = 0;
  for (; row_count("o") > 9; ++entries) {
    REQUIRE(entries < 10);
    state.apply({end_rows{1024}}, now);
    CHECK(owners - row_count("o") <= 1024);
    owners = row_count("o");
  }
  CHECK(entries == 4);
  state.apply({end_rows{1024}}, now);
  CHECK(row_count("e") == 1); // the deletion marker remains for a while
  CHECK(row_count("o") == 9);
}

TEST_CASE(
  "the cleanup of a deleted queue spares a new queue of the same name") {
  committed state;
  fill(state, 3000);
  state.apply({erase_queue{{}, large, "q1"}}, now);
  // A new queue takes the name and gets its own partitions.
  auto next = queue_of(3);
  next.name = "q1";
  state.apply(
    {put_queue{next}, ensure_partition{3, 9000, "p1"}, one_message(3, 9000)},
    now);
  for (int i = 0; i < 5; ++i)
    state.apply({end_rows{1000}}, now);
  CHECK(rows_in(state.store(), "o") == 10);
  CHECK(state.store().get(key::owner(9000)) == encode_number(3));
}

TEST_CASE("the cost of dead-lettering the messages of one append is linear") {
  auto cost = [](uint32_t count) {
    // CPU time, because a loaded machine preempts only the longer run.
    auto best = std::numeric_limits<std::clock_t>::max();
    for (int round = 0; round < 3; ++round) {
      committed state;
      append messages{large, 1, std::vector<stored_message>(count)};
      for (uint32_t i = 0; i < count; ++i) {
        messages.messages[i].transaction_id = "id" + std::to_string(i);
        messages.messages[i].payload = slice::own(std::to_string(i));
      }
      state.apply(
        {put_queue{queue_of(large)}, ensure_partition{large, 1, "p"}, messages},
        now);
      std::vector<effect> dead_letters;
      for (uint32_t i = 0; i < count; ++i) {
        file_dead_letter effect_value;
        effect_value.queue = large;
        effect_value.partition = 1;
        effect_value.offset = i;
        effect_value.id.bytes[0] = static_cast<uint8_t>(i >> 8);
        effect_value.id.bytes[1] = static_cast<uint8_t>(i);
        dead_letters.push_back(effect_value);
      }
      auto begin = std::clock();
      state.apply(std::move(dead_letters), now);
      best = std::min(best, std::clock() - begin);
      auto id = uuid{};
      id.bytes[1] = 7;
      auto row = state.store().get(key::dead_letter(large, id));
      REQUIRE(row);
      CHECK(decode_dead_letter(*row)->payload == "7");
    }
    return best;
  };
  CHECK(cost(8000) < 30 * cost(1000));
}

TEST_CASE("each participant of a large entry finds its own part") {
  committed state;
  std::vector<effect> effects{put_queue{queue_of(large)}};
  for (partition_id p = 1; p <= 50; ++p) {
    effects.push_back(ensure_partition{large, p, "p" + std::to_string(p)});
    effects.push_back(one_message(large, p));
    effects.push_back(put_cursor{large, p, "g", {}, {}});
    effects.push_back(put_cursor{large, p, "h", {}, {}});
  }
  auto entry = state.apply(std::move(effects), now);
  for (partition_id p = 1; p <= 50; ++p) {
    size_t appends = 0;
    std::string groups;
    entry.for_each_append(large, p, [&](auto&) { ++appends; });
    entry.for_each_cursor(large, p, [&](auto& c) { groups += c.group; });
    CHECK(appends == 1);
    CHECK(groups == "gh");
    REQUIRE(entry.created_partition(large, "p" + std::to_string(p)));
    CHECK(entry.created_partition(large, "p" + std::to_string(p))->partition ==
          p);
  }
  CHECK(entry.created_partition(large, "p51") == nullptr);
  CHECK(entry.created_partition(small, "p1") == nullptr);
  entry.for_each_append(small, 1, [](auto&) { FAIL(); });
}

} // namespace applier_large_test
