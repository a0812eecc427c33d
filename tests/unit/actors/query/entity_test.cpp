// What the view of an entity costs.

#include "actors/query/entity.hpp"
#include "tests/unit/actors/committed.hpp"

namespace entity_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::actors::queries;

namespace {

constexpr time_us start = 1000 * test::second;

class metered_cursor : public persistence::cursor {
public:
  metered_cursor(std::unique_ptr<persistence::cursor> inner, size_t& reads)
    : inner_(std::move(inner)), reads_(reads) {}

  void seek(std::string_view key) override { counted().seek(key); }
  void seek_for_prev(std::string_view key) override {
    counted().seek_for_prev(key);
  }
  void next() override { counted().next(); }
  void prev() override { counted().prev(); }
  bool valid() const override { return inner_->valid(); }
  std::string_view key() const override { return inner_->key(); }
  std::string_view value() const override { return inner_->value(); }

private:
  persistence::cursor& counted() {
    ++reads_;
    return *inner_;
  }

  std::unique_ptr<persistence::cursor> inner_;
  size_t& reads_;
};

/// Counts point reads and every move of a cursor.
class metered_store : public persistence::memory_store {
public:
  explicit metered_store(const persistence::store& inner)
    : memory_store(std::make_shared<persistence::memory_volume>(), "unused"),
      inner_(inner) {}

  std::optional<std::string> get(std::string_view key) const override {
    ++reads;
    return inner_.get(key);
  }
  std::unique_ptr<persistence::cursor>
  scan(std::string_view lower, std::string_view upper) const override {
    return std::make_unique<metered_cursor>(inner_.scan(lower, upper), reads);
  }

  mutable size_t reads = 0;

private:
  const persistence::store& inner_;
};

/// Each order has a key, a timer, a cursor and a message that is a dead letter.
struct shop : test::committed {
  explicit shop(partition_id orders) {
    queue_record queue;
    queue.id = 1;
    queue.tenant = default_tenant();
    queue.name = "orders";
    std::vector<effect> effects{put_queue{queue}}, failures;
    for (partition_id id = 1; id <= orders; ++id) {
      const auto name = "order-" + std::to_string(id);
      uuid unique;
      unique.bytes[14] = static_cast<uint8_t>(id >> 8);
      unique.bytes[15] = static_cast<uint8_t>(id);
      effects.emplace_back(ensure_partition{1, id, name});
      append added{1, id, std::vector<stored_message>(1)};
      added.messages[0].message_id = unique;
      added.messages[0].payload = slice::own("1");
      effects.emplace_back(std::move(added));
      effects.emplace_back(
        put_kv{queue.tenant, "state", name, slice::own("2"), id});
      timer_record timer;
      timer.queue = queue.name;
      timer.timer_key = timer.partition = name;
      timer.deliver_at = 2 * start;
      timer.payload = slice::own("3");
      effects.emplace_back(put_timer{queue.tenant, timer});
      cursor_record cursor;
      cursor.cursor = cursor.seen_below = 1;
      failures.emplace_back(put_cursor{1, id, "g", cursor, queue.tenant});
      failures.emplace_back(file_dead_letter{unique, 1, id, "g", 0, 0, "no"});
    }
    apply(std::move(effects), start);
    apply(std::move(failures), start);
  }
};

} // namespace

TEST_CASE("an entity costs the same among 20 and among 2,000 others") {
  const auto reads_among = [](partition_id orders) {
    shop state{orders};
    const metered_store metered{state.store()};
    const auto view = read_entity(metered, start, default_tenant(),
                                  {.name = "order-1", .scan_limit = 10});
    CHECK(view.keys.size() == 1);
    CHECK(view.timers.size() == 1);
    CHECK(view.messages.size() == 1);
    return metered.reads;
  };
  CHECK(reads_among(20) == reads_among(2000));
}

TEST_CASE("a dead letter beyond the scan limit is not reported as completed") {
  shop state{20};
  auto view = read_entity(state.store(), start, default_tenant(),
                          {.name = "order-1", .scan_limit = 19});
  CHECK(view.dead_letters.empty());
  CHECK(view.gaps.contains({"deadLetters", "orders", true}));
  CHECK(view.messages.at(0).state == entity_view::status::consumed);

  view = read_entity(state.store(), start, default_tenant(),
                     {.name = "order-1", .scan_limit = 20});
  CHECK(view.dead_letters.size() == 1);
  CHECK(view.gaps.empty());
  CHECK(view.messages.at(0).state == entity_view::status::dead_letter);
}

TEST_CASE("an entity is invisible to other tenants and outside the scope") {
  shop state{1};
  const std::vector<std::string> none;
  const token_scope scope{{.queues = none, .namespaces = none}};
  for (const auto& view : {read_entity(state.store(), start, test::uuid_of(77),
                                       {.name = "order-1"}),
                           read_entity(state.store(), start, default_tenant(),
                                       {.name = "order-1", .scope = scope})}) {
    CHECK(view.keys.empty());
    CHECK(view.timers.empty());
    CHECK(view.messages.empty());
    CHECK(view.dead_letters.empty());
  }
}

} // namespace entity_test
