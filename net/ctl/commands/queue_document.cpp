#include "net/ctl/commands/queue_document.hpp"

#include "net/ctl/arguments.hpp"
#include "net/ctl/quantities.hpp"
#include "net/ctl/removed_options.hpp"
#include "net/sdk/cpp/json_checks.hpp"

#include <fmt/format.h>

#include <cmath>

namespace queen::ctl {

using client::json;
using client::json_value;

namespace {

/// Every option with the value that "mode":"replace" resets it to. The broker
/// has no dry run for this; a test compares the two.
const json& default_queue_options() {
  static const json defaults = *client::read_json(R"({
    "leaseTime": 300, "retryLimit": 2147483647, "retryDelay": 1000,
    "deliveryLimit": 0,
    "deadLetterQueue": true, "dlqAfterMaxRetries": true,
    "dedupWindowSeconds": 3600, "delayedProcessing": 0, "windowBuffer": 0,
    "retentionEnabled": false, "retentionSeconds": 0,
    "completedRetentionSeconds": 0, "maxWaitTimeSeconds": 0,
    "encryptionEnabled": false, "namespace": "", "task": "",
    "unordered": false, "idlePartitionSeconds": 0, "retryBackoff": 2,
    "retryDelayMax": 300000, "retryJitter": 0, "maxStoredBytes": 0})");
  return defaults;
}

/// The default of `option` that differs because of another option in `body`,
/// or null.
const json_value* find_dependent_default(const json_value& body,
                                         const std::string& option) {
  static const json_value constant_delay{1};
  const auto delay_ms = client::number_at(body, "options.retryDelay", 1);
  if (option == "retryBackoff" && delay_ms == 0)
    return &constant_delay;
  if (option == "retryDelayMax" &&
      delay_ms > client::number_at(default_queue_options(), option, 0))
    return client::find(body, "options.retryDelay");
  static const json defaults = *client::read_json(R"({
    "retentionEnabled": true, "completedRetentionSeconds": 3600,
    "retryLimit": 19, "retryJitter": 0.2,
    "deliveryLimit": 5, "idlePartitionSeconds": 60})");
  if (!client::flag_at(body, "options.unordered"))
    return nullptr;
  return client::find(defaults, option);
}

constexpr std::string_view description_keys =
  "kind name namespace task options id queue createdAt messages pending "
  "processing completed deadLetter retainedBytes storedBytes storage totals "
  "partitionCount partitions defaults "
  "segments kafkaTopic"; // in the exports of releases up to 0.11.0

bool is_label(std::string_view option) {
  return option == "namespace" || option == "task";
}

/// The JSON path of `option` in a queue description.
std::string option_path(const std::string& option) {
  return is_label(option) ? option : "options." + option;
}

/// A number in any notation, or a size with a unit, as the broker prints it.
/// Throws `command_error` for anything else.
json_value read_quantity(const std::string& name, const json_value& value,
                         const std::string& location) {
  bool is_size = name == "maxStoredBytes";
  auto text = client::text_of(value);
  if (is_size) {
    if (auto bytes = parse_size(text))
      return json_value{*bytes};
  } else if (client::is_number(value)) {
    auto number = client::number_at(value, "", -1);
    bool is_whole =
      std::abs(number) <= INT32_MAX && number == std::trunc(number);
    return is_whole ? json_value{static_cast<int64_t>(number)}
                    : json_value{number};
  } else if (auto fraction = parse_decimal(text); fraction && text[0] == '.') {
    return json_value{*fraction}; // a number in YAML, but not in JSON
  }
  throw command_error{exit_code::usage_error,
                      fmt::format("{}: {} must be {}; got {}", location, name,
                                  is_size
                                    ? "a size in whole bytes, such as 10MiB"
                                    : "a number without quotes, such as 0.5",
                                  client::write_json(value))};
}

/// Checks the type here, so that a bad value stops the file before any change.
void add_option(json_value& options, const std::string& name,
                const json_value& value, const std::string& location,
                json::AllocatorType& allocator) {
  if (removed_option_default(name))
    throw command_error{
      exit_code::usage_error,
      fmt::format("{}: the option \"{}\" never had an effect, and has been "
                  "removed; delete its line",
                  location, name)};
  auto& defaults = default_queue_options();
  auto default_entry = defaults.FindMember(name);
  if (default_entry == defaults.MemberEnd()) {
    std::vector<std::string> known;
    for (auto& option : defaults.GetObject())
      known.push_back(client::text_of(option.name));
    throw command_error{
      exit_code::usage_error,
      fmt::format("{}: unknown config key \"{}\"; valid keys: {}", location,
                  name, fmt::join(known, ", "))};
  }
  if (!value.IsNull() &&
      contains_word(name, "retryBackoff retryJitter maxStoredBytes"))
    return client::set(options, name, read_quantity(name, value, location),
                       allocator);
  bool scalar = !value.IsObject() && !value.IsArray();
  std::string_view expected;
  if (default_entry->value.IsBool() && !value.IsBool())
    expected = "true or false";
  else if (default_entry->value.IsNumber() && (!scalar || value.IsBool()))
    expected = "an integer";
  else if (default_entry->value.IsNumber() && !client::is_number(value))
    expected = "an integer without quotes or a unit";
  else if (!scalar)
    expected = "a string";
  if (!expected.empty() && !value.IsNull())
    throw command_error{exit_code::usage_error,
                        fmt::format("{}: {} must be {}; got {}", location, name,
                                    expected, client::write_json(value))};
  if (default_entry->value.IsString() && !value.IsNull())
    client::set(options, name, client::text_of(value), allocator);
  else
    client::set(options, name, client::copy(value, allocator), allocator);
}

