#include "net/daemon/election_timeout.hpp"

#include <charconv>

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

// A corrupt record may have held any timeout.
std::chrono::milliseconds decode_election_timeout(const std::string& text) {
  uint16_t number = 0;
  const auto parsed =
    std::from_chars(text.data(), text.data() + text.size(), number);
  const std::chrono::milliseconds timeout{number};
  return parsed.ec == std::errc{} && text == encode_election_timeout(timeout)
           ? timeout
           : election_timeout_max;
}

} // namespace

result<void> adopt_election_timeout(
  persistence::disk& disk, const std::string& directory,
  std::chrono::milliseconds timeout,
  const std::function<void(std::chrono::milliseconds)>& wait) {
  const auto text =
    TRY(persistence::read_file(disk, directory, election_timeout_file));
  const auto previous =
    text ? decode_election_timeout(*text) : unrecorded_election_timeout;
  if (previous == timeout)
    return {};
  if (previous > timeout)
    wait(previous);
  return persistence::replace_file(disk, directory, election_timeout_file,
                                   encode_election_timeout(timeout));
}

} // namespace queen::net
