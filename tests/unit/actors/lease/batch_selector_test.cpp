// Which messages a claim receives of the blocks that were read.

#include "actors/lease/batch_selector.hpp"

#include "actors/domain/replay_origin.hpp"
#include "tests/unit/actors/committed.hpp"

#include <random>

namespace batch_selector_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using offsets = std::vector<offset_t>;

namespace {

struct fixture {
  fixture() {
    queue_record queue;
    queue.id = 1;
    queue.name = "q";
    rows.apply({put_queue{queue}, ensure_partition{1, 1, "p"}}, 1);
    group.group = "g";
    terms.subscription = &group;
    terms.range.messages = terms.range.selected_max = 100;
    terms.range.until = UINT64_MAX;
  }
  /// Appends one block of (id, payload) pairs.
  void push(const std::vector<std::pair<std::string, std::string>>& messages,
            const std::string& replay_of = {}) {
    append effect{1, 1, {}};
    for (auto& [id, payload] : messages) {
      auto& message = effect.messages.emplace_back();
      message.transaction_id = id;
      message.payload = slice::own(payload);
      message.replay_of = replay_of;
    }
    auto block = rows.apply({effect}, 1).appends.at(0).block;
    read.deliverable_end = block->end();
    read.blocks.push_back(std::move(block));
  }
  batch_choice select() {
    auto choice = selector.select(terms, read, {"q", "p", 0});
    REQUIRE(choice);
    return std::move(*choice);
  }
  offsets selected() {
    auto batch = std::get<selected_batch>(select());
    offsets out;
    for (auto& message : batch.messages)
      out.push_back(message.offset);
    CHECK(batch.from == out.front());
    CHECK(batch.end == out.back() + 1);
    return out;
  }

  test::committed rows;
  stored_blocks stored{rows.store(), 1, 1};
  batch_selector selector{"g", stored};
  group_record group;
  batch_terms terms;
  batch_read read;
};

} // namespace

TEST_CASE("a batch spans blocks, up to its limits of messages and bytes") {
  fixture f;
  CHECK(std::holds_alternative<nothing_deliverable>(f.select()));
  f.push({{"a", "11"}, {"b", "22"}});
  f.push({{"c", "33"}, {"d", "44"}});
  f.terms.range.from = 1;
  CHECK(f.selected() == offsets{1, 2, 3});
  f.terms.range.messages = 2;
  CHECK(f.selected() == offsets{1, 2});
  f.terms.bytes = 1; // the first message is always included
  CHECK(f.selected() == offsets{1});
}

TEST_CASE("a conflating group gets only the newest message that it accepts") {
  fixture f;
  f.push({{"a", "1"}, {"b", "1"}, {"c", "0"}});
  f.group.conflation = true;
  CHECK(plan_read(f.terms).newest_only);
  CHECK(f.selected() == offsets{2});
  f.group.where = "data = 1";
  CHECK_FALSE(plan_read(f.terms).newest_only);
  CHECK(f.selected() == offsets{1});
}

