#include "persistence/archive/archive_reader.hpp"

#include "persistence/archive/missing_tail.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::persistence {

void archive_reader::continue_after(const archive_position& position,
                                    std::string source) {
  previous_ = position;
  previous_source_ = std::move(source);
}

std::optional<uint64_t> archive_reader::next_file_index() const {
  const auto& names = catalog_.files[group_];
  if (next_file_ == names.size())
    return std::nullopt;
  return names[next_file_].first;
}

result<void> archive_reader::load_files(uint64_t index) {
  std::erase_if(loaded_, [index](const auto& loaded) {
    return loaded.contents.last().index < index;
  });
  while (next_file_index().value_or(UINT64_MAX) <= index) {
    const auto& name = catalog_.files[group_][next_file_++];
    if (name.last < index)
      continue;
    auto contents = catalog_.read(group_, name);
    if (contents) {
      loaded_.push_back({catalog_.path_of(group_, name), std::move(*contents)});
    } else if (contents.reason().code == errc::format_newer) {
      return contents.reason();
    } else {
      ++corrupt_files_;
      catalog_.warn("skipping a file: " + contents.reason().detail);
    }
  }
  return {};
}

result<std::optional<archived_entry>> archive_reader::read(uint64_t index) {
  TRY(load_files(index));
  std::optional<archived_entry> found;
  for (const auto& loaded : loaded_) {
    const auto conflict = [&](const std::string& other, uint64_t at) {
      return error{errc::recovery_needed,
                   fmt::format("{} and {} differ at entry {}:{}", other,
                               loaded.path, group_, at)};
    };
    const auto& contents = loaded.contents;
    const auto offset = index - contents.previous.index - 1;
    const auto& before =
      offset == 0 ? contents.previous : contents.entries[offset - 1].position;
    if (previous_ && previous_->index == before.index && *previous_ != before)
      return conflict(previous_source_, before.index);
    if (found && *found != contents.entries[offset])
      return conflict(loaded_.front().path, index);
    found = contents.entries[offset];
  }
  if (found) {
    previous_ = found->position;
    previous_source_ = loaded_.front().path;
  }
  return found;
}

/// Entries before the oldest base may have expired, so they leave no gap.
static result<size_t> verify_archived_group(const archive_catalog& catalog,
                                            uint32_t group) {
  const auto needed_from = catalog.ranges(group).front().first + 1;
  const auto last = catalog.last_index(group);
  archive_reader reader{catalog, group};
  size_t problems = 0;
  for (uint64_t index = 1; index <= last;) {
    const auto entry = reader.read(index);
    if (entry && *entry) {
      ++index;
      continue;
    }
    const auto next = reader.next_file_index().value_or(last + 1);
    if (!entry && entry.reason().code == errc::format_newer)
      return entry.reason();
    if (!entry || next > needed_from) {
      ++problems;
      catalog.warn(
        entry ? fmt::format("gap: entries {} to {} of group {} are missing",
                            std::max(index, needed_from), next - 1, group)
              : entry.reason().detail);
    }
    index = next;
  }
  return problems + reader.corrupt_files();
}

/// Leaves out the bases that are about to expire, and may lack files already.
/// Returns how many of them have a corrupt file.
static size_t drop_expiring_bases(archive_catalog& catalog) {
  size_t problems = 0;
  std::vector<archive_base> current;
  for (const auto& base : catalog.bases) {
    if (!catalog.has_outlived_log(base)) {
      current.push_back(base);
      continue;
    }
    catalog.warn(
      "the log files that follow " + base.path +
      " have expired or are missing, so the archive begins at a later base");
    if (!base.has_all_files)
      continue;
    if (const auto intact = verify_listed_files(
          *catalog.storage, base.path, base.manifest, verification::checksums);
        !intact) {
      catalog.warn(intact.reason().detail);
      ++problems;
    }
  }
  catalog.bases = std::move(current);
  return problems;
}

result<size_t> verify_archive(archive_catalog catalog) {
  auto problems = catalog.corrupt_manifests + drop_expiring_bases(catalog);
  problems += std::erase_if(catalog.bases, [&](const archive_base& base) {
    const auto intact = verify_listed_files(
      *catalog.storage, base.path, base.manifest, verification::checksums);
    if (!intact)
      catalog.warn(intact.reason().detail);
    return !intact || !base.has_all_files;
  });
  if (catalog.bases.empty()) {
    catalog.warn("cluster " + catalog.name() + " has no intact base");
    return problems + 1;
  }
  for (uint32_t group = 0; group < catalog.groups(); ++group)
    problems += TRY(verify_archived_group(catalog, group));
  if (const auto tails = check_group_tails(catalog); !tails) {
    catalog.warn(tails.reason().detail);
    ++problems;
  }
  return problems;
}

} // namespace queen::persistence
