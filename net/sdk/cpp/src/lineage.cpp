#include "net/sdk/cpp/src/lineage.hpp"

#include "net/sdk/cpp/base64.hpp"
#include "net/sdk/cpp/json_text.hpp"

#include <fmt/ranges.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <map>
#include <stdexcept>

namespace queen::sdk {

namespace {

constexpr size_t digest_size = 19;

auto hash_parts(std::initializer_list<std::string_view> parts) {
  auto text = fmt::format("{}", fmt::join(parts, std::string_view{"\0", 1}));
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  if (!SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
              hash.data()))
    throw std::runtime_error("OpenSSL cannot compute SHA-256");
  return hash;
}

bool is_step_output(std::string_view id) {
  return std::ranges::equal(id, output_id_layout, [](char c, char expected) {
    const bool is_hex = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
    return expected == 'x' ? is_hex : c == expected;
  });
}

std::vector<std::string> split_fields(std::string_view text, char separator) {
  std::vector<std::string> fields{""};
  for (const char c : text) {
    if (c == separator)
      fields.emplace_back();
    else
      fields.back() += c;
  }
  return fields;
}

std::string canonical_string(std::string_view text) {
  return fmt::format("s{}:{}", text.size(), text);
}

std::string canonical_number(std::string_view text) {
  double number = 0;
  // Only strtod tells an overflow from an underflow.
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec !=
      std::errc{})
    number = std::strtod(std::string{text}.c_str(), nullptr);
  if (std::abs(number) >= 0x1p53 && text.find_first_of(".eE") == text.npos)
    return fmt::format("i{}:", text);
  return fmt::format("d{:016x}",
                     number == 0 ? 0 : std::bit_cast<uint64_t>(number));
}

void append_canonical(std::string& text, ::queen::client::json_view value,
                      size_t depth) {
  // Each level scans its text again, so deeper values count as they are
  // spelled.
  constexpr size_t depth_max = 128;
  if (depth > depth_max) {
    text += value.text();
  } else if (value.is_array()) {
    const auto elements = value.elements();
    text += fmt::format("a{}:", elements.size());
    for (const auto element : elements)
      append_canonical(text, element, depth + 1);
  } else if (value.is_object()) {
    std::map<std::string, ::queen::client::json_view> sorted;
    for (const auto& [name, member] : value.members())
      sorted[name] = member;
    text += fmt::format("o{}:", sorted.size());
    for (const auto& [name, member] : sorted) {
      text += canonical_string(name);
      append_canonical(text, member, depth + 1);
    }
  } else if (value.is_null()) {
    text += 'n';
  } else if (value.is_true() || value.text() == "false") {
    text += value.text().front();
  } else {
    text += value.text().starts_with('"') ? canonical_string(value.string())
                                          : canonical_number(value.text());
  }
}

} // namespace

std::string identity_hex(std::initializer_list<std::string_view> parts) {
  return fmt::format("{:02x}", fmt::join(hash_parts(parts), ""));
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

std::string short_digest(std::string_view text) {
  return identity_digest({text}).substr(0, 8);
}

std::string content_digest(std::string_view payload, header_map headers,
                           std::string_view name) {
  headers.erase(std::string{lineage_header});
  for (const auto* header : {"traceparent", "tracestate", "baggage"})
    headers.erase(header);
  std::string text = "a3:";
  append_canonical(text, ::queen::client::json_view{payload}, 0);
  text += fmt::format("o{}:", headers.size());
  for (const auto& [header, value] : headers)
    text += canonical_string(header) + canonical_string(value);
  return identity_digest({text + canonical_string(name)});
}

bool is_recurrence(std::string_view id) {
  constexpr std::string_view shape = "@0000-00-00T00:00:00.000000Z";
  return id.size() >= shape.size() &&
         std::equal(shape.rbegin(), shape.rend(), id.rbegin(),
                    [](char expected, char found) {
                      return expected == '0' ? found >= '0' && found <= '9'
                                             : found == expected;
                    });
}

std::string_view identity_in(std::string_view id) {
  if (is_step_output(id))
    return id.substr(identity_start);
  const bool has_uuid = id.find_first_not_of("0123456789abcdef-") >= 36;
  const bool is_outbox_row = id.size() == 36 && id.ends_with("6f626f78");
  const bool is_timer_run = id.size() == 64 && is_recurrence(id);
  return has_uuid && (is_outbox_row || is_timer_run) ? id : std::string_view{};
}

std::string child_mark(std::string_view partition) {
  return fmt::format("_{}", short_digest(partition));
}

lineage lineage_of(const message& input) {
  // The relay marks a delayed row that reuses an identity as its name.
  if (input.original_id.ends_with("6e616d65"))
    return {};
  const auto& id = input.original_transaction_id;
  // An application may forward one transaction id to several places.
  std::string_view partition = input.partition;
  if (partition.ends_with("/" + id))
    partition.remove_suffix(id.size() + 1);
  auto locate = [&](std::string_view identity) {
    return identity.empty()
             ? std::string{}
             : identity_digest({input.queue, partition, identity});
  };
  lineage result{.origin = locate(identity_in(id))};
  // Without a header, no record rules out that the chain has returned.
  if (is_step_output(id))
    result.trail.emplace_back("+");
  result.family = result.origin.empty() && is_recurrence(id)
                    ? locate(input.tenant + id)
                    : result.origin;
  const auto header = input.headers.find(std::string{lineage_header});
  if (header == input.headers.end())
    return result;
  // The check fails for a header that an application has copied from another
  // message.
  const auto fields = split_fields(header->second, ':');
  if (fields.size() != 5 || fields[0] != short_digest(id))
    return result;
  result.family = fields[1].empty() ? result.origin : locate(fields[1]);
  if (fields[1].starts_with('_') &&
      fields[1].starts_with(child_mark(partition))) {
    result.child_id = partition;
    result.family = identity_digest(
      {input.queue, "", fields[1].substr(child_mark(partition).size())});
  }
  result.path = split_fields(fields[2], '.');
  result.trail.clear();
  if (!fields[4].empty())
    result.trail = split_fields(fields[4], '.');
  return result;
}

} // namespace queen::sdk
