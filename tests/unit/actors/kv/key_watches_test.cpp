// Responses of key watches, on committed state.

#include "actors/kv/key_watches.hpp"
#include "tests/unit/actors/committed.hpp"

namespace key_watches_test {

using namespace queen;
using namespace queen::domain;
using queen::actors::key_watches;
using queen::actors::recent_deletions;
using queen::test::committed;
using queen::test::second;

namespace {

const uuid tenant = queen::test::uuid_of(1);
constexpr time_us start = 1000 * second, day = 86400 * second;

struct watched_namespace {
  committed log;
  key_watches watches{tenant, log.store()};
  time_us now = start;
  version_t last = 0;

  void apply(effect change) {
    auto entry = log.apply({std::move(change)}, now);
    watches.applied(entry);
    if (entry.keys_expired)
      watches.keys_expired();
  }
  version_t put(const std::string& key, const std::string& value,
                time_us expires_at = 0, const std::string& ns = "n") {
    put_kv write;
    write.tenant = tenant;
    write.ns = ns;
    write.key = key;
    write.value = slice::own(value);
    write.version = last += 2;
    write.expires_at = expires_at;
    apply(std::move(write));
    return last;
  }
  version_t erase(const std::string& key) {
    apply(erase_kv{tenant, "n", key, last += 2});
    return last;
  }
  void build_index(uint32_t limit = 1000, version_t forgotten = 0,
                   std::vector<erase_kv> deleted = {}) {
    watch_space index{tenant, "n", last += 2, forgotten, now + day, limit, {}};
    index.deleted = std::move(deleted);
    apply(std::move(index));
  }

