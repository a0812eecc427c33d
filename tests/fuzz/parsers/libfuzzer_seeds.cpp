// Writes the target's seeds into the first corpus directory on libFuzzer's
// command line, so that both drivers start from the same inputs.

#include "tests/fuzz/parsers/target.hpp"

#include <filesystem>
#include <fstream>

// NOLINTNEXTLINE(readability-identifier-naming,readability-non-const-parameter)
extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  for (int i = 1; i < *argc; ++i) {
    std::filesystem::path corpus{(*argv)[i]};
    if (!std::filesystem::is_directory(corpus))
      continue;
    size_t number = 0;
    for (auto& seed : queen::fuzz::seeds())
      std::ofstream{corpus / ("seed-" + std::to_string(number++)),
                    std::ios::binary}
        << seed;
    break;
  }
  return 0;
}
