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

std::string delay_mark(const std::string& source, const std::string& target) {
  return short_digest(source + '\0' + target);
}

bool has_mark(const std::vector<std::string>& trail, const std::string& mark) {
  return std::ranges::contains(trail, mark);
}

/// Whether a delayed message repeats an earlier delay of its chain, or the
/// step's input.
bool closes_loop(const std::vector<std::string>& trail, const message& input,
                 const step_output& output) {
  if (!trail.empty() && has_mark(trail, delay_mark(input.queue, output.queue)))
    return true;
  return output.queue == input.queue &&
         content_digest(output.payload, output.headers, "") ==
           content_digest(input.data, input.headers, "");
}

/// Turns the trail of a step's input on `queue` into that of its output.
void extend_trail(std::vector<std::string>& trail, const std::string& queue,
                  const step_output& output) {
  constexpr size_t visit_marks_max = 8;
  const std::string return_mark{"+"};
  const auto visit = fmt::format("+{}", short_digest(queue));
  const auto delays =
    static_cast<size_t>(std::ranges::count_if(trail, is_delay_mark));
  const bool is_full = trail.size() - delays >= visit_marks_max;
  // A full trail could miss a return, so it assumes one.
  const bool has_returned = is_full || has_mark(trail, return_mark) ||
                            has_mark(trail, visit) ||
                            (output.is_delayed && delays >= lineage_trail_max);
  trail.push_back(visit);
  if (output.is_delayed)
    trail.push_back(delay_mark(queue, output.queue));
  if (!has_returned)
    return;
  std::erase_if(trail, std::not_fn(is_delay_mark));
  while (trail.size() > lineage_trail_max)
    trail.erase(trail.begin());
  trail.insert(trail.begin(), return_mark);
}

} // namespace

output_ids::output_ids(const std::string& group, const message& input,
                       bool is_dead_letter_hook)
  : message_(&input), input_(lineage_of(input)) {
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
  const bool starts_round =
    output.is_delayed && closes_loop(trail, *message_, output);
  if (starts_round)
    std::erase_if(trail, std::not_fn(is_delay_mark));
  else
    extend_trail(trail, message_->queue, output);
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
  // A seek leaves the first copy of a round in place, so the inbox must not
  // apply both. Any redelivery may be due to a seek. If it was a retry instead,
  // and a restore repeats the step, the only copy of the round becomes a
  // conflict, which an operator resolves.
  std::string sets;
  for (const auto& round : new_rounds_) {
    if (sets.empty()) {
      sets = identity_digest({message_->delivery_attempt > 1
                                ? http::new_idempotency_key()
                                : "first"});
      // Only a restore removes a round, so two copies in one timeline conflict.
      if (!message_->timeline.empty())
        sets += fmt::format(".{}.{}", identity_digest({message_->timeline}),
                            identity_digest({http::new_idempotency_key()}));
    }
    const auto family = new_output_id(stable_key_ + ":round", round.output, 0);
    const auto scope = identity_digest({http::new_idempotency_key()});
    label({&round, 1}, family.substr(identity_start),
          {fmt::format(".{}.{}:", sets, scope)});
  }
  for (const auto& [address, target] : destinations_) {
    if (target.members.empty())
      continue;
    if (!input_.child_id.empty() && address.second == input_.child_id) {
      label(target.members,
            child_mark(input_.child_id) +
              identity_digest({family_key_, address.first}).substr(0, 17),
            locate(target.members));
      continue;
    }
    const auto& first = target.members.front();
    const bool is_plain = target.members.size() == 1 &&
                          target.generated_ids == 1 &&
                          family_key_ == stable_key_;
    if (is_plain && first.output.name.empty()) {
      label(target.members, "", {":"});
      continue;
    }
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
