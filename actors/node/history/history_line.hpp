// One line of the history: what an entry changed for one tenant. Values stay as
// they are stored until the line is printed, so only printed lines need a key.

#pragma once

#include "actors/domain/effects.hpp"
#include "config/json/json_writer.hpp"
#include "persistence/payload_key.hpp"

#include <deque>

namespace queen::actors {

enum class history_list : uint8_t {
  acked,
  failed,
  keys,
  pushed,
  timers,
  events,
  subscriptions
};

struct history_item {
  /// Adds JSON or ciphertext that `--no-values` omits. Empty: nothing.
  void add_value(std::string_view name, std::string_view stored);
  void add_error(std::string_view text);

  history_list list = history_list::events;
  std::vector<std::string> names = {}; // that an entity can match
  json_writer members = json_writer{};
  std::vector<std::pair<std::string_view, std::string>> values = {};
  /// Members that replace those values under `--no-values`.
  json_writer redacted = json_writer{};
};

struct history_format {
  std::string cluster;
  bool has_values = true;
  persistence::payload_key_ptr key = nullptr;
};

struct history_line {
  history_item& add(history_list list, std::vector<std::string> names);
  /// Whether a name is `entity`, or continues it with `/` or `:`.
  bool mentions(std::string_view entity) const;

  std::optional<domain::uuid> tenant; // empty: unknown
  std::deque<history_item> items = {};
};

/// Ends with a newline. Errors: bad_setting if a value cannot be decrypted.
result<std::string> format_line(history_line line, uint32_t group,
                                uint64_t index, const domain::log_entry& entry,
                                const history_format& format);

} // namespace queen::actors
