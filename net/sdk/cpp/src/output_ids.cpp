#include "net/sdk/cpp/src/output_ids.hpp"

#include "net/sdk/cpp/client.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <random>

namespace queen::sdk {

namespace {

std::string new_output_id(const std::string& key, const step_output& output,
                          size_t position) {
  static std::atomic<unsigned> counter{std::random_device{}()};
  const auto now_s = std::chrono::system_clock::now().time_since_epoch() /
                     std::chrono::seconds{1};
  const auto digits =
    fmt::format("{:05x}{:04x}{}", now_s % 0x100000, counter++ % 0x10000U,
                identity_hex({key, output.queue, output.partition,
                              std::to_string(position)}));
  std::string id{output_id_layout};
  size_t used = 0;
  for (auto& c : id)
    if (c == 'x')
      c = digits[used++];
  return id;
}

/// Compares with the broker's default limits.
bool has_room_for_lineage(header_map headers, const std::string& value) {
  constexpr size_t headers_max = 64;
  constexpr size_t bytes_max = 8192;
  headers[std::string{lineage_header}] = value;
  size_t bytes = 0;
  for (const auto& [name, text] : headers)
    bytes += name.size() + text.size();
  return headers.size() <= headers_max && bytes <= bytes_max;
}

bool is_delay_mark(const std::string& mark) {
  return !mark.starts_with('+');
}

/// Whether the message is delayed into its step's queue, or into one that its
/// chain has reached through a delay before.
bool starts_new_round(const lineage& input, const std::string& input_queue,
                      const step_output& output) {
  if (!output.is_delayed)
    return false;
  const auto& trail = input.trail;
  const auto delays = std::ranges::count_if(trail, is_delay_mark);
  return output.queue == input_queue ||
         static_cast<size_t>(delays) >= lineage_trail_max ||
         (delays > 0 &&
          std::ranges::find(trail, short_digest(output.queue)) != trail.end());
}

} // namespace

output_ids::output_ids(const std::string& group, const message& input,
                       bool is_dead_letter_hook)
  : input_(lineage_of(input)), input_queue_(input.queue) {
  std::string suffix = is_dead_letter_hook ? ":dead-letter" : "";
  // Each failure of a replayed message is a new event for the hook.
  if (is_dead_letter_hook && input.id != input.original_id)
    suffix += ":" + input.transaction_id;
  auto key_of = [&](const std::string& digest, std::string_view kind) {
    return fmt::format("{}:{}{}{}", group,
                       digest.empty() ? input.original_id : digest, kind,
                       suffix);
  };
  stable_key_ = key_of(input_.origin, "");
  family_key_ = key_of(input_.family, input_.path.size() > 1 ? ":set" : "");
}

std::string output_ids::add(step_output output) {
  if (!identity_in(output.name).empty())
    return output.name;
  auto trail = input_.trail;
  const bool starts_round = starts_new_round(input_, input_queue_, output);
  if (starts_round)
    std::erase_if(trail, std::not_fn(is_delay_mark));
  else if (output.is_delayed && input_.is_step_output)
    trail.push_back(short_digest(output.queue));
  auto& target = destinations_[{output.queue, output.partition}];
  auto id = output.name;
  if (id.empty())
    id = new_output_id(starts_round ? http::new_idempotency_key() : stable_key_,
                       output, target.generated_ids++);
  (starts_round ? new_rounds_ : target.members)
    .push_back({std::move(output), id, std::move(trail)});
  return id;
}

void output_ids::finish() const {
  for (const auto& round : new_rounds_)
    if (!round.trail.empty())
      label({&round, 1}, "", {":"});
  for (const auto& [address, target] : destinations_) {
    if (target.members.empty())
      continue;
    const auto& first = target.members.front();
    const bool is_plain = target.members.size() == 1 &&
                          target.generated_ids == 1 &&
                          family_key_ == stable_key_;
    if (is_plain && first.trail.empty() && first.output.name.empty())
      continue;
    label(target.members,
          new_output_id(family_key_, first.output, 0).substr(identity_start),
          locate(target.members));
  }
}

// Returns the <path>:<occurrence> of each member. Equal sets get equal ones, in
// whatever order.
std::vector<std::string>
output_ids::locate(std::span<const entry> members) const {
  if (members.size() == 1)
    return {fmt::format("{}:", fmt::join(input_.path, "."))};
  std::vector<std::string> contents, locations;
  contents.reserve(members.size());
  for (const auto& member : members)
    contents.push_back(content_digest(
      member.output.payload, member.output.headers, member.output.name));
  auto sorted = contents;
  std::ranges::sort(sorted);
  const auto set = identity_digest({family_key_, input_.path.back(),
                                    fmt::format("{}", fmt::join(sorted, ""))});
  sorted.erase(std::unique(sorted.begin(), sorted.end()), sorted.end());
  const auto ancestors = std::span{input_.path}.last(
    std::min(input_.path.size(), lineage_path_max - 2));
  std::map<std::string, size_t> counts;
  for (const auto& content : contents) {
    const auto rank =
      std::ranges::lower_bound(sorted, content) - sorted.begin();
    const auto occurrence = std::to_string(counts[content]++);
    locations.push_back(fmt::format(
      "{}.{}.{}:{}", fmt::join(ancestors, "."), set,
      identity_digest({set, std::to_string(rank), occurrence}), occurrence));
  }
  return locations;
}

// Labels all of the members, or none if one has no room for another header.
void output_ids::label(std::span<const entry> members,
                       const std::string& family,
                       const std::vector<std::string>& locations) {
  std::vector<std::string> values;
  for (size_t i = 0; i < members.size(); ++i) {
    values.push_back(fmt::format("{}:{}:{}:{}", short_digest(members[i].id),
                                 family, locations[i],
                                 fmt::join(members[i].trail, ".")));
    if (!has_room_for_lineage(members[i].output.headers, values.back()))
      return;
  }
  for (size_t i = 0; i < members.size(); ++i)
    members[i].output.set_lineage(members[i].id, values[i]);
}

std::string with_member(std::string_view object, std::string_view name,
                        std::string_view value) {
  auto text = fmt::format(R"({{"{}":{})", name, value);
  for (const auto& [other, member] : json_view{object}.members())
    if (other != name)
      text += fmt::format(",{}:{}", json_string(other), member.text());
  return text + "}";
}

std::string with_lineage(std::string_view operation, const std::string& value) {
  const auto headers = json_view{operation}["headers"];
  if (!headers.is_null() && !headers.is_object())
    return std::string{operation}; // for the broker to reject
  return with_member(
    operation, "headers",
    with_member(headers.text(), lineage_header, json_string(value)));
}

} // namespace queen::sdk
