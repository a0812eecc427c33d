#include "persistence/backup/ownership.hpp"

#include <fmt/format.h>

#include <sstream>

namespace queen::persistence {

namespace {

constexpr std::string_view written_prefix = "wrote ", kept_prefix = "keep ";

} // namespace

result<backup_records> load_backup_records(disk& storage,
                                           const std::string& data_directory) {
  const auto text =
    TRY(read_file(storage, data_directory, backup_records::file_name));
  backup_records records;
  std::istringstream lines{text.value_or("")};
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(written_prefix))
      records.written.insert(line.substr(written_prefix.size()));
    else if (line.starts_with(kept_prefix))
      records.kept.insert(line.substr(kept_prefix.size()));
    else
      return error{errc::recovery_needed,
                   fmt::format("{}/{} has an invalid line. Rename the backups "
                               "that you want to keep, then remove this file",
                               data_directory, backup_records::file_name)};
  return records;
}

result<void> save_backup_records(disk& storage,
                                 const std::string& data_directory,
                                 const backup_records& records) {
  std::string text;
  for (const auto& name : records.written)
    text += fmt::format("{}{}\n", written_prefix, name);
  for (const auto& name : records.kept)
    text += fmt::format("{}{}\n", kept_prefix, name);
  return replace_file(storage, data_directory, backup_records::file_name, text);
}

bool is_foreign(const catalog_entry& backup, const std::string& cluster,
                const backup_records& records) {
  if (!backup.owner || records.kept.contains(backup.name))
    return true;
  if (backup.owner->cluster.empty())
    return !records.written.contains(backup.name);
  return backup.owner->cluster != cluster;
}

bool is_ahead(const backup_manifest& manifest,
              const std::vector<uint64_t>& applied) {
  for (size_t group = 0; group < manifest.groups.size(); ++group)
    if (group >= applied.size() ||
        manifest.groups[group].index > applied[group])
      return true;
  return false;
}

} // namespace queen::persistence
