#include "persistence/directory_format.hpp"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <charconv>

namespace queen::persistence {

namespace {

constexpr const char* file_name = "FORMAT";

/// Consumes `word` and the number that follows it.
bool take_number(std::string_view& rest, std::string_view word,
                 uint64_t& value) {
  if (!rest.starts_with(word))
    return false;
  rest.remove_prefix(word.size());
  auto [end, failure] =
    std::from_chars(rest.data(), rest.data() + rest.size(), value);
  rest.remove_prefix(static_cast<size_t>(end - rest.data()));
  return failure == std::errc{};
}

/// The rest of the line after `word`.
std::string text_after(std::string_view rest, std::string_view word) {
  auto position = rest.find(word);
  if (position == std::string_view::npos)
    return {};
  rest.remove_prefix(position + word.size());
  return std::string{rest.substr(0, rest.find('\n'))};
}

/// Appends a checksum, so that a corrupt id is not taken for another cluster's.
std::string with_checksum(const std::string& cluster) {
  return cluster.empty()
           ? ""
           : fmt::format("{} {:016x}", cluster,
                         XXH3_64bits(cluster.data(), cluster.size()));
}

std::string format_text(format_level level, uint32_t groups,
                        const std::string& cluster) {
  auto text = fmt::format("queen {}\ngroups {}\n", unsigned{level}, groups);
  if (level > first_level)
    text += fmt::format("reader {}\n", version_reading(level));
  if (!cluster.empty())
    text += fmt::format("cluster {}\n", with_checksum(cluster));
  return text;
}

std::string join_text(const pending_join& joining) {
  if (joining.groups.empty())
    return {};
  auto text = joining.former_cluster;
  for (const auto group : joining.groups)
    text += fmt::format(",{}", group);
  return with_checksum(text);
}

pending_join parse_join(std::string_view text) {
  pending_join out{std::string{text.substr(0, text.find(','))}};
  text.remove_prefix(out.former_cluster.size());
  for (uint64_t group = 0; take_number(text, ",", group);)
    out.groups.insert(static_cast<uint32_t>(group));
  return out;
}

/// Whether a level above ours is a corrupt digit. A later release names a
/// reader that we do not know, so the file is corrupt if it names one of ours,
/// or none as at level 1.
bool is_corrupt_level(uint64_t level, std::string_view reader) {
  static_assert(newest_level < 100, "a level is assumed to have two digits");
  bool known_reader = reader.empty() && level < 10;
  for (auto known = first_level; known <= newest_level; ++known)
    known_reader = known_reader || reader == version_reading(known);
  return level < 100 && known_reader;
}

} // namespace

result<bool> directory_format::load() {
  const auto text = TRY(read_file(disk_, directory_, file_name));
  if (!text)
    return false;
  std::string_view rest{*text};
  uint64_t level = 0, groups = 0;
  if (!take_number(rest, "queen ", level))
    return corrupt("not a FORMAT file");
  const auto reader = text_after(rest, "\nreader ");
  if (level > newest_level && !is_corrupt_level(level, reader))
    return error{
      errc::format_newer,
      fmt::format("{}/{}: the directory has format level {}, and this version "
                  "reads up to {}. Start queend {}; nothing was changed",
                  directory_, file_name, level, unsigned{newest_level},
                  reader.empty() ? "in the version that wrote it"
                                 : reader + " or a later version")};
  if (level < first_level || level > newest_level)
    return corrupt("the format level is corrupt");
  if (!take_number(rest, "\ngroups ", groups) || groups > UINT32_MAX)
    return corrupt("the number of groups is missing");
  level_ = static_cast<format_level>(level);
  groups_ = static_cast<uint32_t>(groups);
  if (!text->starts_with(format_text(level_, groups_, "")) ||
      reader.empty() != (level_ == first_level))
    return corrupt("the format level does not match its reader version");
  auto named = text_after(rest, "\ncluster ");
  cluster_ = named.substr(0, named.find(' '));
  if (named != with_checksum(cluster_))
    return corrupt("the cluster id is corrupt");
  named_ = !cluster_.empty();
  recovery_mark_ = text_after(rest, "\nrecovered ");
  const auto recovery = text_after(rest, "\nrecovery ");
  recovery_id_ = recovery.substr(0, recovery.find(' '));
  if (recovery != with_checksum(recovery_id_))
    return corrupt("the recovery id is corrupt");
  has_recovery_id_ = !recovery_id_.empty();
  const auto joining = text_after(rest, "\njoining ");
  joining_ = parse_join(joining);
  if (joining != join_text(joining_))
    return corrupt("the state of the forced recovery is corrupt");
  return true;
}

result<void> directory_format::check_groups(uint32_t configured) const {
  if (groups_ == configured)
    return {};
  // A boot creates every store before it creates this file.
  uint64_t stores = 0;
  const auto names = TRY(disk_.list(directory_));
  for (std::string_view name : names)
    if (uint64_t group = 0; take_number(name, "group-", group))
      stores = std::max(stores, group + 1);
  if (stores == configured)
    return corrupt(fmt::format("it lists {} Raft groups, but the directory has "
                               "the stores of {}",
                               groups_, stores));
  return error{errc::bad_setting,
               fmt::format("QUEEN_RAFT_GROUPS is {}, but the data directory {} "
                           "was created with {}; the number is fixed when a "
                           "directory is created",
                           configured, directory_, groups_)};
}

error directory_format::corrupt(std::string_view reason) const {
  return {errc::damaged,
          fmt::format("{}/{}: {}", directory_, file_name, reason)};
}

result<void> directory_format::write(format_level level) {
  auto text = format_text(level, groups_, cluster_);
  if (!recovery_mark_.empty())
    text += fmt::format("recovered {}\n", recovery_mark_);
  if (!recovery_id_.empty())
    text += fmt::format("recovery {}\n", with_checksum(recovery_id_));
  if (!joining_.groups.empty())
    text += fmt::format("joining {}\n", join_text(joining_));
  return replace_file(disk_, directory_, file_name, text);
}

result<void> directory_format::record_recovery(const std::string& id,
                                               const std::string& mark,
                                               pending_join joining) {
  const std::lock_guard lock{mutex_};
  if (cluster_ != id) {
    recovery_id_.clear();
    has_recovery_id_ = false;
  }
  cluster_ = id;
  recovery_mark_ = mark;
  joining_ = std::move(joining);
  named_ = !cluster_.empty();
  return write(level());
}

result<void> directory_format::name_recovery(const std::string& cluster,
                                             const std::string& id) {
  const std::lock_guard lock{mutex_};
  if (cluster_ != cluster)
    return {};
  recovery_id_ = id;
  TRY(write(level()));
  has_recovery_id_ = true;
  return {};
}

result<void> directory_format::record_joined(uint32_t group) {
  const std::lock_guard lock{mutex_};
  joining_.groups.erase(group);
  return write(level());
}

result<void> directory_format::name_cluster(const std::string& id) {
  std::lock_guard lock{mutex_};
  if (named())
    return {};
  cluster_ = id;
  auto written = write(level());
  if (written)
    named_.store(true, std::memory_order_release);
  else
    cluster_.clear();
  return written;
}

result<void> directory_format::create(uint32_t groups) {
  std::lock_guard lock{mutex_};
  groups_ = groups;
  return write(level());
}

result<void> directory_format::allow(format_level level) {
  if (level <= this->level())
    return {};
  std::lock_guard lock{mutex_};
  if (level <= this->level())
    return {};
  TRY(write(level));
  level_.store(level, std::memory_order_release);
  return {};
}

} // namespace queen::persistence
