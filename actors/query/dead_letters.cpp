#include "actors/query/dead_letters.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/query/signature.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;

namespace {

constexpr size_t page_bytes_max = 32 << 20;

/// A dead letter's key without its payload, so that a large offset needs little
/// memory.
struct letter_location {
  time_us failed_at = 0;
  std::string row_key;
  const queue_record* queue = nullptr;
};

bool failed_later(const letter_location& a, const letter_location& b) {
  return std::tie(a.failed_at, a.row_key) > std::tie(b.failed_at, b.row_key);
}

bool selects_dead_letter(const dead_letter_row& row, bool unordered,
                         const dead_letter_filter& filter) {
  return filter.scope.allows_group(row.group) &&
         (!filter.group || *filter.group == row.group) &&
         (!filter.partition ||
          selects_partition(*filter.partition, unordered, row.partition_name,
                            row.transaction_id)) &&
         (!filter.signature || *filter.signature == signature_of(row.error)) &&
         row.failed_at >= filter.from && row.failed_at <= filter.to;
}

} // namespace

dead_letter_page list_dead_letter_page(const persistence::store& store,
                                       const uuid& tenant,
                                       const dead_letter_filter& filter) {
  dead_letter_page out;
  std::vector<queue_record> queues;
  if (!filter.queue)
    queues = queues_of(store, tenant);
  else if (auto named = queue_named(store, tenant, *filter.queue))
    queues.push_back(std::move(*named));
  std::vector<letter_location> page; // heap with the oldest on top
  for (auto& queue : queues) {
    if (!filter.scope.allows_queue(queue.name))
      continue;
    const auto cursor = scan_prefix(store, key::dead_letters_of(queue.id));
    for (; cursor->valid(); cursor->next()) {
      auto row = stored_row<dead_letter_row>(store, cursor->value());
      if (!selects_dead_letter(row, queue.options.unordered, filter))
        continue;
      ++out.total;
      page.push_back({row.failed_at, std::string{cursor->key()}, &queue});
      std::push_heap(page.begin(), page.end(), failed_later);
      if (page.size() > filter.offset + filter.limit) {
        std::pop_heap(page.begin(), page.end(), failed_later);
        page.pop_back();
      }
    }
  }
  std::sort_heap(page.begin(), page.end(), failed_later);
  size_t bytes = 0;
  for (size_t i = filter.offset; i < page.size(); ++i) {
    auto letter = read_row<dead_letter_row>(store, page[i].row_key);
    if (!letter)
      continue; // replayed or purged since the scan
    bytes +=
      letter->payload.size() + letter->headers.size() + letter->error.size();
    if (bytes > page_bytes_max && !out.letters.empty())
      break;
    bool readable = decrypt_payload(letter->payload, store.payload_key) !=
                    payload_state::key_missing;
    out.letters.push_back({page[i].queue->name, std::move(*letter), readable});
  }
  return out;
}

} // namespace queen::actors::queries
