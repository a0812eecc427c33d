#include "net/ctl/removed_options.hpp"

#include "net/sdk/cpp/src/wire.hpp"

namespace queen::ctl {

std::optional<std::string_view> removed_option_default(std::string_view name) {
  constexpr std::pair<std::string_view, std::string_view> defaults[] = {
    {"priority", "0"},
    {"ttl", "0"},
    {"maxSize", "0"},
    {"maxQueueSize", "0"},
    {"minPopWaitTime", "0"},
    {"retentionSinkHold", R"("")"},
    {"retentionSinkHoldMaxSeconds", "604800"}};
  for (const auto& [option, value] : defaults)
    if (option == name)
      return value;
  return std::nullopt;
}

std::string without_removed_options(std::string_view options) {
  if (!client::is_json(options) || !client::json_view{options}.is_object())
    return std::string{options};
  sdk::object_builder kept;
  for (const auto& [name, value] : client::json_view{options}.members())
    if (!removed_option_default(name))
      kept.json(name, value.text());
  return kept.finish();
}

} // namespace queen::ctl