TEST_CASE("a conflating group looks for a newer match after what was read") {
  fixture f;
  f.group.conflation = true;
  f.group.where = "data = 1";
  f.push({{"a", "1"}, {"b", "0"}});
  f.push({{"c", "0"}});
  auto select_from_first_block = [&] {
    f.read.blocks.resize(1);
    return f.select();
  };
  auto delivers_oldest = [&] {
    return std::get<selected_batch>(select_from_first_block()).from == 0;
  };
  CHECK(delivers_oldest());
  SECTION("and skips to it, unless it is delayed") {
    f.push({{"d", "0"}, {"e", "1"}});
    CHECK(std::get<skip_messages>(select_from_first_block()).offset == 4);
    f.read.deliverable_end = 4;
    CHECK(delivers_oldest());
  }
  SECTION("a replayed copy is not newer") {
    f.push({{"d", "1"}}, encode(replay_origin{}));
    CHECK(delivers_oldest());
  }
  SECTION("an unreadable message may be the newest") {
    f.push({{"d", "{"}});
    f.read.blocks.resize(1);
    CHECK_FALSE(f.selector.select(f.terms, f.read, {"q", "p", 0}));
  }
  SECTION("the search ends after 16,384 messages") {
    const size_t between = GENERATE(16'382, 16'383);
    f.push({between, {"d", "0"}});
    f.push({{"e", "1"}});
    CHECK(std::holds_alternative<skip_messages>(select_from_first_block()) ==
          (between == 16'382));
  }
}

TEST_CASE(
  "conflation never skips the newest original, in any order of replays") {
  const auto seed = GENERATE(range(0U, 1000U));
  CAPTURE(seed);
  std::mt19937 random{seed};
  const bool has_all_times = seed % 2 == 0;
  fixture f;
  f.group.conflation = true;
  f.group.where = seed % 4 < 2 ? "" : "data = 1";
  // The message at offset `n` is appended at time 100 * (n + 1).
  std::vector<time_us> original_times;
  for (time_us now = 100; now <= 600; now += 100) {
    if (random() % 3 == 0) {
      original_times.push_back(now);
      f.push({{"a", "1"}});
      continue;
    }
    const auto time = static_cast<time_us>(1 + random() % (now - 1));
    const auto failed_at = time + static_cast<time_us>(random() % (now - time));
    replay_origin origin;
    origin.pushed_at = has_all_times || random() % 2 == 0 ? time : 0;
    origin.newer_from = (origin.pushed_at != 0 ? time : failed_at) / 100;
    original_times.push_back(time);
    f.push({{"a", "1"}}, encode(origin));
  }

  std::vector<time_us> received;
  auto& from = f.terms.range.from;
  while (from < original_times.size()) {
    const auto choice = f.select();
    const auto* batch = std::get_if<selected_batch>(&choice);
    const auto end =
      batch ? batch->end : std::get<skip_messages>(choice).offset;
    REQUIRE(end > from);
    from = end;
    if (batch)
      received.push_back(original_times.at(batch->messages.at(0).offset));
  }
  REQUIRE_FALSE(received.empty());
  CHECK(std::ranges::max(received) == std::ranges::max(original_times));
  if (has_all_times)
    CHECK(received.front() == received.back());
}

TEST_CASE("superseded copies without a push time are skipped in one step") {
  fixture f;
  f.group.conflation = true;
  f.push({{"a", "1"}});
  f.push({100, {"b", "1"}}, encode(replay_origin{}));
  f.terms.range.from = 1;
  CHECK(std::get<skip_messages>(f.select()).offset == 101);
}

TEST_CASE("the cursor skips a range in which the filter accepts nothing") {
  fixture f;
  f.push({{"a", "0"}, {"b", "2"}});
  f.group.where = "data = 1";
  CHECK(std::get<skip_messages>(f.select()).offset == 2);
  f.group.where = "data = 2"; // replaces the cached filter
  CHECK(f.selected() == offsets{1});
}

TEST_CASE("a message that the filter cannot read is an error") {
  fixture f;
  f.push({{"a", "{"}});
  f.group.where = "data = 1";
  CHECK_FALSE(f.selector.select(f.terms, f.read, {"q", "p", 0}));
}

TEST_CASE("a leased batch ends before an id that occurs earlier in its range") {
  fixture f;
  f.push({{"a", "1"}, {"x", "0"}, {"x", "0"}, {"b", "1"}});
  f.push({{"a", "0"}, {"c", "1"}, {"x", "1"}, {"b", "1"}});
  CHECK(f.selected() == offsets{0, 1});
  f.group.where = "data = 1";
  CHECK(f.selected() == offsets{0, 3, 5});
  f.terms.leased = false;
  CHECK(f.selected() == offsets{0, 3, 5, 6, 7});
}

TEST_CASE("a replayed dead letter does not share a leased batch with its id") {
  fixture f;
  replay_origin origin;
  origin.group = "g";
  f.push({{"a", "1"}, {"b", "1"}});
  f.push({{"a", "1"}}, encode(origin));
  CHECK(f.selected() == offsets{0, 1});
}

} // namespace batch_selector_test
