#include "net/api/messages/headers.hpp"

#include "config/ensure.hpp"
#include "persistence/payload_key.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <span>

#include <absl/strings/escaping.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace queen::net {

namespace {

constexpr size_t header_name_bytes_max = 64;

bool is_header_name(std::string_view name) {
  auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  };
  return !name.empty() && name.size() <= header_name_bytes_max &&
         std::all_of(name.begin(), name.end(), is_allowed);
}

/// The identity header of a member of an output set ends its path with two
/// hashes of payloads; see docs/design/identity.md. Headers are stored as
/// plaintext, so these become keyed hashes, which still compare equal.
void conceal_content_hashes(std::string& header, std::span<const char> secret) {
  constexpr size_t hash_size = 19;
  // Replacing part of a multibyte character would leave invalid UTF-8.
  const bool is_ascii =
    std::ranges::all_of(header, [](unsigned char c) { return c < 0x80; });
  if (!is_ascii || std::ranges::count(header, ':') != 4)
    return;
  const auto path_start = header.find(':', header.find(':') + 1) + 1;
  const auto path_end = header.find(':', path_start);
  const bool is_member = header[path_end + 1] != ':';
  if (!is_member || path_end - path_start < 2 * (hash_size + 1))
    return;
  for (const auto start :
       {path_end - 2 * hash_size - 1, path_end - hash_size}) {
    std::array<unsigned char, 32> mac{};
    const auto* computed =
      HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
           reinterpret_cast<const unsigned char*>(&header[start]), hash_size,
           mac.data(), nullptr);
    ENSURE(computed != nullptr);
    header.replace(
      start, hash_size,
      absl::WebSafeBase64Escape(std::string(mac.begin(), mac.end())), 0,
      hash_size);
  }
}

} // namespace

parsed_headers read_headers(const std::optional<json_value>& object,
                            const limits& bounds) {
  if (!object || object->is(json_kind::null))
    return {};
  if (!object->is(json_kind::object))
    return {{}, R"(must be an object, as {"type":"order.paid"})"};
  std::map<std::string, std::string> headers; // the last duplicate wins
  // The SDKs add this header without knowing the configured limits, so it has
  // an allowance of its own.
  constexpr size_t identity_bytes_max = 512;
  const std::string identity = "x-queen-identity";
  auto counted_names = [&] { return headers.size() - headers.count(identity); };
  std::string problem;
  object->each([&](json_value member) {
    auto name = member.key().value_or(std::string{});
    auto value = member.text();
    if (!is_header_name(name))
      problem = "has a name that is not 1 to 64 of a-z 0-9 . _ -";
    else if (name.starts_with("queen-"))
      problem = "has " + name + ", and names with queen- are the broker's";
    else if (!value)
      problem = "has " + name + ", which must be a string";
    else if (object->find(name)) // marks it as read
      headers.insert_or_assign(std::move(name), std::move(*value));
    return problem.empty() && counted_names() <= bounds.headers_max;
  });
  if (!problem.empty() || headers.empty())
    return {{}, std::move(problem)};
  size_t bytes = 0;
  json_writer out{64};
  out.begin_object();
  for (auto& [name, value] : headers) {
    if (name != identity || value.size() > identity_bytes_max)
      bytes += name.size() + value.size();
    if (bounds.encrypts && name == identity)
      conceal_content_hashes(value, bounds.identity_secret);
    out.text(name, value);
  }
  out.end_object();
  if (counted_names() > bounds.headers_max)
    return {{},
            "has more than " + std::to_string(bounds.headers_max) + " names"};
  if (bytes > bounds.header_bytes_max)
    return {{},
            "has more than " + std::to_string(bounds.header_bytes_max) +
              " bytes of names and values"};
  return {out.take(), {}};
}

void write_headers(json_writer& out, std::string_view headers) {
  // Like a payload, headers that this node cannot decrypt are null.
  if (headers.empty() || persistence::payload_key::is_encrypted(headers))
    out.null("headers");
  else
    out.raw("headers", headers);
}

} // namespace queen::net
