#include "actors/replication/peer/peer_message_codec.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/filled.hpp"

#include <catch2/catch.hpp>

namespace peer_message_fuzz_test {

using namespace queen;

TEST_CASE("a corrupted peer message is decoded or rejected") {
  domain::samples::source source{7};
  size_t decoded = 0;
  constexpr size_t tries = 200'000;
  for (size_t i = 0; i < tries; ++i) {
    auto bytes = actors::encode(test::filler{i}.make<actors::peer_message>());
    auto message = actors::decode_peer_message(
      std::make_shared<const std::string>(source.damage(std::move(bytes))));
    // A decoded message can be encoded again.
    if (message)
      decoded += !actors::encode(*message).empty();
  }
  // Most corruption hits strings and numbers, where any byte is valid.
  REQUIRE(decoded > tries / 10);
  REQUIRE(decoded < tries);
}

} // namespace peer_message_fuzz_test
