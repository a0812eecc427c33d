// Every kind of state store behind one way to open, crash and come back, so
// that every claim of store.hpp is tested on all.

#pragma once

#include "persistence/store/rocks_store.hpp"
#include "persistence/store/write_behind.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace store_test {

using namespace queen;
using namespace queen::persistence;

/// A directory of its own that goes with the test.
class scratch {
public:
  scratch() {
    auto name =
      (std::filesystem::temp_directory_path() / "queen-store-XXXXXX").string();
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    path_ = name;
  }
  ~scratch() { std::filesystem::remove_all(path_); }
  scratch(const scratch&) = delete;
  scratch& operator=(const scratch&) = delete;
  std::string operator/(const std::string& name) const {
    return (path_ / name).string();
  }

private:
  std::filesystem::path path_;
};

/// Copies the files that the directory had at one moment, as a crash would
/// leave them. A running store's compactions add and remove files at any time.
inline void copy_running_store(const std::filesystem::path& from,
                               const std::filesystem::path& to) {
  namespace fs = std::filesystem;
  // RocksDB only appends to a file, so its size shows any change.
  const auto sizes_in = [](const fs::path& directory) {
    std::map<fs::path, uintmax_t> sizes;
    std::error_code removed; // the size is then -1, which no copy has
    for (const auto& entry : fs::directory_iterator{directory})
      sizes[entry.path().filename()] = entry.file_size(removed);
    return sizes;
  };
  std::error_code failure;
  for (int attempt = 0; attempt < 1000; ++attempt) {
    fs::remove_all(to);
    const auto before = sizes_in(from);
    fs::copy(from, to, failure);
    if (!failure && sizes_in(to) == before && sizes_in(from) == before)
      return;
  }
  FAIL(from << " kept changing while it was copied: " << failure.message());
}

class world {
public:
  virtual ~world() = default;
  virtual std::unique_ptr<store> open(const std::string& name) = 0;
  /// A power cut now, and the store as it comes back.
  virtual std::unique_ptr<store> crash(std::unique_ptr<store> running) = 0;
  virtual std::string directory(const std::string& name) const = 0;
};

class rocks_world final : public world {
public:
  std::unique_ptr<store> open(const std::string& name) override {
    auto opened = open_rocks_store(directory(name), shared_);
    if (!opened)
      FAIL(opened.reason().detail);
    return std::move(*opened);
  }
  /// Takes the files as they are on disk while the store still runs.
  std::unique_ptr<store> crash(std::unique_ptr<store> running) override {
    for (const auto& entry : std::filesystem::directory_iterator{directory("")})
      if (const auto name = entry.path().filename().string();
          name == "a" || name.starts_with("a.")) {
        const auto after = directory("after" + name.substr(1));
        copy_running_store(entry.path(), after);
        std::filesystem::remove(std::filesystem::path{after} / "LOCK");
      }
    running.reset();
    return open("after");
  }
  std::string directory(const std::string& name) const override {
    return scratch_ / name;
  }

private:
  scratch scratch_;
  shared_resources shared_ = make_shared_resources(8 << 20, 32 << 20);
};

class memory_world final : public world {
public:
  std::unique_ptr<store> open(const std::string& name) override {
    auto opened = open_memory_store(volume_, directory(name));
    REQUIRE(opened);
    return std::move(*opened);
  }
  std::unique_ptr<store> crash(std::unique_ptr<store> running) override {
    static_cast<memory_store&>(*running).crash();
    return running;
  }
  std::string directory(const std::string& name) const override { return name; }

private:
  simulated_disk disk_;
  std::shared_ptr<memory_volume> volume_ =
    std::make_shared<memory_volume>(&disk_);
};

/// Rows wait in front of a store in memory, or hardly do but are remembered.
template <size_t WaitingBytesMax, size_t CachedBytesMax>
class write_behind_world : public world {
public:
  std::unique_ptr<store> open(const std::string& name) override {
    return std::make_unique<write_behind>(below_.open(name), WaitingBytesMax,
                                          CachedBytesMax,
                                          "abcdefghijklmnopqrstuvwxyz");
  }
  std::unique_ptr<store> crash(std::unique_ptr<store> running) override {
    running.reset();
    return open("a");
  }
  std::string directory(const std::string& name) const override { return name; }

private:
  memory_world below_;
};
using long_waiting = write_behind_world<1 << 30, 0>;
using hardly_waiting = write_behind_world<256, 1 << 20>;
using hardly_cached = write_behind_world<256, 64>;

inline void put(store& into, std::string_view key, std::string_view value) {
  auto batch = into.new_batch();
  batch->put(key, value);
  REQUIRE(into.write(*batch));
}

inline std::string get(const store& from, std::string_view key) {
  return from.get(key).value_or("(none)");
}

/// Every visible row as "key=value ", first to last.
inline std::string rows(const store& from, std::string_view lower = "",
                        std::string_view upper = "") {
  std::string all;
  auto at = from.scan(lower, upper);
  for (at->seek(lower); at->valid(); at->next())
    all.append(at->key()).append("=").append(at->value()).append(" ");
  return all;
}

/// The rows that a cursor passes. Each bit of `moves` selects a direction.
inline std::string walk(cursor& at, std::string_view start, uint64_t moves) {
  std::string seen;
  moves % 2 == 0 ? at.seek(start) : at.seek_for_prev(start);
  for (int step = 1; step < 24 && at.valid(); ++step) {
    seen.append(at.key()).append("=").append(at.value()).append(" ");
    (moves >> step) % 2 == 0 ? at.next() : at.prev();
  }
  return seen;
}

} // namespace store_test
