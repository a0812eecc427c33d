#include "actors/query/dead_letters.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/query/signature.hpp"

#include <algorithm>

namespace queen::actors::browse {

using namespace domain;

namespace {

constexpr size_t answer_bytes_max = 32 << 20;

/// Where a letter is, without what it holds: a page may lie behind many.
struct place {
  time_us failed_at = 0;
  std::string row_key;
  const queue_record* queue = nullptr;
};

bool newer(const place& a, const place& b) {
  return std::tie(a.failed_at, a.row_key) > std::tie(b.failed_at, b.row_key);
}

bool is_asked_for(const dead_letter_row& row,
                  const dead_letter_filter& filter) {
  return (!filter.group || *filter.group == row.group) &&
         (!filter.partition || *filter.partition == row.partition_name) &&
         (!filter.signature || *filter.signature == signature_of(row.error)) &&
         row.failed_at >= filter.from && row.failed_at <= filter.to;
}

} // namespace

dead_letter_page dead_letters(const persistence::store& rows,
                              const uuid& tenant,
                              const dead_letter_filter& filter) {
  dead_letter_page out;
  std::vector<queue_record> queues;
  if (!filter.queue)
    queues = queues_of(rows, tenant);
  else if (auto one = queue_named(rows, tenant, *filter.queue))
    queues.push_back(std::move(*one));
  std::vector<place> page; // a heap with the oldest on top
  for (auto& queue : queues) {
    auto all = key::dead_letters_of(queue.id);
    auto at = rows.scan(all, key::prefix_end(all));
    for (at->seek(all); at->valid(); at->next()) {
      auto row = stored_row<dead_letter_row>(at->value());
      if (!is_asked_for(row, filter))
        continue;
      ++out.total;
      page.push_back({row.failed_at, std::string{at->key()}, &queue});
      std::push_heap(page.begin(), page.end(), newer);
      if (page.size() > filter.offset + filter.limit) {
        std::pop_heap(page.begin(), page.end(), newer);
        page.pop_back();
      }
    }
  }
  std::sort_heap(page.begin(), page.end(), newer);
  size_t bytes = 0;
  for (size_t i = filter.offset; i < page.size(); ++i) {
    auto letter = read_row<dead_letter_row>(rows, page[i].row_key);
    if (!letter)
      continue; // replayed or removed just now
    bytes +=
      letter->payload.size() + letter->headers.size() + letter->error.size();
    if (bytes > answer_bytes_max && !out.letters.empty())
      break;
    bool readable =
      open_payload(letter->payload, rows.payload_key) != payload_state::closed;
    out.letters.push_back({page[i].queue->name, std::move(*letter), readable});
  }
  return out;
}

} // namespace queen::actors::browse
