#include "tests/support/released.hpp"

#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>
#include <filesystem>
#include <iostream>

#include <unistd.h>

namespace queen::test {

namespace fs = std::filesystem;

namespace {

// Removed when the test process exits.
struct scratch_directory {
  fs::path path = fs::temp_directory_path() /
                  ("queen-released-" + std::to_string(::getpid()));
  scratch_directory() { fs::create_directories(path); }
  ~scratch_directory() {
    std::error_code ignored;
    fs::remove_all(path, ignored);
  }
};

void run(const std::string& command) {
  INFO(command);
  REQUIRE(std::system(command.c_str()) == 0);
}

[[noreturn]] void exit_skipped(const std::string& reason) {
  // On one line, which config/scripts/run-ctest reports.
  std::cout << "skipped: " << reason << '\n';
  constexpr int skipped_status = 77;
  std::exit(skipped_status);
}

bool lacks_shared_libraries(const fs::path& program) {
  auto command = "ldd '" + program.string() + "' | grep 'not found'";
  return std::system(command.c_str()) == 0;
}

} // namespace

std::string released_program(const std::string& commit) {
  auto compressed =
    fs::path{source_dir()} / "../shared/released" / commit / "queend.zst";
  if (!fs::exists(compressed))
    exit_skipped("there is no released binary at " + compressed.string());
  static scratch_directory scratch;
  auto out = scratch.path / ("queend-" + commit);
  if (!fs::exists(out)) {
    run("zstd -q -d '" + compressed.string() + "' -o '" + out.string() + "'");
    fs::permissions(out, fs::perms::owner_all);
    if (lacks_shared_libraries(out))
      exit_skipped("the released binary needs the libraries of Debian 12");
  }
  return out.string();
}

void pack(const std::string& directory, const std::string& name) {
  run("tar -C '" + directory + "' --sparse -cf - data | zstd -q -19 -f -o '" +
      name + ".tar.zst'");
}

void unpack(const std::string& archive, const std::string& directory) {
  run("zstd -q -d -c '" + archive + "' | tar -x --sparse -C '" + directory +
      "'");
}

} // namespace queen::test