/// A retention time keeps retention on, and a changed one turns it on.
bool implies_retention(const json_value& current, const json_value& body) {
  if (client::find(body, "options.retentionEnabled"))
    return false;
  const bool was_on = client::flag_at(current, "options.retentionEnabled");
  for (auto path :
       {"options.retentionSeconds", "options.completedRetentionSeconds"}) {
    const auto seconds = client::number_at(body, path, 0);
    if (seconds != 0 &&
        (was_on || seconds != client::number_at(current, path, 0)))
      return true;
  }
  return false;
}

/// The first two dotted parts of a queue's name are its default labels.
std::string default_label(const std::string& queue, std::string_view label) {
  auto dot = queue.find('.');
  if (label == "namespace")
    return queue.substr(0, dot);
  return dot == queue.npos
           ? ""
           : queue.substr(dot + 1, queue.find('.', dot + 1) - dot - 1);
}

} // namespace

void reject_unknown_keys(const json_value& object, std::string_view known,
                         const std::string& location) {
  for (auto& member : object.GetObject())
    if (auto name = client::text_of(member.name); !contains_word(name, known))
      throw command_error{exit_code::usage_error,
                          fmt::format("{}: unknown key \"{}\"; valid keys: {}",
                                      location, name,
                                      fmt::join(split_words(known), ", "))};
}

std::string required_name(const json_value& object, std::string_view key,
                          const std::string& location) {
  auto value = client::find(object, key);
  if (value && (value->IsObject() || value->IsArray()))
    throw command_error{exit_code::usage_error,
                        fmt::format("{}: {} must be a string", location, key)};
  auto name = client::text_at(object, key);
  if (name.empty())
    throw command_error{exit_code::usage_error,
                        fmt::format("{}: missing {}", location, key)};
  return name;
}

bool is_queue_description(const json_value& document) {
  return client::find(document, "options") && !client::find(document, "config");
}

json configure_body(const json_value& document, const std::string& location) {
  bool description = is_queue_description(document);
  reject_unknown_keys(document,
                      description ? description_keys
                                  : "kind name namespace task config",
                      location);
  json body{rapidjson::kObjectType};
  auto& allocator = body.GetAllocator();
  client::set(body, "queue", required_name(document, "name", location),
              allocator);
  client::set(body, "mode", "replace", allocator);
  json_value options{rapidjson::kObjectType};
  auto key = description ? "options" : "config";
  if (auto config = client::find(document, key)) {
    if (!config->IsObject())
      throw command_error{
        exit_code::usage_error,
        fmt::format("{}: {} must be a map of option names to values", location,
                    key)};
    for (auto& option : config->GetObject()) {
      const auto name = client::text_of(option.name);
      // An export of 0.11.0 lists the removed options even if nobody set them.
      if (description &&
          removed_option_default(name) == client::write_json(option.value))
        continue;
      add_option(options, name, option.value, location, allocator);
    }
  }
  for (auto label : {"namespace", "task"})
    if (auto value = client::find(document, label))
      add_option(options, label, *value, location, allocator);
  client::set(body, "options", std::move(options), allocator);
  return body;
}

json predict_queue(const json_value& current, const json_value& body) {
  json queue{rapidjson::kObjectType};
  auto& allocator = queue.GetAllocator();
  json_value options{rapidjson::kObjectType};
  for (auto& option : default_queue_options().GetObject()) {
    auto name = client::text_of(option.name);
    auto value = client::find(body, "options." + name);
    if (is_label(name)) {
      client::set(queue, name,
                  value ? client::text_of(*value)
                  : body["options"].HasMember(name)
                    ? ""
                    : default_label(client::text_at(body, "queue"), name),
                  allocator);
      continue;
    }
    if (!value)
      value = find_dependent_default(body, name);
    if (name == "encryptionEnabled" &&
        client::flag_at(current, "defaults." + name))
      value = nullptr; // the broker encrypts all queues
    if (!value)        // the cluster can change a default
      value = client::find(current, "defaults." + name);
    client::set(options, name,
                client::copy(value ? *value : option.value, allocator),
                allocator);
  }
  if (implies_retention(current, body))
    options["retentionEnabled"].SetBool(true);
  client::set(queue, "options", std::move(options), allocator);
  return queue;
}

std::string describe_changes(const json_value& before, const json_value& after,
                             const json_value& body) {
  std::vector<std::string> changes;
  for (auto& option : default_queue_options().GetObject()) {
    auto name = client::text_of(option.name);
    auto old_value = client::find(before, option_path(name));
    auto new_value = client::find(after, option_path(name));
    if (old_value && new_value && *old_value != *new_value)
      changes.push_back(
        fmt::format("{} {} -> {}{}", name, client::write_json(*old_value),
                    client::write_json(*new_value),
                    client::find(body, "options." + name) ? "" : " (reset)"));
  }
  return changes.empty() ? "unchanged"
                         : fmt::format("{}", fmt::join(changes, ", "));
}

} // namespace queen::ctl
