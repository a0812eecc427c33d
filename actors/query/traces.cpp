#include "actors/query/traces.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"

#include <algorithm>
#include <set>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

constexpr size_t trace_page_bytes_max = 32 << 20;

/// Counts all traces and keeps those of the requested page.
class trace_collector {
public:
  trace_collector(const store& source, const page_range& page)
    : key_(source.payload_key), page_(page) {}

  /// Counts one trace and returns whether it belongs on the page.
  bool count_next() {
    auto position = out_.total++;
    return position >= page_.offset && out_.traces.size() < page_.limit &&
           bytes_ < trace_page_bytes_max;
  }
  void add(trace_row row) {
    std::string data{row.record.data.view};
    if (const auto decrypted = decrypt_value(data, key_); !decrypted)
      throw persistence::read_failure{decrypted.reason()};
    bytes_ += data.size();
    row.record.data = slice::own(std::move(data));
    out_.traces.push_back(std::move(row));
  }
  trace_page take() { return std::move(out_); }

private:
  persistence::payload_key_ptr key_;
  page_range page_;
  trace_page out_;
  size_t bytes_ = 0;
};

} // namespace

trace_page traces_of(const store& store, const uuid& tenant,
                     partition_id partition, const std::string& transaction_id,
                     const page_range& page, const domain::token_scope& scope) {
  trace_collector out{store, page};
  const auto cursor = scan_prefix(
    store, key::traces_of(tenant, {partition, id_hash(transaction_id)}));
  for (; cursor->valid(); cursor->next()) {
    auto row = stored_row<trace_row>(cursor->value());
    if (row.record.transaction_id == transaction_id &&
        scope.allows_queue(row.record.queue) &&
        scope.allows_group(row.record.group) && out.count_next())
      out.add(std::move(row));
  }
  return out.take();
}

trace_page traces_named(const store& store, const uuid& tenant,
                        const std::string& name, const page_range& page) {
  trace_collector out{store, page};
  const auto cursor = scan_prefix(store, key::traces_named(tenant, name));
  for (; cursor->valid(); cursor->next()) {
    uuid owner, id;
    std::string named;
    auto location = stored_row<trace_location>(cursor->value());
    if (!key::parse_trace_name(cursor->key(), owner, named, id) ||
        !out.count_next())
      continue;
    if (auto row = read_row<trace_row>(store, key::trace(tenant, location, id)))
      out.add(std::move(*row));
  }
  return out.take();
}

trace_names_page trace_names(const store& store, const uuid& tenant,
                             const page_range& page) {
  struct name_summary {
    trace_name name;
    std::string newest_key;
  };
  std::vector<name_summary> found;
  std::set<trace_location> messages; // of the current name
  const auto cursor = scan_prefix(store, key::trace_names(tenant));
  for (; cursor->valid(); cursor->next()) {
    uuid owner, id;
    std::string name;
    auto location = stored_row<trace_location>(cursor->value());
    if (!key::parse_trace_name(cursor->key(), owner, name, id))
      continue;
    if (found.empty() || found.back().name.name != name) {
      messages.clear();
      found.push_back({{std::move(name)}, {}});
    }
    auto& summary = found.back();
    ++summary.name.traces;
    summary.name.messages += messages.insert(location).second;
    summary.newest_key = key::trace(tenant, location, id);
  }
  for (auto& summary : found)
    if (auto row = read_row<trace_row>(store, summary.newest_key))
      summary.name.last_seen = row->created_at;
  std::stable_sort(found.begin(), found.end(), [](auto& a, auto& b) {
    return a.name.last_seen > b.name.last_seen;
  });
  trace_names_page out;
  out.total = found.size();
  for (size_t i = page.offset;
       i < found.size() && out.names.size() < page.limit; ++i)
    out.names.push_back(std::move(found[i].name));
  return out;
}

} // namespace queen::actors::queries
