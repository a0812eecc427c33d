// Reads of committed state: slicing and byte limits.

#include "actors/query/long_read.hpp"
#include "actors/query/queries.hpp"
#include "tests/unit/actors/committed.hpp"
#include "tests/unit/actors/racing_store.hpp"

namespace queries_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::actors::queries;
using test::committed;
using test::second;

namespace {

constexpr time_us now = 1000 * second;
constexpr uint64_t no_bound = UINT64_MAX;

queue_record queue_of(queue_id id, std::string name) {
  queue_record out;
  out.id = id;
  out.name = std::move(name);
  return out;
}

append messages(queue_id queue, partition_id partition, size_t count,
                size_t bytes) {
  append out{queue, partition, std::vector<stored_message>(count)};
  for (size_t i = 0; i < count; ++i) {
    out.messages[i].transaction_id = std::to_string(i);
    out.messages[i].payload = slice::own(std::string(bytes, '1'));
  }
  return out;
}

struct read_result {
  reply response;
  size_t steps = 0;
};

read_result read(committed& state, const command& request, size_t rows_per_step,
                 uint64_t bytes_max = no_bound) {
  auto scan = make_long_read(request, now, bytes_max);
  REQUIRE(scan);
  for (size_t steps = 1;; ++steps) {
    REQUIRE(steps < 10000);
    auto budget = rows_per_step;
    if (scan->step(state.store(), budget))
      return {scan->take(), steps};
  }
}

void file_letters(committed& state, queue_id queue, uint8_t count,
                  size_t bytes) {
  std::vector<effect> letters;
  for (uint8_t i = 0; i < count; ++i) {
    file_dead_letter letter;
    letter.id = test::uuid_of(i);
    letter.queue = queue;
    letter.partition = 1;
    letter.error = std::string(bytes, 'e');
    letters.push_back(letter);
  }
  state.apply(std::move(letters), now);
}

} // namespace

TEST_CASE("queue counts do not depend on the slice size") {
  committed state;
  for (queue_id q = 1; q <= 3; ++q) {
    std::vector<effect> effects{
      put_queue{queue_of(q, "q" + std::to_string(q))}};
    for (partition_id p = 1; p <= 400; ++p) {
      effects.push_back(
        ensure_partition{q, q * 1000 + p, "p" + std::to_string(p)});
      effects.push_back(messages(q, q * 1000 + p, 2, 1));
      cursor_record cursor;
      cursor.cursor = 1;
      effects.push_back(put_cursor{q, q * 1000 + p, "g", cursor, {}});
    }
    state.apply(std::move(effects), now);
  }
  auto single_step = read(state, list_queues{}, 1000000);
  CHECK(single_step.steps == 1);
  auto sliced = read(state, list_queues{}, 100);
  CHECK(sliced.steps > 20);
  for (auto& counts : {single_step, sliced}) {
    auto& queues = std::get<list_queues_reply>(counts.response).queues;
    REQUIRE(queues.size() == 3);
    for (auto& q : queues) {
      CHECK(q.partitions == 400);
      CHECK(q.messages == 800);
      CHECK(q.pending == 400);
      CHECK(q.completed == 400);
    }
  }
  auto described = read(state, describe_queue{{}, "q2"}, 100);
  auto& found = std::get<describe_queue_reply>(described.response).queue;
  REQUIRE(found);
  CHECK(found->detail.size() == 400);
  CHECK(described.steps > 5);
  CHECK(!std::get<describe_queue_reply>(
           read(state, describe_queue{{}, "none"}, 100).response)
           .queue);
}

