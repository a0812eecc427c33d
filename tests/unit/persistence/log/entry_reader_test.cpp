#include "persistence/log/log.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace entry_reader_test {

using namespace queen;
using namespace queen::persistence;

namespace {

struct readable_log {
  explicit readable_log(uint64_t segment_bytes = 32768) {
    options.segment_bytes = segment_bytes;
    reopen();
  }
  void reopen() {
    ++options.incarnation_seed;
    log = *persistence::log::open(
      disk, "/log", options, [](const log_append&) { return result<void>{}; });
  }
  /// Group 0 gets each entry too, with another payload.
  void append(uint64_t first, uint64_t last, uint64_t term, size_t size = 999) {
    for (auto index = first; index <= last; ++index) {
      auto record = [&](uint32_t group, char fill) {
        return log_append{record_kind::entry,
                          7,
                          group,
                          term,
                          index,
                          std::make_shared<const std::string>(size, fill)};
      };
      REQUIRE(log->append(std::vector{record(0, 'o'), record(1, 'x')}));
    }
  }
  result<entry_batch> read(uint64_t first, uint64_t last,
                           size_t bytes_max = SIZE_MAX) const {
    return log->reader().read({1, first, last, bytes_max});
  }
  /// Of the entry before `first`, and then of each one that is read.
  std::string terms(uint64_t first, uint64_t last) const {
    const auto batch = read(first, last);
    if (!batch)
      return batch.reason().code == errc::not_found ? "absent" : "error";
    auto out = std::to_string(batch->before_term) + ":";
    for (const auto& record : batch->records) {
      REQUIRE(record.index == first++);
      REQUIRE(record.tag == 7);
      REQUIRE(record.payload->back() == 'x');
      out += std::to_string(record.term);
    }
    return out;
  }

  simulated_disk disk;
  log_options options;
  std::unique_ptr<persistence::log> log;
};

} // namespace

TEST_CASE("a group's entries are read across segments, also after a restart") {
  readable_log stored;
  stored.append(1, 60, 1);
  if (GENERATE(false, true))
    stored.reopen();
  stored.append(61, 62, 1);
  for (uint64_t first = 2; first <= 62; ++first)
    CHECK(stored.terms(first, 62) == "1:" + std::string(63 - first, '1'));
  CHECK(stored.terms(1, 5) == "absent");
  CHECK(stored.terms(63, 63) == "absent");
}

TEST_CASE("the archive's hold keeps released entries, even the oldest") {
  readable_log stored;
  stored.options.archive = std::make_shared<archive_hold>(2);
  stored.append(1, 60, 1);
  stored.reopen();
  const auto has_first_after_release = [&] {
    REQUIRE(stored.log->release(0, 60));
    REQUIRE(stored.log->release(1, 60));
    return bool{stored.log->reader().read({1, 1, 60, SIZE_MAX, true})};
  };
  stored.options.archive->set(0, 60);
  CHECK(has_first_after_release());
  stored.options.archive->set(1, 60);
  CHECK_FALSE(has_first_after_release());
}

TEST_CASE("stored entries count as committed only up to a matching term") {
  readable_log stored;
  stored.append(1, 9, 1);
  const auto reader = stored.log->reader();
  CHECK(reader.matching_end(1, 5, 1) == 5);
  CHECK(reader.matching_end(1, 8, 2) == 0);
  CHECK(reader.matching_end(1, 12, 2) == 0);
  stored.append(6, 7, 2);
  CHECK(reader.matching_end(1, 8, 2) == 7);
}

TEST_CASE("a read has a bound in bytes, but returns at least one entry") {
  readable_log stored{8 << 20};
  stored.append(1, 9, 1, 200'000);
  stored.append(10, 10, 1, 2 << 20);
  CHECK(stored.read(2, 10, 1)->records.size() == 1);
  CHECK(stored.read(2, 10, 1 << 20)->records.size() == 5);
  CHECK(stored.read(10, 10, 1 << 20)->payload_bytes == 2 << 20);
}

TEST_CASE("entries that were replaced or written twice are read once") {
  readable_log stored;
  stored.append(1, 30, 1);
  stored.append(4, 6, 2);
  stored.append(6, 7, 2);
  if (GENERATE(false, true))
    stored.reopen();
  CHECK(stored.terms(2, 30) == "1:112222");
  CHECK(stored.terms(4, 4) == "1:2");
}

TEST_CASE("no entry before a snapshot or a gap is read") {
  readable_log stored;
  stored.append(1, 9, 1);
  const log_append snapshot{record_kind::snapshot, 0, 1, 2, 5, nullptr};
  REQUIRE(stored.log->append({&snapshot, 1}));
  stored.append(6, 7, 3);
  CHECK(stored.terms(5, 7) == "absent");
  CHECK(stored.terms(6, 7) == "2:33");
  stored.append(20, 21, 4);
  CHECK(stored.terms(6, 7) == "absent");
  CHECK(stored.terms(21, 21) == "4:4");
}

TEST_CASE("the first entry after a freed segment has its predecessor's term") {
  readable_log stored;
  stored.append(1, 60, 3);
  for (uint32_t group : {0, 1})
    REQUIRE(stored.log->release(group, 40));
  const auto released = stored.read(41, 41)->released;
  CHECK(released > 1);
  CHECK(stored.terms(released, 60) == "absent");
  CHECK(stored.terms(released + 1, released + 1) == "3:3");
}

TEST_CASE("a corrupt or truncated segment is an error, not a missing entry") {
  readable_log stored;
  stored.append(1, 9, 1);
  auto& segment = *stored.disk.bytes("/log/" + segment_name(1));
  const size_t position = GENERATE(20, 12000);
  if (GENERATE(false, true))
    segment[position] ^= 1;
  else
    segment.resize(position);
  CHECK(stored.terms(2, 9) == "error");
}

} // namespace entry_reader_test
