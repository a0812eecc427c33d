// The program of an earlier release, for tests that run it beside this build's
// or on data that it wrote. Released binaries lie beside the repository, in
// ../shared/released/<commit>/queend.zst; a checkout may lack them.

#pragma once

#include <string>
#include <vector>

namespace queen::test {

/// The folders of tests/compatibility, oldest first.
inline std::vector<std::string> frozen_releases() {
  return {"ae4b688", "81fff62", "9f6035b", "764002c"};
}

/// The path of the decompressed program. If there is none, the test process
/// exits with status 77, which ctest reports as skipped: call it before
/// starting nodes.
std::string released_program(const std::string& commit);

/// Archives the `data` subdirectory as NAME.tar.zst, and extracts an archive
/// into an existing directory. Both fail the test on error.
void pack(const std::string& directory, const std::string& name);
void unpack(const std::string& archive, const std::string& directory);

} // namespace queen::test