TEST_CASE("a page of dead letters respects the byte limit, holds at least one, "
          "and can be continued") {
  committed state;
  state.apply({put_queue{queue_of(1, "q")}, ensure_partition{1, 1, "p"},
               messages(1, 1, 1, 1)},
              now);
  file_letters(state, 1, 20, 1000);
  for (uint64_t bytes_max : {1, 5000, 1000000}) {
    list_dead_letters page;
    page.limit = 7;
    size_t seen = 0;
    while (page.offset < 20) {
      auto found = read(state, page, 100, bytes_max);
      auto& list = std::get<dead_letters_reply>(found.response);
      REQUIRE(!list.messages.empty());
      CHECK(list.total == 20);
      CHECK(list.messages.size() <= std::max<uint64_t>(1, bytes_max / 1000));
      for (auto& letter : list.messages)
        CHECK(letter.id == test::uuid_of(static_cast<uint8_t>(seen++)));
      page.offset += static_cast<uint32_t>(list.messages.size());
    }
    CHECK(seen == 20);
  }
}

TEST_CASE("a page of timers respects the byte limit and names the next page") {
  committed state;
  std::vector<effect> effects;
  for (char c = 'a'; c < 'k'; ++c) {
    timer_record timer;
    timer.queue = "q";
    timer.timer_key = std::string(1, c);
    timer.payload = slice::own(std::string(1000, '1'));
    effects.push_back(put_timer{{}, timer});
  }
  state.apply(std::move(effects), now);
  std::string seen;
  list_timers page;
  page.queue = "q";
  for (bool more = true; more;) {
    auto found = run(state.store(), page, 2500);
    REQUIRE(!found.rows.empty());
    CHECK(found.rows.size() <= 2);
    for (auto& row : found.rows)
      seen += row.timer_key;
    page.after = found.next_after;
    more = found.truncated;
  }
  CHECK(seen == "abcdefghij");
  page.count_only = true;
  auto count = read(state, page, 100);
  CHECK(std::get<list_timers_reply>(count.response).count == 10);
  page.prefix = "b";
  count = read(state, page, 100);
  CHECK(std::get<list_timers_reply>(count.response).count == 1);
}

TEST_CASE("a fetch respects the total byte limit and always makes progress") {
  committed state;
  state.apply({put_queue{queue_of(1, "q")}, ensure_partition{1, 1, "a"},
               ensure_partition{1, 2, "b"}, messages(1, 1, 10, 1000),
               messages(1, 2, 10, 1000)},
              now);
  fetch request;
  request.entries = {{"q", "a", 0, 1 << 20}, {"q", "b", 0, 1 << 20}};
  auto complete = run(state.store(), request, no_bound);
  CHECK(!complete.full);
  CHECK(complete.reply.entries[1].records.size() == 10);
  auto part = run(state.store(), request, 12500);
  CHECK(part.full);
  CHECK(part.reply.entries[0].records.size() == 10);
  CHECK(part.reply.entries[1].records.size() == 2);
  auto minimal = run(state.store(), request, 1);
  CHECK(minimal.full);
  CHECK(minimal.reply.entries[0].records.size() == 1);
  CHECK(minimal.reply.entries[1].records.empty());
  request.entries[0].max_bytes = 10; // the entry's limit also admits one record
  auto narrow = run(state.store(), request, no_bound);
  CHECK(narrow.full);
  CHECK(narrow.reply.entries[0].records.size() == 1);
}

TEST_CASE("race: a fetch stays within its bounds and skips no offset") {
  committed state;
  const auto one = messages(1, 1, 1, 1);
  state.apply({put_queue{queue_of(1, "q")}, ensure_partition{1, 1, "p"}}, now);
  for (int i = 0; i < 3; ++i)
    state.apply({one}, now);
  const auto change = GENERATE(true, false)
                        ? effect{one}
                        : effect{trim_partition{1, 1, 2, 2, 3, now}};
  const test::racing_store store{state.store(), GENERATE(range(0, 8)),
                                 [&] { state.apply({change}, now); }};
  fetch request;
  request.entries.push_back({"q", "p", 0});
  const auto entry = run(store, request, no_bound).reply.entries.at(0);
  CHECK(entry.log_start == (entry.error.empty() ? 0 : 2));
  CHECK(entry.records.size() ==
        (entry.error.empty() ? entry.high_watermark : 0));
}

} // namespace queries_test
