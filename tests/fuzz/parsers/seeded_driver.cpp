// Runs a fuzz target without libFuzzer: its seeds, then a fixed sequence of
// mutations of them. Accepted inputs are mutated further.

#include "tests/fuzz/parsers/target.hpp"

#include <catch2/catch.hpp>

#include <random>

namespace {

using namespace queen;

constexpr size_t runs = 30'000, corpus_max = 1'000, input_bytes_max = 4'096;

class mutator {
public:
  size_t below(size_t bound) { return random_() % bound; }

  void mutate(std::string& input, const std::string& donor) {
    auto at = below(input.size() + 1);
    auto piece = donor.substr(below(donor.size() + 1), 1 + below(12));
    switch (below(6)) {
    case 0:
      input.erase(at, 1 + below(6));
      break;
    case 1:
      input.insert(at, piece);
      break;
    case 2:
      input.replace(at, piece.size(), piece);
      break;
    case 3:
      input.replace(at, 1, 1, static_cast<char>(below(256)));
      break;
    case 4:
      input.replace(at, 1, 1, static_cast<char>('0' + below(10)));
      break;
    default:
      input.insert(at, input.substr(at, 1 + below(40)));
    }
    input.resize(std::min(input.size(), input_bytes_max));
  }

private:
  std::mt19937_64 random_{1};
};

/// Whether the parser accepted the input.
bool run(const std::string& input) {
  auto before = fuzz::accepted_inputs;
  try {
    // A buffer of the exact size lets the address sanitizer see an overrun.
    std::vector<uint8_t> bytes{input.begin(), input.end()};
    LLVMFuzzerTestOneInput(bytes.data(), bytes.size());
  } catch (const std::exception& broken) {
    FAIL(broken.what() << "\ninput: " << input);
  }
  return fuzz::accepted_inputs != before;
}

} // namespace

TEST_CASE("the parser keeps its properties on mutations of valid input") {
  const auto seeds = fuzz::seeds();
  for (auto& seed : seeds) {
    INFO(seed);
    REQUIRE(run(seed));
  }
  mutator random;
  auto corpus = seeds;
  size_t accepted = 0;
  for (size_t i = 0; i < runs; ++i) {
    auto input = corpus[random.below(corpus.size())];
    for (auto changes = 1 + random.below(3); changes > 0; --changes)
      random.mutate(input, seeds[random.below(seeds.size())]);
    if (!run(input))
      continue;
    ++accepted;
    if (corpus.size() < corpus_max)
      corpus.push_back(std::move(input));
  }
  CHECK(accepted > runs / 200);
  CHECK(accepted < runs);
}
