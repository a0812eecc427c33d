#include "net/sdk/cpp/src/output_ids.hpp"

#include "net/sdk/cpp/base64.hpp"

#include <fmt/ranges.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <random>
#include <stdexcept>

namespace queen::sdk {

namespace {

/// Each x is a hexadecimal digit: first the nonce, then the identity's hash.
constexpr std::string_view id_layout = "xxxxxxxx-xxxx-8xxx-b5ex-xxxxxxxxxxxx";
constexpr size_t identity_start = 10;
constexpr size_t digest_size = 19;

auto hash_parts(std::initializer_list<std::string_view> parts) {
  auto text = fmt::format("{}", fmt::join(parts, std::string_view{"\0", 1}));
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  if (!SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
              hash.data()))
    throw std::runtime_error("OpenSSL cannot compute SHA-256");
  return hash;
}

std::string identity_digest(std::initializer_list<std::string_view> parts) {
  const auto hash = hash_parts(parts);
  auto digest = ::queen::client::encode_base64(
    {reinterpret_cast<const char*>(hash.data()), hash.size()});
  digest.resize(digest_size);
  std::ranges::replace(digest, '+', '-');
  std::ranges::replace(digest, '/', '_');
  return digest;
}

bool is_step_output(std::string_view id) {
  return std::ranges::equal(id, id_layout, [](char c, char expected) {
    const bool is_hex = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
    return expected == 'x' ? is_hex : c == expected;
  });
}

/// Returns "" if the transaction id carries no identity.
std::string_view identity_in(std::string_view id) {
  constexpr std::string_view uuid = "0123456789abcdef-";
  auto has = [id](size_t start, size_t count, std::string_view alphabet) {
    return id.substr(start, count).find_first_not_of(alphabet) == id.npos;
  };
  if (is_step_output(id))
    return id.substr(identity_start);
  const bool is_outbox_row =
    id.size() == 36 && id.ends_with("6f626f78") && has(0, 28, uuid);
  const bool is_timer_run = id.size() == 64 && has(0, 36, uuid) &&
                            id[36] == '@' && has(37, 19, "0123456789T:-") &&
                            id[56] == '.' && has(57, 6, "0123456789") &&
                            id[63] == 'Z';
  return is_outbox_row || is_timer_run ? id : std::string_view{};
}

} // namespace

std::string stable_key(const std::string& group, const message& input) {
  auto& id = input.original_transaction_id;
  auto identity = identity_in(id);
  if (identity.empty())
    return group + ":" + input.original_id;
  // An application may forward one transaction id to several places.
  std::string_view partition = input.partition;
  if (partition.ends_with("/" + id))
    partition.remove_suffix(id.size() + 1);
  return group + ":" + identity_digest({input.queue, partition, identity});
}

std::string output_ids::next(const std::string& step_key,
                             const std::string& queue_name,
                             const std::string& partition) {
  static std::atomic<unsigned> counter{std::random_device{}()};
  const auto now_s = std::chrono::system_clock::now().time_since_epoch() /
                     std::chrono::seconds{1};
  const auto position = std::to_string(counts_[{queue_name, partition}]++);
  const auto hash = hash_parts({step_key, queue_name, partition, position});
  const auto digits = fmt::format("{:05x}{:04x}{:02x}", now_s % 0x100000,
                                  counter++ % 0x10000U, fmt::join(hash, ""));
  std::string id{id_layout};
  size_t used = 0;
  for (auto& c : id)
    if (c == 'x')
      c = digits[used++];
  return id;
}

} // namespace queen::sdk
