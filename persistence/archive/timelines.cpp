#include "persistence/archive/timelines.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace queen::persistence {

namespace {

/// Consecutive files of one writer and group, or a position without files.
class entry_run {
public:
  entry_run(uint32_t number, const archive_position& position)
    : group(number), begin(position), end(position) {}

  /// Empty if it is outside the run, or in a corrupt file.
  std::optional<archive_position> at(uint64_t index) const {
    if (index == begin.index || index == end.index)
      return index == end.index ? end : begin;
    if (index < begin.index || index > end.index)
      return std::nullopt;
    const auto [known, is_new] = positions_.try_emplace(index);
    if (is_new) {
      const auto name = std::partition_point(
        files.begin(), files.end(),
        [index](const auto& each) { return each.last < index; });
      if (const auto contents = catalog->read(group, *name))
        known->second = contents->entries[index - name->first].position;
    }
    return known->second;
  }
  bool has(uint32_t number, const archive_position& position) const {
    return number == group && at(position.index) == position;
  }

  uint32_t group;
  archive_position begin, end;
  const archive_catalog* catalog = nullptr;
  std::vector<archive_file_name> files;

private:
  mutable std::map<uint64_t, std::optional<archive_position>> positions_;
};

/// A base or a writer.
struct history_source {
  std::string id;
  std::vector<entry_run> runs;

  std::pair<int64_t, uint64_t> recency() const {
    std::pair<int64_t, uint64_t> out;
    for (const auto& run : runs)
      out = std::max(out, {run.end.stamp, run.end.index});
    return out;
  }
  bool continues(const history_source& earlier) const {
    for (const auto& run : runs)
      for (const auto& other : earlier.runs)
        if (other.has(run.group, run.begin))
          return true;
    return false;
  }
};

std::string source_id(const archive_file_name& name) {
  return fmt::format("{}.{:016x}", name.node, name.writer);
}

std::string source_id(const archive_base& base) {
  return base.path.substr(base.path.rfind('/') + 1);
}

bool records_positions(const archive_base& base) {
  return base.manifest.groups.front().term != 0;
}

/// Corrupt files at either end prove nothing; see check_hidden_timelines.
void add_entry_run(const archive_catalog& catalog, uint32_t group,
                   std::vector<archive_file_name> files, history_source& out) {
  const auto first_intact = [&](auto name,
                                auto end) -> std::optional<archive_file> {
    for (; name != end; ++name)
      if (auto contents = catalog.read(group, *name))
        return std::move(*contents);
    return std::nullopt;
  };
  const auto first = first_intact(files.begin(), files.end());
  const auto last = first_intact(files.rbegin(), files.rend());
  if (!first || !last)
    return catalog.warn(fmt::format(
      "the timeline of {} is unknown, because the file cannot be read. If a "
      "volume was rolled back, it may hold the newer history; copy it again",
      catalog.path_of(group, files.front())));
  auto& run = out.runs.emplace_back(group, first->previous);
  run.end = last->last();
  run.catalog = &catalog;
  run.files = std::move(files);
  for (const auto& context : {first->context, last->context})
    for (uint32_t other = 0; context && other < catalog.groups(); ++other)
      if (const auto position = context->archived[other]; std::none_of(
            out.runs.begin(), out.runs.end(), [&](const auto& known) {
              return known.group == other &&
                     (known.begin == position || known.end == position);
            }))
        out.runs.emplace_back(other, position);
}

/// By descending last stamp.
std::vector<history_source> history_sources(const archive_catalog& catalog) {
  std::map<std::string, history_source> by_id;
  for (uint32_t group = 0; group < catalog.groups(); ++group) {
    std::map<std::string, std::vector<archive_file_name>> consecutive;
    for (const auto& name : catalog.files[group]) {
      const auto id = source_id(name);
      auto& files = consecutive[id];
      if (!files.empty() && files.back().last + 1 != name.first)
        add_entry_run(catalog, group, std::exchange(files, {}), by_id[id]);
      files.push_back(name);
    }
    for (auto& [id, files] : consecutive)
      add_entry_run(catalog, group, std::move(files), by_id[id]);
    for (const auto& base : catalog.bases)
      if (const auto& last = base.manifest.groups[group];
          records_positions(base))
        by_id[source_id(base)].runs.emplace_back(
          group, archive_position{last.index, last.term, last.stamp});
  }
  std::vector<history_source> out;
  out.reserve(by_id.size());
  for (auto& [id, source] : by_id)
    out.push_back({id, std::move(source.runs)});
  std::stable_sort(out.begin(), out.end(), [](const auto& a, const auto& b) {
    return a.recency() > b.recency();
  });
  return out;
}

/// Collects all that lies on one history with the first source that is added.
class timeline_builder {
public:
  explicit timeline_builder(uint32_t groups) : own_(groups), foreign_(groups) {}

  void add(const history_source& source) {
    bool diverges = false;
    for (const auto& run : source.runs)
      if (const auto index = divergence_of(run)) {
        foreign_[run.group].push_back({&run, *index});
        diverges = true;
      }
    if (diverges) {
      diverged_.push_back(&source);
      add_shared_part(source);
      return;
    }
    whole_.insert(source.id);
    for (const auto& run : source.runs)
      own_[run.group].push_back({&run, run.end});
  }

  const std::set<std::string>& whole_sources() const { return whole_; }

