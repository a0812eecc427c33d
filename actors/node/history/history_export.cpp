#include "actors/node/history/history_export.hpp"

#include "actors/node/directory_layout.hpp"
#include "actors/node/history/entry_describer.hpp"

#include <fmt/format.h>

namespace queen::actors {

namespace {

class history_exporter {
public:
  history_exporter(replay_source& source, const history_query& query,
                   const history_sink& print)
    : source_(source), query_(query),
      print_(print), format_{source.catalog.cluster, query.has_values,
                             query.key} {}

  result<void> run() {
    TRY(open_groups());
    for (;;) {
      const auto group = TRY(next_group());
      if (!group)
        return print_(end_line());
      TRY(export_entry(*group));
    }
  }

private:
  result<void> open_groups() {
    const auto& catalog = source_.catalog;
    replay_bounds starts, ends(catalog.groups());
    if (query_.from)
      starts = TRY(bounds_until(catalog, *query_.from - 1));
    else if (!query_.after.empty())
      starts = TRY(bounds_through(catalog, query_.after));
    if (query_.until)
      ends = TRY(bounds_until(catalog, *query_.until));
    for (uint32_t group = 0; group < catalog.groups(); ++group) {
      auto store = TRY(
        source_.wiring.open_store(store_directory(source_.directory, group)));
      store->payload_key = query_.key;
      auto& replay = replays_.emplace_back(source_, group, *store, ends[group]);
      stores_.push_back(std::move(store));
      if (query_.from)
        start_at_base(group, *query_.from, starts[group]);
      TRY(replay.seek(starts.empty() ? std::nullopt
                                     : std::optional{starts[group]}));
      start_indexes_.push_back(replay.position().index);
    }
    // The end line would move a loader back, to lines that it already has.
    for (const auto& entry : query_.after)
      if (replays_[entry.group].position().index < entry.index)
        return error{errc::bad_request, "--until is before --after-entry"};
    return {};
  }

  /// A restorable range begins with the last entry of a base. The state before
  /// that entry is not archived, so the entry cannot be described.
  void start_at_base(uint32_t group, domain::time_us from,
                     replay_bound& start) const {
    const auto& catalog = source_.catalog;
    for (const auto& range : catalog.ranges(group))
      if (catalog.stamp_of(group, range.first) == from) {
        catalog.warn(fmt::format("the history starts after entry {}:{}, with "
                                 "which a restorable range begins",
                                 group, range.first));
        start = {range.first};
        return;
      }
  }

  result<std::optional<uint32_t>> next_group() {
    std::optional<uint32_t> earliest;
    domain::time_us stamp = 0;
    for (uint32_t group = 0; group < replays_.size(); ++group) {
      const auto* entry = TRY(replays_[group].peek());
      if (entry && (!earliest || entry->position.stamp < stamp)) {
        earliest = group;
        stamp = entry->position.stamp;
      }
    }
    return earliest;
  }

  result<void> export_entry(uint32_t group) {
    auto& replay = replays_[group];
    entry_describer describer{*stores_[group], replay.effects()};
    const auto applied = TRY(replay.apply());
    TRY(replay.commit());
    for (auto& line :
         describer.finish(applied, query_.tenant.value_or(domain::uuid{}))) {
      if ((query_.tenant && line.tenant != query_.tenant) ||
          (!query_.entity.empty() && !line.mentions(query_.entity)))
        continue;
      const auto text = TRY(format_line(std::move(line), group, applied.index,
                                        replay.effects(), format_));
      TRY(print_(text));
    }
    return {};
  }

  std::string end_line() const {
    json_writer out;
    out.begin_object().key("end").begin_array();
    for (size_t group = 0; group < replays_.size(); ++group)
      out.begin_object()
        .number("group", group)
        .number("entry", replays_[group].position().index)
        .number("after", start_indexes_[group])
        .end_object();
    return out.end_array().end_object().take() + "\n";
  }

  replay_source& source_;
  const history_query& query_;
  const history_sink& print_;
  const history_format format_;
  std::vector<std::unique_ptr<persistence::store>> stores_;
  std::deque<archive_replay> replays_;
  std::vector<uint64_t> start_indexes_; // the export follows these entries
};

} // namespace

result<void> export_history(replay_source source, const history_query& query,
                            const history_sink& print) {
  return persistence::catch_read_failure([&] {
    return history_exporter{source, query, print}.run();
  });
}

} // namespace queen::actors
