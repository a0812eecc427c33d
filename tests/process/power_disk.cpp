#include "tests/process/power_disk.hpp"

#include "tests/process/power/journal.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include <sys/stat.h>

namespace queen::test {

namespace {

namespace fs = std::filesystem;

constexpr uint64_t sector_bytes = 512;

uint64_t inode_of(const std::string& path) {
  struct stat file {};
  REQUIRE(::lstat(path.c_str(), &file) == 0);
  return file.st_ino;
}

/// Writes each sector of `bytes` for which `chosen` returns true.
template <class Choice>
void write_sectors(std::fstream& file, uint64_t position,
                   std::string_view bytes, Choice chosen) {
  while (!bytes.empty()) {
    const auto sector = bytes.substr(0, sector_bytes - position % sector_bytes);
    if (chosen())
      file.seekp(static_cast<std::streamoff>(position))
        .write(sector.data(), static_cast<std::streamsize>(sector.size()));
    position += sector.size();
    bytes.remove_prefix(sector.size());
  }
}

} // namespace

power_disk::power_disk(broker& node)
  : data_(fs::canonical(node.directory()) / "data"),
    state_(node.directory() + "/power") {
  fs::create_directory(data_);
  fs::create_directory(state_);
  control_ = power_control::map(state_);
  REQUIRE(control_ != nullptr);
  auto settings = node.settings();
  settings["LD_PRELOAD"] = POWER_RECORDER_LIBRARY;
  settings["POWER_DATA"] = data_;
  settings["POWER_STATE"] = state_;
  node.change(std::move(settings));
  start_journal();
}

void power_disk::lose_power_at(const std::string& pattern, int64_t nth) {
  set_pattern(pattern);
  control_->syncs_left = nth;
}

void power_disk::fail_sync(const std::string& pattern) {
  control_->fails_with_eio = true;
  lose_power_at(pattern, 1);
}

bool power_disk::fault_occurred() const {
  return control_->fault_occurred;
}

void power_disk::ignore_syncs(const std::string& pattern) {
  set_pattern(pattern);
  control_->ignores_syncs = true;
}

void power_disk::set_pattern(const std::string& pattern) {
  REQUIRE(pattern.size() < sizeof control_->pattern);
  control_->pattern[pattern.copy(control_->pattern, pattern.size())] = '\0';
}

void power_disk::cut_power(loss kind, std::mt19937_64& random) {
  replay_journal();
  if (kind != loss::everything && random() % 2 == 0)
    adopt_names(data_);
  std::set<uint64_t> files;
  for (const auto& [inode, listing] : durable_.directories)
    for (const auto& [name, child] : listing)
      if (!child.is_directory && !fs::is_symlink(link_of(child.inode)))
        files.insert(child.inode);
  for (const auto inode : files)
    damage_file(inode, kind, random);
  const auto root = inode_of(data_);
  fs::remove_all(data_);
  rebuild(root, data_);
  start_journal();
}

void power_disk::start_journal() {
  control_->syncs_left = 0;
  control_->fails_with_eio = false;
  control_->fault_occurred = false;
  control_->ignores_syncs = false;
  for (const auto& file : fs::directory_iterator{state_})
    if (file.path().filename() != "control")
      fs::remove(file.path());
  REQUIRE(std::ofstream{state_ + "/journal"}.good());
  durable_ = {};
  adopt_names(data_);
  for (const auto& file : fs::recursive_directory_iterator{data_})
    if (!file.is_symlink() && file.is_regular_file())
      durable_.lengths[inode_of(file.path())] = file.file_size();
}

void power_disk::replay_journal() {
  std::ifstream journal{state_ + "/journal", std::ios::binary};
  journal_record record;
  while (journal.read(reinterpret_cast<char*>(&record), sizeof record)) {
    std::string bytes(record.bytes, '\0');
    if (!journal.read(bytes.data(), static_cast<std::streamsize>(bytes.size())))
      break; // the process was killed before the call took effect
    if (record.type == journal_record::kind::overwritten) {
      durable_.replaced[record.inode].emplace_back(record.position,
                                                   std::move(bytes));
    } else if (record.type == journal_record::kind::file_synced) {
      durable_.lengths[record.inode] = record.position;
      durable_.replaced.erase(record.inode);
    } else {
      auto& listing = durable_.directories[record.inode];
      listing.clear();
      std::istringstream lines{bytes};
      entry child;
      for (std::string name;
           lines >> child.inode >> child.is_directory >> name;)
        listing[name] = child;
    }
  }
}

/// Makes the current names in and below `directory` the durable ones.
void power_disk::adopt_names(const std::string& directory) {
  directory_listing listing;
  for (const auto& file : fs::directory_iterator{directory}) {
    const entry child{inode_of(file.path()),
                      !file.is_symlink() && file.is_directory()};
    listing[file.path().filename()] = child;
    if (child.is_directory)
      adopt_names(file.path());
    else if (!fs::exists(fs::symlink_status(link_of(child.inode))))
      fs::create_hard_link(file.path(), link_of(child.inode));
  }
  durable_.directories[inode_of(directory)] = std::move(listing);
}

void power_disk::damage_file(uint64_t inode, loss kind,
                             std::mt19937_64& random) {
  const auto path = link_of(inode);
  const uint64_t length = fs::file_size(path);
  const auto synced = std::min(durable_.lengths[inode], length);
  const auto is_lost = [&] {
    return kind == loss::everything || random() % 2 == 0;
  };
  {
    std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
    const auto& writes = durable_.replaced[inode];
    for (auto write = writes.rbegin(); write != writes.rend(); ++write)
      write_sectors(file, write->first, write->second, is_lost);
    // Holes in the first sectors are enough, also for a large file.
    if (kind == loss::holes)
      write_sectors(
        file, synced,
        std::string(std::min(length - synced, 128 * sector_bytes), '\0'),
        is_lost);
    REQUIRE(file.flush().good());
  }
  if (kind == loss::everything)
    fs::resize_file(path, synced);
  else if (kind == loss::torn)
    fs::resize_file(path, synced + random() % (length - synced + 1));
}

void power_disk::rebuild(uint64_t inode, const std::string& directory) {
  fs::create_directory(directory);
  for (const auto& [name, child] : durable_.directories[inode]) {
    const auto path = fs::path{directory} / name;
    if (child.is_directory)
      rebuild(child.inode, path);
    else
      fs::create_hard_link(link_of(child.inode), path);
  }
}

std::string power_disk::link_of(uint64_t inode) const {
  return state_ + "/" + std::to_string(inode);
}

} // namespace queen::test