  archive_catalog select_from(archive_catalog catalog) {
    for (const auto* source : diverged_)
      add_shared_part(*source);
    std::vector<uint64_t> ends(catalog.groups());
    for (uint32_t group = 0; group < catalog.groups(); ++group) {
      std::erase_if(catalog.files[group], [&](const auto& name) {
        const auto id = source_id(name);
        return !whole_.contains(id) && name.last > shared_[{id, group}];
      });
      for (const auto& name : catalog.files[group])
        ends[group] = std::max(ends[group], name.last);
    }
    std::erase_if(catalog.bases, [&](const archive_base& base) {
      if (records_positions(base))
        return !whole_.contains(source_id(base));
      // The replay compares its stores with the log files, if those reach it.
      for (size_t group = 0; group < ends.size(); ++group)
        if (base.manifest.groups[group].index > ends[group])
          return true;
      return false;
    });
    return catalog;
  }

private:
  struct own_part {
    const entry_run* run;
    archive_position end;
  };
  struct foreign_part {
    const entry_run* run;
    uint64_t from_index;
  };

  /// An index from which the run provably belongs to another history.
  std::optional<uint64_t> divergence_of(const entry_run& run) const {
    uint64_t lowest = UINT64_MAX;
    for (const auto& own : own_[run.group]) {
      const auto index = std::min(run.end.index, own.end.index);
      if (contradicts(run.at(index).value_or(run.begin),
                      own.run->at(index).value_or(own.run->begin)) ||
          contradicts(run.end, own.end))
        lowest = std::min(lowest, index);
    }
    for (const auto& foreign : foreign_[run.group]) {
      const auto index = std::min(run.end.index, foreign.run->end.index);
      if (index >= foreign.from_index && run.at(index) &&
          run.at(index) == foreign.run->at(index))
        lowest = std::min(lowest, index);
    }
    return lowest == UINT64_MAX ? std::nullopt : std::optional{lowest};
  }

  /// Of a source that diverges in any group, only the entries up to a position
  /// of this history are part of it.
  void add_shared_part(const history_source& source) {
    for (const auto& run : source.runs) {
      auto& shared = shared_[{source.id, run.group}];
      std::optional<archive_position> proven;
      for (const auto& own : own_[run.group])
        for (const auto& position : {own.run->begin, own.end})
          if (position.index > shared && run.has(run.group, position)) {
            shared = position.index;
            proven = position;
          }
      if (proven)
        own_[run.group].push_back({&run, *proven});
    }
  }

  std::vector<std::vector<own_part>> own_;         // by group
  std::vector<std::vector<foreign_part>> foreign_; // by group
  std::set<std::string> whole_;
  std::vector<const history_source*> diverged_;
  /// By diverged source and group, the last index that this history shares.
  std::map<std::pair<std::string, uint32_t>, uint64_t> shared_;
};

/// Sources that continue each other are added first, so that a proven relation
/// wins over the mere absence of a contradiction.
timeline_builder timeline_through(const history_source& first,
                                  const std::vector<history_source>& sources,
                                  uint32_t groups) {
  std::vector<const history_source*> order{&first};
  for (const auto& source : sources)
    if (&source != &first)
      order.push_back(&source);
  timeline_builder out{groups};
  auto unrelated = order.begin();
  for (auto next = order.begin(); next != order.end(); ++next) {
    const auto& source = **next;
    out.add(source);
    unrelated = std::stable_partition(
      std::max(unrelated, next + 1), order.end(), [&](const auto* other) {
        return source.continues(*other) || other->continues(source);
      });
  }
  return out;
}

} // namespace

bool contradicts(const archive_position& a, const archive_position& b) {
  if (a.index == b.index)
    return a != b;
  const auto& earlier = a.index < b.index ? a : b;
  const auto& later = a.index < b.index ? b : a;
  return later.term < earlier.term || later.stamp < earlier.stamp;
}

// A writer's intact file vouches for its earlier ones. Its last files may have
// diverged if nothing ties it to this history, or if its node has archived the
// same indexes twice. Otherwise they are only bad copies.
result<void> check_hidden_timelines(const archive_catalog& catalog,
                                    uint32_t group, uint64_t last_index) {
  const auto& names = catalog.files[group];
  std::set<uint64_t> intact; // writers
  std::vector<std::pair<archive_file_name, error>> unreadable;
  for (auto name = names.rbegin(); name != names.rend(); ++name) {
    if (intact.contains(name->writer))
      continue;
    if (const auto contents = catalog.read(group, *name))
      intact.insert(name->writer);
    else if (name->first <= last_index)
      unreadable.emplace_back(*name, contents.reason());
  }
  const auto is_rewritten = [&](const archive_file_name& name) {
    return std::any_of(names.begin(), names.end(), [&](const auto& other) {
      return other.node == name.node && other.writer != name.writer &&
             other.first <= name.last && name.first <= other.last;
    });
  };
  for (const auto& [name, cause] : unreadable)
    if (!intact.contains(name.writer) || is_rewritten(name))
      return error{
        cause.code == errc::format_newer ? cause.code : errc::recovery_needed,
        fmt::format("{} may hold a newer timeline, but cannot be read ({}). "
                    "Copy it again. To restore without it, remove it from this "
                    "copy of the archive",
                    catalog.path_of(group, name), cause.detail)};
  return {};
}

std::vector<archive_catalog> split_timelines(const archive_catalog& whole) {
  const auto sources = history_sources(whole);
  std::vector<archive_catalog> out;
  std::set<std::string> covered;
  for (const auto& source : sources) {
    if (covered.contains(source.id))
      continue;
    auto timeline = timeline_through(source, sources, whole.groups());
    covered.insert(timeline.whole_sources().begin(),
                   timeline.whole_sources().end());
    out.push_back(timeline.select_from(whole));
    out.back().timeline = source.id;
  }
  if (out.size() < 2)
    return {whole};
  return out;
}

} // namespace queen::persistence
