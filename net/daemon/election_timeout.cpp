#include "net/daemon/election_timeout.hpp"

#include <charconv>
#include <optional>

namespace queen::net {

namespace {

constexpr const char* election_timeout_file = "ELECTION_TIMEOUT";
// The default and the maximum of QUEEN_RAFT_ELECTION_MS.
constexpr std::chrono::milliseconds unrecorded_election_timeout{1000},
  election_timeout_max{60000};

// The number is stored twice, so that a corrupt digit is noticed.
std::string encode_election_timeout(std::chrono::milliseconds timeout) {
  const auto line = std::to_string(timeout.count()) + "\n";
  return line + line;
}

std::optional<std::chrono::milliseconds>
decode_election_timeout(const std::string& text) {
  uint16_t number = 0;
  const auto parsed =
    std::from_chars(text.data(), text.data() + text.size(), number);
  const std::chrono::milliseconds timeout{number};
  return parsed.ec == std::errc{} && text == encode_election_timeout(timeout)
           ? std::optional{timeout}
           : std::nullopt;
}

} // namespace

result<void> adopt_election_timeout(persistence::disk& disk,
                                    const std::string& directory,
                                    std::chrono::milliseconds timeout,
                                    bool is_new_node, const lease_wait& wait) {
  const auto text =
    TRY(persistence::read_file(disk, directory, election_timeout_file));
  const auto previous =
    text ? decode_election_timeout(*text) : unrecorded_election_timeout;
  if (previous == timeout)
    return {};
  if (!previous) // It may have held any timeout.
    wait(election_timeout_max,
         "the file ELECTION_TIMEOUT is corrupt and will be rewritten");
  else if (*previous > timeout && text)
    wait(*previous, "QUEEN_RAFT_ELECTION_MS was lowered");
  else if (*previous > timeout && !is_new_node)
    wait(*previous, "QUEEN_RAFT_ELECTION_MS is below the default, which this "
                    "node may have used before");
  return persistence::replace_file(disk, directory, election_timeout_file,
                                   encode_election_timeout(timeout));
}

} // namespace queen::net
