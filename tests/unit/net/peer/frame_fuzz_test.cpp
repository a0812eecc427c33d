#include "net/peer/frames.hpp"
#include "net/peer/handshake.hpp"
#include "tests/support/domain_samples.hpp"

#include <catch2/catch.hpp>

namespace frame_fuzz_test {

using namespace queen;
using namespace queen::net;

TEST_CASE("whatever comes for frames is taken within the limit or refused") {
  domain::samples::source from{11};
  size_t whole = 0, broken = 0;
  for (int i = 0; i < 200'000; ++i) {
    std::string stream;
    for (size_t frames = from.below(4); frames > 0; --frames)
      stream +=
        frame_of(static_cast<frame_kind>(1 + from.below(4)), from.text(120));
    if (from.flag())
      stream = from.damage(std::move(stream));
    frame_reader reader{100};
    while (!stream.empty() && !reader.broken()) {
      auto size = 1 + from.below(stream.size());
      auto bytes = std::string_view{stream}.substr(0, size);
      while (auto frame = reader.take(bytes)) {
        REQUIRE(frame->body.size() <= 100);
        ++whole;
      }
      REQUIRE((bytes.empty() || reader.broken()));
      stream.erase(0, size);
    }
    broken += reader.broken();
  }
  REQUIRE(whole > 100'000);
  REQUIRE(broken > 10'000);
}

TEST_CASE("whatever comes for a hello is read or refused") {
  domain::samples::source from{12};
  size_t read = 0;
  for (int i = 0; i < 200'000; ++i) {
    auto bytes = encode(make_hello(from.number(), from.number(), from.text()));
    if (auto hello = decode_hello(from.damage(std::move(bytes))))
      read += !encode(*hello).empty();
  }
  REQUIRE(read > 10'000);
  REQUIRE(read < 200'000);
}

} // namespace frame_fuzz_test
