// What one entry may do grows with what it is about, and the rest of a large
// job comes with later entries, the same on every node.

#include "committed.hpp"

#include <chrono>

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

/// Partitions of two queues, whose ids alternate in the beginning.
void fill(committed& on, partition_id partitions) {
  std::vector<effect> all{put_queue{queue_of(large)},
                          put_queue{queue_of(small)}};
  for (partition_id p = 1; p <= partitions; ++p) {
    auto queue = p < 20 && p % 2 == 0 ? small : large;
    all.push_back(ensure_partition{queue, p, "p" + std::to_string(p)});
    all.push_back(one_message(queue, p));
  }
  on.apply(std::move(all), now);
}

std::vector<effect> lease(partition_id partition) {
  cursor_record cursor;
  cursor.lease_id = test::uuid_of(static_cast<uint8_t>(partition));
  cursor.batch_end = 1;
  cursor.expires_at = now + 60 * second;
  return {put_cursor{large, partition, "g", cursor, {}}};
}

} // namespace

TEST_CASE("a large queue that is deleted leaves nothing, a thousand rows an "
          "entry at most") {
  committed state;
  fill(state, 5000);
  state.apply(lease(1), now);
  auto left = [&](const std::string& table) {
    return rows_in(state.store(), table);
  };
  state.apply({erase_queue{{}, large, "q1"}}, now);
  CHECK(left("P") == 9);
  CHECK(left("n") == 9);
  CHECK(left("a") == 9);
  CHECK(left("c") == 0);
  CHECK(left("l") == 0);
  // Of rows that nobody reads any more some are left; the janitor's entries
  // take them, since they are listed.
  auto owners = left("o");
  CHECK(owners > 3000);
  int entries = 0;
  for (; left("o") > 9; ++entries) {
    REQUIRE(entries < 10);
    state.apply({end_rows{1024}}, now);
    CHECK(owners - left("o") <= 1024);
    owners = left("o");
  }
  CHECK(entries == 4);
  state.apply({end_rows{1024}}, now);
  CHECK(left("e") == 1); // that the queue was erased is known for a while
  CHECK(left("o") == 9);
}

TEST_CASE("what a deleted queue leaves is found again after a restart") {
  committed state;
  fill(state, 3000);
  state.apply({erase_queue{{}, large, "q1"}}, now);
  // Another takes its name meanwhile, and partitions of its own.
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

TEST_CASE("dead letters of one append cost as much each, however many") {
  auto cost = [](uint32_t count) {
    auto best = std::chrono::steady_clock::duration::max();
    for (int round = 0; round < 3; ++round) {
      committed state;
      append all{large, 1, std::vector<stored_message>(count)};
      for (uint32_t i = 0; i < count; ++i) {
        all.messages[i].transaction_id = "id" + std::to_string(i);
        all.messages[i].payload = slice::own(std::to_string(i));
      }
      state.apply(
        {put_queue{queue_of(large)}, ensure_partition{large, 1, "p"}, all},
        now);
      std::vector<effect> letters;
      for (uint32_t i = 0; i < count; ++i) {
        file_dead_letter one;
        one.queue = large;
        one.partition = 1;
        one.offset = i;
        one.id.bytes[0] = static_cast<uint8_t>(i >> 8);
        one.id.bytes[1] = static_cast<uint8_t>(i);
        letters.push_back(one);
      }
      auto begin = std::chrono::steady_clock::now();
      state.apply(std::move(letters), now);
      best = std::min(best, std::chrono::steady_clock::now() - begin);
      auto id = uuid{};
      id.bytes[1] = 7;
      auto row = state.store().get(key::dead_letter(large, id));
      REQUIRE(row);
      CHECK(decode_dead_letter(*row)->payload == "7");
    }
    return std::chrono::duration<double>{best}.count();
  };
  CHECK(cost(8000) < 30 * cost(1000));
}

TEST_CASE("each participant of a large entry finds its own part") {
  committed state;
  std::vector<effect> all{put_queue{queue_of(large)}};
  for (partition_id p = 1; p <= 50; ++p) {
    all.push_back(ensure_partition{large, p, "p" + std::to_string(p)});
    all.push_back(one_message(large, p));
    all.push_back(put_cursor{large, p, "g", {}, {}});
    all.push_back(put_cursor{large, p, "h", {}, {}});
  }
  auto entry = state.apply(std::move(all), now);
  for (partition_id p = 1; p <= 50; ++p) {
    size_t appends = 0;
    std::string groups;
    entry.each_append(large, p, [&](auto&) { ++appends; });
    entry.each_cursor(large, p, [&](auto& c) { groups += c.group; });
    CHECK(appends == 1);
    CHECK(groups == "gh");
    REQUIRE(entry.made(large, "p" + std::to_string(p)));
    CHECK(entry.made(large, "p" + std::to_string(p))->partition == p);
  }
  CHECK(entry.made(large, "p51") == nullptr);
  CHECK(entry.made(small, "p1") == nullptr);
  entry.each_append(small, 1, [](auto&) { FAIL(); });
}
