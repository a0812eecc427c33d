#include "actors/janitor/rewrite_planner.hpp"

#include "actors/protocol/state_encryption.hpp"
#include "tests/unit/actors/committed.hpp"

namespace rewrite_planner_test {

using namespace queen;
using namespace queen::domain;

namespace {

struct encrypted_store : test::committed {
  encrypted_store() { apply({proof_of('a'), encrypt_all{}}, 1); }

  static check_payload_key proof_of(char digit) {
    const auto keys = *persistence::payload_key::parse(std::string(64, digit));
    return {keys->encrypt("queen", {})};
  }
  void fill(const char* ns, version_t keys, size_t bytes) {
    for (version_t version = 1; version <= keys; ++version)
      apply({put_kv{{},
                    ns,
                    std::to_string(version),
                    slice::own(std::string(bytes, '1')),
                    version}},
            1);
  }
  /// As a new leader plans it.
  std::optional<rewrite_values> next_slice() {
    return actors::rewrite_planner{store(), 1024}.next_slice();
  }
  std::vector<size_t> slice_sizes() {
    std::vector<size_t> sizes;
    while (auto planned = next_slice()) {
      sizes.push_back(planned->values.size());
      apply({std::move(*planned)}, 1);
    }
    return sizes;
  }
};

} // namespace

TEST_CASE_METHOD(encrypted_store,
                 "a rewrite resumes after 256 values, and skips locks") {
  fill("accounts", 300, 1);
  fill("queen-locks", 5, 1);
  CHECK(slice_sizes() == std::vector<size_t>{256, 44});
}

TEST_CASE_METHOD(encrypted_store, "a rewrite entry holds at most 1 MiB") {
  fill("accounts", 20, 65536);
  CHECK(slice_sizes() == std::vector<size_t>{15, 5});
}

TEST_CASE_METHOD(encrypted_store,
                 "a slice from before a rotation does not end the new pass") {
  const auto last = next_slice().value();
  REQUIRE(last.progress.done);
  apply({proof_of('b'), last}, 1);
  const auto progress = actors::stored_rewrite_progress(store()).value();
  CHECK_FALSE(progress.done);
  CHECK(progress.old_keys.size() == 1);
}

} // namespace rewrite_planner_test
