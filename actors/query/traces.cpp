#include "actors/query/traces.hpp"

#include "actors/domain/stored_rows.hpp"

#include <algorithm>
#include <set>

namespace queen::actors::browse {

using namespace domain;
using persistence::store;

namespace {

constexpr size_t answer_bytes_max = 32 << 20;

/// Takes those of the page, and counts all.
class collector {
public:
  explicit collector(const page_wanted& page) : page_(page) {}

  /// Whether the next one is on the page.
  bool wants_next() {
    auto position = out_.total++;
    return position >= page_.offset && out_.traces.size() < page_.limit &&
           bytes_ < answer_bytes_max;
  }
  void add(trace_row row) {
    bytes_ += row.what.data.view.size();
    row.what.data = slice::own(std::string{row.what.data.view});
    out_.traces.push_back(std::move(row));
  }
  trace_page take() { return std::move(out_); }

private:
  page_wanted page_;
  trace_page out_;
  size_t bytes_ = 0;
};

} // namespace

trace_page traces_of(const store& rows, const uuid& tenant,
                     partition_id partition, const std::string& transaction_id,
                     const page_wanted& page) {
  collector out{page};
  auto all = key::traces_of(tenant, {partition, id_hash(transaction_id)});
  auto at = rows.scan(all, key::prefix_end(all));
  for (at->seek(all); at->valid(); at->next()) {
    auto row = stored_row<trace_row>(at->value());
    if (row.what.transaction_id == transaction_id && out.wants_next())
      out.add(std::move(row));
  }
  return out.take();
}

trace_page traces_named(const store& rows, const uuid& tenant,
                        const std::string& name, const page_wanted& page) {
  collector out{page};
  auto all = key::traces_named(tenant, name);
  auto at = rows.scan(all, key::prefix_end(all));
  for (at->seek(all); at->valid(); at->next()) {
    uuid of, id;
    std::string named;
    auto place = stored_row<trace_place>(at->value());
    if (!key::parse_trace_name(at->key(), of, named, id) || !out.wants_next())
      continue;
    if (auto row = read_row<trace_row>(rows, key::trace(tenant, place, id)))
      out.add(std::move(*row));
  }
  return out.take();
}

trace_names_page trace_names(const store& rows, const uuid& tenant,
                             const page_wanted& page) {
  struct counted {
    trace_name name;
    std::string last; // key of its newest trace
  };
  std::vector<counted> found;
  std::set<trace_place> messages; // of the name at hand
  auto all = key::trace_names(tenant);
  auto at = rows.scan(all, key::prefix_end(all));
  for (at->seek(all); at->valid(); at->next()) {
    uuid of, id;
    std::string name;
    auto place = stored_row<trace_place>(at->value());
    if (!key::parse_trace_name(at->key(), of, name, id))
      continue;
    if (found.empty() || found.back().name.name != name) {
      messages.clear();
      found.push_back({{std::move(name)}, {}});
    }
    auto& one = found.back();
    ++one.name.traces;
    one.name.messages += messages.insert(place).second;
    one.last = key::trace(tenant, place, id);
  }
  for (auto& one : found)
    if (auto row = read_row<trace_row>(rows, one.last))
      one.name.last_seen = row->created_at;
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

} // namespace queen::actors::browse
