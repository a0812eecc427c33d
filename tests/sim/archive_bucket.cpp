#include "tests/sim/archive_bucket.hpp"

#include "config/ensure.hpp"
#include "persistence/archive/archive_catalog.hpp"
#include "persistence/archive/spool_marker.hpp"
#include "persistence/backup/manifest.hpp"

#include <fmt/format.h>

#include <tuple>

namespace queen::sim {

static void list_finished_files(persistence::simulated_disk& disk,
                                const std::string& directory,
                                std::set<std::string>& out) {
  const auto names = *disk.list(directory);
  const auto prefix = directory + "/";
  if (disk.bytes(prefix + persistence::backup_manifest::incomplete_name))
    return;
  for (const auto& name : names)
    if (name.ends_with(".qlog") || name.ends_with(".json") || name == "rows")
      out.insert(prefix + name);
    else if (!name.ends_with(".tmp"))
      list_finished_files(disk, prefix + name, out);
}

complaints archive_bucket::ship(machine& source,
                                const std::function<bool()>& moves) {
  complaints out;
  std::set<std::string> finished;
  list_finished_files(source.disk(), machine::archive_directory, finished);
  auto& waiting = waiting_[{source.id(), source.life()}];
  for (const auto& path : std::exchange(waiting, {}))
    if (!finished.contains(path))
      out.push_back(path + " was deleted before it was shipped");
  for (const auto& path : finished) {
    const auto& bytes = *source.disk().bytes(path);
    if (const auto* shipped = disk.bytes(path)) {
      if (*shipped != bytes)
        out.push_back(path + " has changed");
    } else {
      ENSURE(disk.make_directory(persistence::parent_of(path)));
      const auto copy = disk.create(path, persistence::buffering::system);
      ENSURE(copy && (*copy)->write_at(0, bytes));
    }
    if (!moves() || !source.disk().remove(path))
      waiting.insert(path);
  }
  return out;
}

void archive_bucket::move_some(machine& source, int64_t now_us,
                               const std::function<bool()>& moves) {
  std::set<std::string> finished;
  list_finished_files(source.disk(), machine::archive_directory, finished);
  for (const auto& path : finished) {
    if (!moves() || (!moves_bases && path.find("/base/") != std::string::npos))
      continue;
    const auto& bytes = *source.disk().bytes(path);
    if (shipped_at_.emplace(path, now_us).second) {
      ENSURE(disk.make_directory(persistence::parent_of(path)));
      const auto copy = disk.create(path, persistence::buffering::system);
      ENSURE(copy && (*copy)->write_at(0, bytes));
    }
    if (*disk.bytes(path) == bytes && source.disk().remove(path))
      std::ignore = source.disk().sync_directory(persistence::parent_of(path));
  }
}

void archive_bucket::expire_before(int64_t time_us) {
  std::erase_if(shipped_at_, [&](const auto& object) {
    return object.second < time_us && disk.remove(object.first);
  });
}

void archive_bucket::check_base(machine& source) {
  using persistence::spool_marker;
  const std::string root = machine::archive_directory;
  const auto clusters = *source.disk().list(root);
  for (const auto& cluster : clusters) {
    const auto directory = fmt::format("{}/{}", root, cluster);
    const auto* text = source.disk().bytes(
      fmt::format("{}/{}", directory, spool_marker::file_name(source.id())));
    if (!text)
      continue;
    const auto base = persistence::decode_spool_marker(*text)->shipped_base;
    if (!base.empty() &&
        !disk.bytes(fmt::format(
          "{}/{}/{}", persistence::archive_base_directory(root, cluster), base,
          persistence::backup_manifest::file_name)))
      ENSURE(persistence::replace_file(
        source.disk(), directory, spool_marker::report_name(source.id(), base),
        ""));
  }
}

} // namespace queen::sim
