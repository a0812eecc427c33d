#include "actors/backup/new_life.hpp"

#include "actors/applier/applier_state.hpp"
#include "actors/applier/group_rows.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

/// Each row of the table that `first` begins.
template <class Each>
result<void> each_row(const persistence::store& of, const std::string& first,
                      Each each) {
  const auto table = first.substr(0, 1);
  auto rows = of.scan(table, key::prefix_end(table));
  for (rows->seek(table); rows->valid(); rows->next())
    if (auto done = each(rows->key(), rows->value()); !done)
      return done;
  return {};
}

} // namespace

result<void> begin_anew(persistence::store& of, uint32_t group,
                        const new_life& with) {
  applier_state state{of};
  if (auto loaded = state.load(); !loaded)
    return loaded;
  auto out = of.new_batch();
  out->erase(key::meta(members_row));
  if (group == 0) {
    out->put(key::meta(cluster_row),
             {reinterpret_cast<const char*>(with.cluster.bytes.data()),
              with.cluster.bytes.size()});
    if (state.level() < identity_level)
      out->put(key::meta(level_row), encode_number(identity_level));
  }
  const auto from = static_cast<version_t>(with.now);
  out->put(key::meta(versions_from_row), encode_number(from));
  auto raised =
    each_row(of, key::kv_version({}), [&](auto at, auto value) -> result<void> {
      auto last = decode_number(value);
      if (!last)
        return last.reason();
      out->put(at, encode_number(std::max(*last + 1, from)));
      return {};
    });
  if (!raised)
    return raised;
  // Who watches keys may have been told of changes that are lost now, and must
  // read all of them again.
  auto forgotten =
    each_row(of, key::all_spaces(), [&](auto at, auto value) -> result<void> {
      auto space = decode_space(value);
      if (!space)
        return space.reason();
      space->forgotten = std::max(space->forgotten, from - 1);
      out->put(at, encode(*space, state.level()));
      return {};
    });
  if (!forgotten)
    return forgotten;
  if (auto written = of.write(*out); !written)
    return written;
  return of.flush();
}

} // namespace queen::actors
