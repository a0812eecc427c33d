#include "persistence/repair.hpp"

#include "config/ensure.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <sstream>

#include <fmt/format.h>
#include <xxhash.h>

namespace queen::persistence {

namespace {

constexpr const char* repair_file = "REPAIR";
constexpr std::array<std::string_view, 3> stage_names{"requested", "moving",
                                                      "rejoining"};
constexpr std::string_view quarantine_prefix = "corrupt-";

std::string checksum_line(std::string_view text) {
  return fmt::format("checksum {:016x}\n",
                     XXH3_64bits(text.data(), text.size()));
}

std::string text_of(const repair_record& record) {
  auto cause = record.cause;
  std::replace(cause.begin(), cause.end(), '\n', ' ');
  auto text = fmt::format("{} {}\n{}\n",
                          stage_names.at(static_cast<size_t>(record.stage)),
                          record.folder, cause);
  for (const auto store : record.stores)
    text += fmt::format("store {}\n", store);
  if (!record.cluster.empty())
    text += fmt::format("cluster {}\n", record.cluster);
  for (const auto& group : record.groups) {
    text += fmt::format("group {} {} ", group.term, group.index);
    for (const auto byte : group.members)
      text += fmt::format("{:02x}", static_cast<uint8_t>(byte));
    text += '\n';
  }
  return text + checksum_line(text);
}

void parse_detail(const std::string& line, repair_record& record) {
  std::istringstream words{line};
  std::string kind, digits;
  words >> kind;
  if (kind == "store")
    words >> record.stores.emplace_back();
  if (kind == "cluster")
    words >> record.cluster;
  if (kind != "group")
    return;
  auto& group = record.groups.emplace_back();
  words >> group.term >> group.index >> digits;
  for (size_t i = 0; i + 1 < digits.size(); i += 2) {
    uint8_t byte = 0;
    std::from_chars(digits.data() + i, digits.data() + i + 2, byte, 16);
    group.members.push_back(static_cast<char>(byte));
  }
}

bool is_quarantine(std::string_view name) {
  return name.starts_with(quarantine_prefix) &&
         name.find_first_not_of("0123456789", quarantine_prefix.size()) ==
           std::string_view::npos;
}

/// The folder is empty if the file does not say reliably where data may go.
repair_record parse_repair(const std::string& text) {
  using step = repair_record::step;
  repair_record record;
  std::istringstream lines{text};
  std::string stage;
  std::getline(lines, stage, ' ');
  std::getline(lines, record.folder);
  std::getline(lines, record.cause);
  const auto named = std::find(stage_names.begin(), stage_names.end(), stage);
  if (named == stage_names.end() || !is_quarantine(record.folder))
    return {step::requested, {}, "the REPAIR file is corrupt", {}, {}, {{}}};
  record.stage = static_cast<step>(named - stage_names.begin());
  const auto checksum = text.rfind("checksum ");
  if (checksum != std::string::npos &&
      text.substr(checksum) == checksum_line(text.substr(0, checksum))) {
    for (std::string line; std::getline(lines, line);)
      parse_detail(line, record);
    return record;
  }
  // Data may have been moved, and nothing says what it was.
  if (record.stage != step::requested)
    record.groups.emplace_back();
  if (record.stage == step::moving)
    record.stage = step::requested;
  return record;
}

/// `group-<n>`, with an optional generation and `.trial`.
bool is_store_name(std::string_view name) {
  constexpr std::string_view prefix = "group-", trial = ".trial";
  if (name.ends_with(trial))
    name.remove_suffix(trial.size());
  return name.starts_with(prefix) &&
         name.find_first_not_of("0123456789.", prefix.size()) ==
           std::string_view::npos;
}

bool is_moved(const std::string& name, const repair_record& record) {
  if (record.stores.empty())
    return name == "FORMAT" || name == "log" || is_store_name(name);
  return std::any_of(record.stores.begin(), record.stores.end(), [&](auto g) {
    const auto store = fmt::format("group-{}", g);
    return name == store ||
           (name.starts_with(store + ".") && is_store_name(name));
  });
}

/// A power loss between the syncs of two directories can leave a moved name in
/// both. A rename onto it would fail, or do nothing if both link to one file.
std::string unused_name(std::string name,
                        const std::vector<std::string>& taken) {
  while (std::ranges::contains(taken, name))
    name += "-copy";
  return name;
}

} // namespace

result<size_t> repair::quarantines() const {
  auto names = TRY(disk_.list(directory_));
  return static_cast<size_t>(
    std::count_if(names.begin(), names.end(), [](auto& name) {
      return name.starts_with(quarantine_prefix);
    }));
}

result<std::string> repair::unused_folder() const {
  const auto names = TRY(disk_.list(directory_));
  for (size_t number = 1;; ++number)
    if (auto folder = fmt::format("{}{}", quarantine_prefix, number);
        !std::ranges::contains(names, folder))
      return folder;
}

result<void> repair::save(const repair_record& record) {
  return replace_file(disk_, directory_, repair_file, text_of(record));
}

result<std::optional<repair_record>> repair::load() const {
  const auto text = TRY(read_file(disk_, directory_, repair_file));
  if (!text)
    return std::optional<repair_record>{};
  auto record = parse_repair(*text);
  if (record.folder.empty())
    record.folder = TRY(unused_folder());
  return std::optional{std::move(record)};
}

result<void> repair::request(const error& cause) {
  const auto count = TRY(quarantines());
  if (count >= quarantines_max)
    return error{errc::recovery_needed,
                 directory_ + " already holds " + std::to_string(count) +
                   " folders of corrupt data. Check the disk. If the cluster "
                   "serves all its data, remove the corrupt-* folders to allow "
                   "another repair"};
  auto record = TRY(load()).value_or(repair_record{});
  record.stage = repair_record::step::requested;
  record.folder = TRY(unused_folder());
  record.cause = cause.detail;
  record.stores.clear();
  return save(record);
}

result<void> repair::withdraw(repair_record record) {
  ENSURE(record.stage == repair_record::step::requested);
  if (record.groups.empty())
    return finish();
  record.stage = repair_record::step::rejoining;
  return save(record);
}

result<bool> repair::has_begun(const repair_record& record) const {
  const auto names = TRY(disk_.list(directory_));
  return std::ranges::contains(names, record.folder);
}

result<void> repair::set_aside(repair_record record) {
  ENSURE(record.stage != repair_record::step::rejoining);
  // A node that moves its log must remember that it had one.
  ENSURE(!record.stores.empty() || !record.groups.empty());
  record.stage = repair_record::step::moving;
  TRY(save(record));
  const auto folder = directory_ + "/" + record.folder;
  TRY(disk_.make_directory(folder));
  const auto names = TRY(disk_.list(directory_));
  const auto moved = TRY(disk_.list(folder));
  const auto from = directory_ + "/", to = folder + "/";
  for (const auto& name : names)
    if (is_moved(name, record))
      TRY(disk_.rename(from + name, to + unused_name(name, moved)));
  TRY(disk_.sync_directory(folder));
  TRY(disk_.sync_directory(directory_));
  record.stage = repair_record::step::rejoining;
  return save(record);
}

result<void> repair::finish() {
  TRY(disk_.remove(directory_ + "/" + repair_file));
  return disk_.sync_directory(directory_);
}

} // namespace queen::persistence
