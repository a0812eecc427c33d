#include "actors/node/history/history_line.hpp"

#include "actors/domain/payloads.hpp"
#include "config/json/json_text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::actors {

namespace {

constexpr std::string_view history_list_names[] = {
  "acked", "failed", "keys", "pushed", "timers", "events", "subscriptions"};

result<void> write_history_item(json_writer& out, history_item& item,
                                const history_format& format) {
  out.begin_object().members(item.members.take());
  if (const auto redacted = item.redacted.take();
      !format.has_values && !redacted.empty())
    out.members(redacted);
  if (format.has_values)
    for (auto& [name, value] : item.values) {
      TRY(domain::decrypt_value(value, format.key));
      // In JSON text, a line break can only be white space.
      std::replace_if(
        value.begin(), value.end(),
        [](char c) { return c == '\n' || c == '\r'; }, ' ');
      out.raw(name, value);
    }
  out.end_object();
  return {};
}

} // namespace

void history_item::add_value(std::string_view name, std::string_view stored) {
  if (!stored.empty())
    values.emplace_back(name, stored);
}

void history_item::add_error(std::string_view text) {
  if (!text.empty())
    append_quoted(values.emplace_back("error", "").second, text);
}

history_item& history_line::add(history_list list,
                                std::vector<std::string> names) {
  return items.emplace_back(history_item{list, std::move(names)});
}

bool history_line::mentions(std::string_view entity) const {
  for (const auto& item : items)
    for (const auto& name : item.names)
      if (name.starts_with(entity) &&
          (name.size() == entity.size() || name[entity.size()] == '/' ||
           name[entity.size()] == ':'))
        return true;
  return false;
}

result<std::string> format_line(history_line line, uint32_t group,
                                uint64_t index, const domain::log_entry& entry,
                                const history_format& format) {
  json_writer out{1024};
  out.begin_object()
    .text("cluster", format.cluster)
    .number("group", group)
    .number("entry", index)
    .time("at", entry.stamp)
    .text_or_null("tenant", line.tenant ? to_string(*line.tenant) : "")
    .text_or_null("who", entry.principal);
  for (size_t list = 0; list < std::size(history_list_names); ++list) {
    bool is_open = false;
    for (auto& item : line.items) {
      if (static_cast<size_t>(item.list) != list)
        continue;
      if (!std::exchange(is_open, true))
        out.key(history_list_names[list]).begin_array();
      if (const auto written = write_history_item(out, item, format); !written)
        return error{errc::bad_setting,
                     fmt::format("entry {}:{}: {}. With --no-values, the "
                                 "history needs no key",
                                 group, index, written.reason().detail)};
    }
    if (is_open)
      out.end_array();
  }
  return out.end_object().take() + "\n";
}

} // namespace queen::actors
