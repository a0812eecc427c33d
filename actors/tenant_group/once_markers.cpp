#include "actors/tenant_group/once_markers.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/kv/kv_state.hpp"
#include "config/json/json_reader.hpp"

#include <absl/strings/ascii.h>
#include <fmt/format.h>

namespace queen::actors {

namespace {

// Bound the time for which one reply occupies its consumer group.
constexpr size_t marked_messages_max = 512;
constexpr size_t marked_payload_bytes_max = 1 << 20;
constexpr size_t marker_key_bytes_max = 512;

// The SDKs encode the group as JavaScript's encodeURIComponent does.
std::string marker_prefix(std::string_view group) {
  constexpr std::string_view unreserved = "-_.!~*'()";
  std::string prefix;
  for (const char character : group) {
    const auto byte = static_cast<unsigned char>(character);
    if (absl::ascii_isalnum(byte) || unreserved.contains(character))
      prefix += character;
    else
      prefix += fmt::format("%{:02X}", unsigned{byte});
  }
  return prefix + '/';
}

std::optional<std::string>
marker_key_in(std::string payload, const std::vector<std::string>& field,
              const persistence::payload_key_ptr& key) {
  if (domain::decrypt_payload(payload, key) ==
      domain::payload_state::key_missing)
    return std::nullopt;
  const auto parsed = json_document::parse_path(
    std::make_shared<const std::string>(std::move(payload)), field);
  const auto* document = std::get_if<json_document>(&parsed);
  const auto value = document ? document->at_path() : std::nullopt;
  if (!value || value->raw().size() > marker_key_bytes_max)
    return std::nullopt;
  if (value->is(json_kind::string))
    return value->text();
  const auto number = value->integer();
  return number ? std::optional{std::to_string(*number)} : std::nullopt;
}

} // namespace

void read_once_markers(const persistence::store& store, domain::time_us now,
                       const domain::pop& pop, domain::pop_reply& batch) {
  if (pop.once_field.empty() || batch.partitions.empty())
    return;
  const auto prefix = marker_prefix(pop.group);
  const std::vector<std::string> field{pop.once_field};
  size_t messages = 0, bytes = 0;
  for (const auto& popped : batch.partitions)
    for (const auto& message : popped.messages) {
      bytes += message.payload.size();
      if (++messages > marked_messages_max || bytes > marked_payload_bytes_max)
        return;
      auto key =
        marker_key_in(std::string{message.payload}, field, store.payload_key);
      if (!key)
        continue;
      const auto row = domain::read_row<domain::kv_row>(
        store,
        domain::key::kv(pop.tenant, domain::once_namespace, prefix + *key));
      batch.markers.push_back(
        {std::move(*key), row && alive(*row, now) ? row->version : 0});
    }
}

} // namespace queen::actors
