#include "net/sdk/cpp/src/split_push.hpp"

#include "net/sdk/cpp/client.hpp"
#include "net/sdk/cpp/src/client_core.hpp"
#include "net/sdk/cpp/src/delayed_push.hpp"

#include <algorithm>

namespace queen::sdk {

namespace {

using item_indexes = std::vector<size_t>;

struct delayed_part {
  delayed_batch batch;
  item_indexes indexes;
};

/// The broker counts 1 KiB extra for each item, and up to 1 KiB of its names
/// four times.
size_t estimated_bytes(const queue& target, const new_message& item) {
  constexpr size_t kib = 1024, header_bytes = 6;
  const auto names = item.partition.size() + item.transaction_id.size();
  size_t bytes = kib + target.name.size() + names + 3 * std::min(names, kib) +
                 item.data.size();
  for (const auto& [name, value] : item.headers)
    bytes += header_bytes + name.size() + value.size();
  return bytes;
}

bool plain_items_exceed_request(const queue& target,
                                const std::vector<new_message>& items) {
  size_t count = 0, bytes = 0;
  for (const auto& item : items)
    if (!item.delay) {
      ++count;
      bytes += estimated_bytes(target, item);
    }
  return count > push_items_max || bytes > push_bytes_max;
}

std::vector<item_indexes> plain_parts(const queue& target,
                                      const std::vector<new_message>& items) {
  // Parts are small, so that other clients get their turn between them.
  constexpr size_t part_items_max = 5000, part_bytes_max = 8U << 20U;
  const bool splits = plain_items_exceed_request(target, items);
  std::vector<item_indexes> parts;
  size_t bytes = 0;
  for (size_t i = 0; i < items.size(); ++i) {
    if (items[i].delay)
      continue;
    const auto size = push_item(target, items[i]).size();
    if (parts.empty() || (splits && (parts.back().size() == part_items_max ||
                                     bytes + size > part_bytes_max))) {
      parts.emplace_back();
      bytes = 0;
    }
    parts.back().push_back(i);
    bytes += size;
  }
  return parts;
}

std::vector<delayed_part> delayed_parts(const queue& target,
                                        const std::vector<new_message>& items) {
  std::vector<delayed_part> parts;
  for (size_t i = 0; i < items.size(); ++i) {
    if (!items[i].delay)
      continue;
    const auto entry = delayed_timer(items[i]);
    if (parts.empty() || !parts.back().batch.has_room_for(entry))
      parts.emplace_back();
    parts.back().batch.add(target, entry);
    parts.back().indexes.push_back(i);
  }
  return parts;
}

} // namespace

bool needs_several_requests(const queue& target,
                            const std::vector<new_message>& items) {
  return std::ranges::any_of(
           items, [](auto& item) { return item.delay.has_value(); }) ||
         plain_items_exceed_request(target, items);
}

std::vector<push_result> push_in_parts(client_core& core, const queue& target,
                                       const std::vector<new_message>& items) {
  const auto plain = plain_parts(target, items);
  const auto delayed = delayed_parts(target, items);
  std::vector<std::optional<push_result>> outcomes(items.size());
  bool has_stored = false;
  const auto record = [&](const item_indexes& indexes,
                          std::vector<push_result> results) {
    for (size_t i = 0; i < indexes.size(); ++i)
      outcomes[indexes[i]] = std::move(results[i]);
    has_stored = true;
  };
  try {
    for (const auto& indexes : plain) {
      std::vector<new_message> part;
      part.reserve(indexes.size());
      for (const auto index : indexes)
        part.push_back(items[index]);
      record(indexes, core.pushes().push(target, part));
    }
    core.create_if_absent(target);
    for (const auto& [batch, indexes] : delayed) {
      auto request = batch.request();
      request.queues.emplace(target.name, options_json(target.options));
      record(indexes, batch.results(core.write(std::move(request))));
    }
  } catch (const error& failure) {
    if (!has_stored)
      throw;
    throw push_error{failure, std::move(outcomes)};
  }
  std::vector<push_result> results;
  results.reserve(items.size());
  for (auto& outcome : outcomes)
    results.push_back(std::move(outcome).value());
  return results;
}

} // namespace queen::sdk