  /// The immediate response to a watch that starts after a version.
  watch_reply watch(version_t after, std::optional<std::string> key = {},
                    const std::string& prefix = "") {
    watch_keys request;
    request.tenant = tenant;
    request.ns = "n";
    request.key = std::move(key);
    request.prefix = prefix;
    request.after = after;
    auto ticket =
      watches.add(std::make_shared<const watch_keys>(std::move(request)), {});
    auto completed = watches.poll(last, now, 10000);
    if (!completed.empty())
      return completed.at(0).reply;
    return watches.expire(ticket)->reply;
  }
  bool waits_beyond_timeout() {
    watch_keys request;
    request.tenant = tenant;
    request.ns = "n";
    const auto ticket =
      watches.add(std::make_shared<const watch_keys>(std::move(request)), {});
    return watches.poll(last, now, 10000).empty() && !watches.expire(ticket);
  }
};

std::string keys(const watch_reply& response) {
  std::string out;
  for (auto& row : response.rows)
    out +=
      (out.empty() ? "" : " ") + std::string{row.deleted ? "-" : ""} + row.key;
  return out;
}

} // namespace

TEST_CASE(
  "watches: the first response lists each existing key once, by version") {
  watched_namespace fixture;
  fixture.put("b", "1");
  fixture.put("a", "1");
  fixture.put("b", "2");
  fixture.put("other", "1", 0, "elsewhere");
  fixture.build_index();
  auto all = fixture.watch(0);
  CHECK(keys(all) == "a b");
  CHECK(all.rows[1].value == "2");
  CHECK(all.next == all.rows[1].version);
  CHECK(keys(fixture.watch(all.next)) == "");
  CHECK(keys(fixture.watch(0, "a")) == "a");
  CHECK(keys(fixture.watch(0, {}, "b")) == "b");
}

TEST_CASE("watches: writes and deletions after a version are reported") {
  watched_namespace fixture;
  fixture.put("a", "1");
  fixture.build_index();
  auto from = fixture.put("b", "1");
  fixture.put("c", "1");
  fixture.erase("a");
  fixture.put("c", "2");
  CHECK(keys(fixture.watch(from)) == "-a c");
  CHECK(keys(fixture.watch(0)) == "b c");
  CHECK(keys(fixture.watch(from, "a")) == "-a");
  fixture.put("a", "3");
  CHECK(keys(fixture.watch(from)) == "c a");
}

TEST_CASE("watches: a change that applied before the watch began is reported "
          "once the versions below it are decided") {
  watched_namespace fixture;
  fixture.build_index();
  watch_keys request;
  request.tenant = tenant;
  request.ns = "n";
  request.after = fixture.put("a", "1");
  if (GENERATE(true, false))
    request.key = "a";
  const auto undecided = fixture.last += 2;
  const bool deletes = GENERATE(true, false);
  const auto change = deletes ? fixture.erase("a") : fixture.put("a", "2");
  fixture.watches.add(std::make_shared<const watch_keys>(request), {});
  CHECK(fixture.watches.poll(undecided - 1, fixture.now, 100).empty());
  const auto completed = fixture.watches.poll(change, fixture.now, 100);
  REQUIRE(completed.size() == 1);
  CHECK(keys(completed[0].reply) == (deletes ? "-a" : "a"));
}

TEST_CASE("watches: a key that is deleted after its index entry was read is "
          "skipped") {
  watched_namespace fixture;
  fixture.build_index();
  fixture.put("a", "1");
  fixture.put("b", "1");
  const auto batch = fixture.log.store().new_batch();
  batch->erase(key::kv(tenant, "n", "a"));
  REQUIRE(fixture.log.store().write(*batch));
  CHECK(keys(fixture.watch(0)) == "b");
}

TEST_CASE("watches: rows that an interrupted scan has found are reported") {
  watched_namespace fixture;
  fixture.build_index();
  watch_keys request;
  request.tenant = tenant;
  request.ns = "n";
  request.prefix = "a";
  fixture.watches.add(std::make_shared<const watch_keys>(request), {});
  CHECK(fixture.watches.poll(fixture.last, fixture.now, 1).empty());
  fixture.put("a", "1");
  fixture.put("b", "1");
  CHECK(fixture.watches.poll(fixture.last, fixture.now, 1).empty());
  CHECK(fixture.watches.poll(fixture.last, fixture.now, 1).size() == 1);
}

TEST_CASE("watches: a key that is deleted during the first scan is left out") {
  const std::string deleted = GENERATE("a", "b", "c");
  const size_t slice = GENERATE(1U, 2U);
  watched_namespace fixture;
  fixture.build_index();
  std::string expected;
  for (const std::string key : {"a", "b", "c"}) {
    fixture.put(key, "1");
    expected += key == deleted ? "" : key + " ";
  }
  watch_keys request;
  request.tenant = tenant;
  request.ns = "n";
  fixture.watches.add(std::make_shared<const watch_keys>(request), {});
  REQUIRE(fixture.watches.poll(fixture.last, fixture.now, slice).empty());
  fixture.erase(deleted);
  fixture.put("d", "2");
  const auto completed = fixture.watches.poll(fixture.last, fixture.now, 100);
  CHECK(keys(completed.at(0).reply) == expected + "d");
}

// An expiry can take a higher version than a write that applies after it.
TEST_CASE("watches: an earlier deletion with a higher version hides no key") {
  watched_namespace fixture;
  fixture.build_index();
  watch_keys request;
  request.tenant = tenant;
  request.ns = "n";
  fixture.watches.add(std::make_shared<const watch_keys>(request), {});
  REQUIRE(fixture.watches.poll(fixture.last, fixture.now, 100).empty());
  const auto before = fixture.put("a", "1");
  fixture.last += 2;
  const auto deletion = fixture.erase("a");
  fixture.last = before;
  REQUIRE(fixture.put("a", "2") < deletion);
  CHECK(keys(fixture.watches.poll(deletion, fixture.now, 100).at(0).reply) ==
        "a");
}

TEST_CASE("watches: a namespace is indexed in steps") {
  watched_namespace fixture;
  for (int i = 0; i < 10; ++i)
    fixture.put("k" + std::to_string(i), "1");
  fixture.build_index(4);
  CHECK(fixture.watches.empty());
  CHECK(fixture.waits_beyond_timeout());
  for (int i = 0; i < 4; ++i)
    fixture.build_index(4);
  CHECK(fixture.watch(0).rows.size() == 10);
}

TEST_CASE("watches: expired keys are reported as deleted") {
  watched_namespace fixture;
  fixture.build_index();
  auto from = fixture.put("a", "1", fixture.now + 2 * second);
  CHECK(keys(fixture.watch(0)) == "a");
  fixture.now += 3 * second;
  CHECK(keys(fixture.watch(from)) == "");
  fixture.apply(end_rows{100});
  fixture.last += 1; // the version that the expiry took
  auto response = fixture.watch(from);
  CHECK(keys(response) == "-a");
  CHECK(response.rows[0].version == from + 1);
  CHECK(keys(fixture.watch(0)) == "");
}

TEST_CASE("watches: a position older than the index resets the watch") {
  watched_namespace fixture;
  auto early = fixture.put("a", "1");
  fixture.put("b", "1");
  auto last = fixture.last;
  fixture.build_index(1000, last);
  auto response = fixture.watch(early);
  CHECK(response.reset);
  CHECK(keys(response) == "a b");
  CHECK_FALSE(fixture.watch(response.next).reset);
  CHECK_FALSE(fixture.watch(0).reset);
}

TEST_CASE("watches: deletions are forgotten after a day") {
  watched_namespace fixture;
  fixture.put("a", "1");
  fixture.build_index();
  auto from = fixture.put("b", "1");
  fixture.erase("a");
  auto deleted = fixture.last;
  CHECK(keys(fixture.watch(from)) == "-a");
  fixture.now += day - second;
  fixture.build_index(); // renews the index
  fixture.now += 2 * second;
  fixture.apply(end_rows{100});
  CHECK(fixture.watch(from).reset);
  CHECK_FALSE(fixture.watch(deleted).reset);
}

TEST_CASE("watches: the index expires a day after the last watch") {
  watched_namespace fixture;
  fixture.put("a", "1");
  fixture.build_index();
  fixture.now += day;
  fixture.apply(end_rows{100});
  for (auto table :
       {key::all_watched_namespaces(), key::changes_of(tenant, "n")}) {
    auto rows = fixture.log.store().scan(table, key::prefix_end(table));
    rows->seek(table);
    CHECK_FALSE(rows->valid());
  }
  fixture.put("b", "1");
  CHECK(fixture.waits_beyond_timeout());
  fixture.build_index();
  CHECK(keys(fixture.watch(0)) == "a b");
}

TEST_CASE("watches: deletions from before the first watch") {
  watched_namespace fixture;
  recent_deletions recent{0};
  recent.record(
    fixture.log.apply({put_kv{tenant, "n", "a", slice::own("1"), 2}}, start),
    tenant);
  fixture.last = 2;
  auto from = fixture.put("b", "1");
  recent.record(fixture.log.apply({erase_kv{tenant, "n", "a", 6}}, start),
                tenant);
  fixture.last = 6;
  CHECK(recent.forgotten() == 0);
  CHECK_FALSE(recent.any_expired(start));
  fixture.build_index(1000, recent.forgotten(), recent.in_namespace("n"));
  auto response = fixture.watch(from);
  CHECK(keys(response) == "-a");
  CHECK_FALSE(response.reset);
  CHECK(recent_deletions{10}.forgotten() == 9);
}

TEST_CASE(
  "watches: a page ends after a thousand keys, and the next one continues") {
  watched_namespace fixture;
  for (int i = 0; i < 1500; ++i)
    fixture.put("k" + std::to_string(i), "1");
  fixture.build_index(2000, fixture.last); // earlier deletions are unknown
  auto first = fixture.watch(0);
  CHECK(first.rows.size() == 1000);
  auto rest = fixture.watch(first.next);
  CHECK_FALSE(rest.reset);
  CHECK(rest.rows.size() == 500);
}

TEST_CASE(
  "watches: changes after an undecided request's version are held back") {
  watched_namespace fixture;
  fixture.build_index();
  fixture.put("a", "1");
  auto open = fixture.last + 2; // taken by an uncommitted request
  fixture.last += 2;
  fixture.put("b", "1");
  watch_keys request;
  request.tenant = tenant;
  request.ns = "n";
  fixture.watches.add(std::make_shared<const watch_keys>(request), {});
  auto completed = fixture.watches.poll(open - 1, fixture.now, 1000);
  REQUIRE(completed.size() == 1);
  CHECK(keys(completed[0].reply) == "a");
}

} // namespace key_watches_test
