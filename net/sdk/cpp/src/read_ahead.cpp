#include "net/sdk/cpp/src/read_ahead.hpp"

#include "net/sdk/cpp/src/wire.hpp"

#include <algorithm>

namespace queen::sdk {

namespace {

/// A marker that another partition sets meanwhile is seen only at commit, after
/// the handler has run.
constexpr std::chrono::milliseconds marker_age_max{250};
constexpr size_t predicted_markers_max = 63;
constexpr int unused_predictions_max = 4;
constexpr int payload_depth_max = 3;
constexpr size_t message_fields_max = 128;

using message_fields = std::map<std::string, std::string>; // by path

void collect_fields(json_view value, const std::string& path, int depth,
                    message_fields& fields) {
  if (fields.size() >= message_fields_max || value.is_array())
    return;
  if (!value.is_object()) {
    if (value.text().size() <= kv_key_bytes_max)
      fields.emplace(path, value.string());
  } else if (depth < payload_depth_max) {
    const auto prefix = path + '.';
    for (auto& [name, member] : value.members())
      collect_fields(member, prefix + name, depth + 1, fields);
  }
}

message_fields key_candidates(const message& input) {
  message_fields fields{{"id", input.id},
                        {"transactionId", input.transaction_id}};
  for (auto& [name, value] : input.headers)
    fields.emplace("headers." + name, value);
  collect_fields(json_view{input.data}, "data", 0, fields);
  return fields;
}

} // namespace

std::vector<row_id> read_ahead::predict(const row_id& row,
                                        std::span<const message> messages) {
  if (!is_once_marker(row) || messages.size() < 2 ||
      unused_predictions_ == unused_predictions_max)
    return {};
  ++unused_predictions_;
  auto& key = row.second;
  const auto after_group = key.find('/') + 1;
  std::string path, text;
  for (auto& [name, value] : key_candidates(messages.front()))
    if (value.size() > text.size() &&
        key.find(value, after_group) != key.npos) {
      path = name;
      text = value;
    }
  if (text.empty())
    return {};
  std::vector<row_id> predicted;
  const auto count = std::min(messages.size() - 1, predicted_markers_max);
  for (auto& later : messages.subspan(1, count)) {
    auto value = key_candidates(later)[path];
    auto later_key = key;
    later_key.replace(key.rfind(text), text.size(), value);
    if (!value.empty() && value != text && is_valid_kv_key(later_key))
      predicted.emplace_back(row.first, std::move(later_key));
  }
  return predicted;
}

void read_ahead::store(row_cache rows, time_point now) {
  for (auto& [row, stored] : rows)
    markers_[row] = {std::move(stored), now};
}

std::optional<stored_row> read_ahead::take(const row_id& row, time_point now) {
  auto found = markers_.extract(row);
  if (found.empty() || now - found.mapped().read_at > marker_age_max)
    return std::nullopt;
  unused_predictions_ = 0;
  return std::move(found.mapped().stored);
}

} // namespace queen::sdk
