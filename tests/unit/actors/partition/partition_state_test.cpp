// The rules of pushes, deduplication and the delays of queues.

#include "actors/partition/partition_state.hpp"
#include "tests/unit/actors/committed.hpp"

namespace partition_state_test {

using namespace queen;
using namespace queen::domain;
using queen::actors::partition_state;
using queen::test::committed;
using queen::test::second;

namespace {

constexpr time_us start = 100000 * second;
const uuid tenant = queen::test::uuid_of(1);

struct partition {
  committed log;
  actors::stored_blocks stored{log.store(), 1, 1};
  std::unique_ptr<partition_state> state;
  queue_options options;
  time_us now = start;
  uint8_t minted = 0;

  std::shared_ptr<actors::tail_budget> tails =
    std::make_shared<actors::tail_budget>();

  explicit partition(size_t tail_bytes_max = 1 << 20) {
    tails->partition_bytes_max = tail_bytes_max;
    queue_record queue;
    queue.id = 1;
    queue.tenant = tenant;
    queue.name = "q";
    log.apply({put_queue{queue, false}}, now);
    state = std::make_unique<partition_state>(
      actors::partition_subject{1, 1, "q", "p", false}, stored, tails);
  }
  // As after passivation: nothing but what is stored.
  void load() {
    state = std::make_unique<partition_state>(
      actors::partition_subject{1, 1, "q", "p", true}, stored, tails);
  }
  // "" is a message without an id.
  partition_state::push_decision judge(const std::vector<std::string>& ids,
                                       request_kind kind = request_kind::push) {
    transaction call;
    call.tenant = tenant;
    call.kind = kind;
    for (auto& id : ids) {
      push_item item;
      item.queue = "q";
      item.partition = "p";
      item.message_id = queen::test::uuid_of(++minted);
      item.transaction_id = id;
      item.payload = slice::own("{\"n\":" + std::to_string(minted) + "}");
      call.pushes.push_back(std::move(item));
    }
    auto items = queen::test::all_of(ids.size());
    if (!state->knows_ids_for(call, items, options))
      while (!state->load_dedup_window(options.dedup_window_seconds, now, 3)) {
      }
    state->advance_dedup_window(now);
    return state->prepare_pushes(call, items, options, now);
  }
  partition_state::push_decision push(const std::vector<std::string>& ids,
                                      request_kind kind = request_kind::push) {
    auto out = judge(ids, kind);
    if (!out.effects.empty())
      state->applied(log.apply(out.effects, now));
    return out;
  }
  actors::batch_read read(offset_t from, uint32_t messages,
                          bool newest_only = false) {
    actors::batch_request what;
    what.from = from;
    what.messages = messages;
    what.newest_only = newest_only;
    what.options = options;
    what.now = now;
    return state->read(what);
  }
};

std::vector<std::string> ids_of(const actors::batch_read& got) {
  std::vector<std::string> out;
  for (auto& block : got.blocks)
    for (uint32_t i = 0; i < block->count(); ++i)
      out.emplace_back(block->transaction_id(i));
  return out;
}

using names = std::vector<std::string>;

} // namespace

TEST_CASE("push: the first one creates the partition in its own entry") {
  partition p;
  auto got = p.push({"a"});
  REQUIRE(got.effects.size() == 2);
  CHECK(std::holds_alternative<ensure_partition>(got.effects[0]));
  CHECK(p.push({"b"}).effects.size() == 1);
  CHECK(p.state->next() == 2);
}

TEST_CASE(
  "push: an id in the window is a duplicate with the original's place") {
  partition p;
  auto first = p.push({"x", "a"});
  auto again = p.push({"b", "a"});
  CHECK_FALSE(again.pushes[0].duplicate);
  CHECK(again.pushes[1].duplicate);
  CHECK(again.pushes[1].offset == 1);
  CHECK(again.pushes[1].message_id == first.pushes[1].message_id);
  CHECK(p.state->next() == 3);
  // All of a call are duplicates: nothing to log.
  CHECK(p.push({"a"}).effects.empty());
}

TEST_CASE("push: on the transaction route a duplicate refuses the call") {
  partition p;
  p.push({"a"});
  auto got = p.judge({"new", "a"}, request_kind::transaction);
  CHECK(got.reason == abort_reason::duplicate);
  CHECK(got.error.rfind("QDUP", 0) == 0);
  for (auto part : {"'a'", "'q'", "'p'", "offset 0"})
    CHECK(got.error.find(part) != std::string::npos);
  CHECK(got.effects.empty());
}

TEST_CASE("push: within a call the first of an id wins") {
  partition p;
  auto got = p.push({"a", "a", "b"}, request_kind::transaction);
  CHECK(got.reason == abort_reason::none);
  CHECK(got.pushes[1].duplicate);
  CHECK(got.pushes[1].in_call);
  CHECK(got.pushes[1].message_id == got.pushes[0].message_id);
  CHECK(got.pushes[2].ordinal == 1);
  CHECK(p.state->next() == 2);
}

TEST_CASE("push: the window ends to the microsecond, 0 is none") {
  partition p;
  p.options.dedup_window_seconds = 10;
  p.push({"a"});
  p.now += 10 * second - 1;
  CHECK(p.judge({"a"}).pushes[0].duplicate);
  p.now += 1;
  CHECK_FALSE(p.judge({"a"}).pushes[0].duplicate);
  partition off;
  off.options.dedup_window_seconds = 0;
  off.push({"a"});
  CHECK_FALSE(off.judge({"a"}).pushes[0].duplicate);
}

TEST_CASE("push: a partition that is loaded anew remembers its window") {
  partition p;
  for (int i = 0; i < 50; ++i)
    p.push({"id" + std::to_string(i)});
  p.load();
  auto got = p.judge({"id0", "id49", "id50"});
  CHECK(got.pushes[0].duplicate);
  CHECK(got.pushes[0].offset == 0);
  CHECK(got.pushes[1].offset == 49);
  CHECK_FALSE(got.pushes[2].duplicate);
}

TEST_CASE("push: a window made longer looks back further") {
  partition p;
  p.options.dedup_window_seconds = 10;
  p.push({"old"});
  p.now += 20 * second;
  CHECK_FALSE(p.judge({"old"}).pushes[0].duplicate);
  p.options.dedup_window_seconds = 3600;
  CHECK(p.judge({"old"}).pushes[0].duplicate);
}

// With a million partitions nearly every push finds its own not loaded.
TEST_CASE("push: messages without ids need nothing of the store") {
  struct unread : actors::block_reader {
    std::optional<partition_row> row() const override {
      FAIL("the partition's row was read");
      return std::nullopt;
    }
    void forward(offset_t, const visitor&) const override {
      FAIL("messages were read");
    }
    void backward(offset_t, const visitor&) const override {
      FAIL("messages were read");
    }
  };
  partition p;
  p.push({"a", "b"});
  unread nothing;
  p.state = std::make_unique<partition_state>(
    actors::partition_subject{1, 1, "q", "p", true}, nothing, p.tails);
  p.push({"", ""});
  CHECK(p.state->next() == 4);
  CHECK(p.read(2, 10).blocks.size() == 1);
}

TEST_CASE("push: ids are kept in memory only where a client names some") {
  partition p;
  for (int i = 0; i < 50; ++i)
    p.push({"", ""});
  CHECK(p.state->ids_known() == 0);
  p.push({"a"});
  CHECK(p.state->ids_known() == 101);
  p.push({"", ""});
  CHECK(p.state->ids_known() == 103);
}

TEST_CASE("push: an id is looked for among messages of before and after it") {
  partition p;
  p.push({"old"});
  p.now += second;
  p.push({"a", "b"});
  p.load();
  auto minted = p.push({"", ""}).pushes[0].message_id;
  auto got = p.push({"b", to_string(minted), "c", "old"});
  CHECK(got.pushes[0].offset == 2);
  CHECK(got.pushes[1].duplicate);
  CHECK(got.pushes[1].offset == 3);
  CHECK_FALSE(got.pushes[2].duplicate);
  CHECK(got.pushes[3].offset == 0);
  // And forgotten in their order.
  p.now += 3600 * second - 1;
  CHECK_FALSE(p.judge({"old"}).pushes[0].duplicate);
  CHECK(p.judge({"a"}).pushes[0].duplicate);
}

TEST_CASE("push: only ids that a client gave are reserved") {
  transaction call;
  call.pushes.resize(2);
  call.pushes[1].transaction_id = "a";
  CHECK(partition_state::ids_to_reserve(call, {0, 1}).size() == 1);
}

TEST_CASE("read: from memory, from the store, and over the border") {
  partition p{1}; // a tail of one block
  for (auto id : {"a", "b", "c", "d"})
    p.push({id});
  CHECK(ids_of(p.read(0, 10)) == names{"a", "b", "c", "d"});
  CHECK(ids_of(p.read(3, 10)) == names{"d"});
  CHECK(ids_of(p.read(1, 2)) == names{"b", "c"});
  CHECK(p.read(4, 10).blocks.empty());
  CHECK(ids_of(p.read(0, 10, true)) == names{"d"}); // conflation
}

TEST_CASE("read: batches that go on inside a stored block get all of it") {
  partition p;
  names all;
  for (int i = 0; i < 100; ++i)
    all.push_back("m" + std::to_string(i));
  p.push(all);
  p.push({"last"});
  p.load();
  // Two groups at different places in the same block, and back again.
  for (offset_t at = 0; at < 100; at += 7) {
    for (auto from : {at, at / 2}) {
      auto got = p.read(from, 7);
      REQUIRE_FALSE(got.blocks.empty());
      CHECK(got.blocks.front()->first() <= from);
      CHECK(got.blocks.back()->end() >= std::min<offset_t>(from + 7, 101));
    }
  }
  CHECK(ids_of(p.read(100, 7)) == names{"last"});
}

TEST_CASE("read: delayedProcessing holds back what is young") {
  partition p;
  p.options.delayed_processing = 10;
  p.push({"a"});
  p.now += 6 * second;
  p.push({"b"});
  auto got = p.read(0, 10);
  CHECK(got.deliverable_end == 0);
  CHECK(got.retry_at == start + 10 * second);
  p.now = start + 10 * second;
  got = p.read(0, 10);
  CHECK(got.deliverable_end == 1);
  CHECK(got.retry_at == start + 16 * second);
}

TEST_CASE("read: windowBuffer counts from the oldest message, and then gives "
          "the younger ones too") {
  partition p;
  p.options.window_buffer = 5;
  p.push({"a"});
  p.now += 4 * second;
  p.push({"b"});
  CHECK(p.read(0, 10).deliverable_end == 0);
  CHECK(p.read(0, 10).retry_at == start + 5 * second);
  p.now += 1 * second;
  CHECK(p.read(0, 10).deliverable_end == 2);
}

TEST_CASE("read: what a group has had before waits for no window") {
  partition p;
  p.options.window_buffer = 5;
  p.push({"a"});
  p.now += 5 * second;
  p.push({"b"});
  actors::batch_request what;
  what.messages = 10;
  what.undelivered_from = 1;
  what.options = p.options;
  what.now = p.now;
  auto got = p.state->read(what);
  CHECK(got.deliverable_end == 1);
  CHECK(got.retry_at == start + 10 * second);
}

TEST_CASE("what all partitions keep in memory is bounded, and given back") {
  partition p;
  p.tails->bytes_max = 2000;
  p.tails->partition_bytes_max_over_budget = 1000;
  p.read(0, 1);
  for (int i = 0; i < 100; ++i)
    p.push({""});
  CHECK(p.tails->bytes > 400);
  CHECK(p.tails->bytes <= 2000);
  CHECK(p.read(0, 200).blocks.size() > 50); // the rest is in the store
  p.state.reset();
  CHECK(p.tails->bytes == 0);
}

TEST_CASE("a partition keeps in memory what its readers have yet to read") {
  partition p;
  p.tails->unread_bytes_max = 1000;
  auto push_fifty = [&] {
    for (int i = 0; i < 50; ++i)
      p.push({""});
  };
  push_fifty();
  CHECK(p.tails->bytes <= 1000); // nobody reads
  CHECK(p.read(0, 50).blocks.size() == 50);
  push_fifty();
  CHECK(p.tails->bytes > 10000);
  p.read(100, 1);
  CHECK(p.tails->bytes <= 1000);
  // Another group is behind, so the first one's reads free nothing any more.
  CHECK(p.read(60, 40).blocks.size() == 40);
  push_fifty();
  p.read(150, 1);
  CHECK(p.tails->bytes > 10000);
}

TEST_CASE("read: what is on its way is there for who may lease it behind it") {
  partition p;
  p.push({"a"});
  auto judged = p.judge({"b", "c"});
  log_entry entry{p.now, {}, judged.effects};
  auto planned = p.state->plan(entry.effects, entry.stamp);
  REQUIRE(planned);
  auto read = [&](offset_t from) {
    actors::batch_request what;
    what.from = from;
    what.messages = 10;
    what.options = p.options;
    what.now = p.now;
    return p.state->read(what);
  };
  auto got = read(1);
  CHECK(ids_of(got) == names{"b", "c"});
  CHECK(got.deliverable_end == 3);
  CHECK(ids_of(read(0)) == names{"a"});
  p.options.delayed_processing = 1;
  CHECK(read(1).blocks.empty());
  p.options.delayed_processing = 0;
  p.state->applied(p.log.apply(judged.effects, p.now));
  got = p.read(1, 10);
  CHECK(ids_of(got) == names{"b", "c"});
  CHECK(got.blocks[0] != planned);
  CHECK(got.blocks[0]->created_at() == planned->created_at());
  CHECK(read(3).blocks.empty());
}

TEST_CASE("read: a new partition whose ids may change plans nothing") {
  partition p;
  CHECK(!p.state->plan(p.judge({"a"}).effects, p.now));
}

TEST_CASE("race: a read finds what survives a trim that it has not heard of") {
  partition p;
  for (const auto* id : {"a", "b", "c"})
    p.push({id});
  p.load();
  REQUIRE(p.state->next() == 3);
  p.log.apply({trim_partition{1, 1, 2, 2, 3, p.now}}, p.now);
  const auto got = p.read(0, GENERATE(1U, 10U));
  CHECK(got.log_start == 2);
  CHECK(ids_of(got) == names{"c"});
}

} // namespace partition_state_test
