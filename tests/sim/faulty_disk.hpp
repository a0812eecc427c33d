// A simulated disk with operating-system faults: exhausted file descriptors, a
// full volume, and syncs that do nothing.

#pragma once

#include "tests/support/simulated_disk.hpp"

#include <optional>

namespace queen::sim {

class faulty_disk final : public persistence::disk {
public:
  explicit faulty_disk(persistence::simulated_disk& inner) : inner_(inner) {}

  /// Makes sync report success without making anything durable.
  void ignore_sync() { ignores_sync_ = true; }
  /// Makes opening a file fail as at the process's descriptor limit.
  void refuse_files(bool refuse) { refuses_files_ = refuse; }
  bool refuses_files() const { return refuses_files_; }
  /// The disk usage to report.
  void set_used_percent(unsigned used) { used_percent_ = used; }
  /// The free bytes to report; empty: plenty.
  void set_available(std::optional<uint64_t> bytes) { available_ = bytes; }

  result<std::unique_ptr<persistence::file>>
  create(const std::string& path,
         persistence::buffering buffering_mode) override;
  result<std::unique_ptr<persistence::file>>
  open(const std::string& path, persistence::buffering buffering_mode) override;
  result<void> rename(const std::string& from, const std::string& to) override {
    return inner_.rename(from, to);
  }
  result<void> remove(const std::string& path) override {
    return inner_.remove(path);
  }
  result<std::vector<std::string>> list(const std::string& path) override {
    return inner_.list(path);
  }
  result<void> make_directory(const std::string& path) override {
    return inner_.make_directory(path);
  }
  result<void> remove_directory(const std::string& path) override {
    return inner_.remove_directory(path);
  }
  result<void> sync_directory(const std::string& path) override {
    return inner_.sync_directory(path);
  }
  result<std::unique_ptr<persistence::directory_lock>>
  lock(const std::string& directory) override;
  result<unsigned> used_percent(const std::string& path) override;
  result<persistence::disk_space> space(const std::string& path) override;

private:
  result<std::unique_ptr<persistence::file>>
  wrap(result<std::unique_ptr<persistence::file>> opened) const;

  persistence::simulated_disk& inner_;
  std::weak_ptr<void> locked_; // held by the running process
  bool ignores_sync_ = false, refuses_files_ = false;
  unsigned used_percent_ = 0;
  std::optional<uint64_t> available_;
};

} // namespace queen::sim
