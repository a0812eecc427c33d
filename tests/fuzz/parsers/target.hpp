// What a fuzz target defines, and how it reports a broken property. A binary
// has one target, driven either by libFuzzer or by seeded_driver.cpp.

#pragma once

#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size);

namespace queen::fuzz {

/// Valid inputs that mutation starts from.
std::vector<std::string> seeds();

/// Inputs that got past the parser, so that a driver can tell that the
/// properties behind it were checked.
inline size_t accepted_inputs = 0;

/// libFuzzer treats the uncaught exception as a crash and saves the input.
inline void expect(bool holds, const char* property) {
  if (!holds)
    throw std::logic_error{property};
}

inline std::string as_text(const uint8_t* data, size_t size) {
  return {data, data + size};
}

} // namespace queen::fuzz
