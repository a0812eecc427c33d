#include "tests/sim/faulty_disk.hpp"

namespace queen::sim {

namespace {

class unsynced_file : public persistence::file {
public:
  explicit unsynced_file(std::unique_ptr<file> inner)
    : inner_(std::move(inner)) {}
  result<size_t> read_at(uint64_t position, std::span<char> into) override {
    return inner_->read_at(position, into);
  }
  result<void> write_at(uint64_t position, std::string_view bytes) override {
    return inner_->write_at(position, bytes);
  }
  result<void> sync() override { return {}; }
  result<uint64_t> size() override { return inner_->size(); }

private:
  std::unique_ptr<file> inner_;
};

struct held_lock : persistence::directory_lock {
  explicit held_lock(std::shared_ptr<void> token) : held(std::move(token)) {}
  const std::shared_ptr<void> held;
};

error too_many_open_files(const char* operation, const std::string& path) {
  return {errc::io_failed,
          std::string{operation} + " " + path + ": Too many open files"};
}

} // namespace

result<std::unique_ptr<persistence::file>>
faulty_disk::wrap(result<std::unique_ptr<persistence::file>> opened) const {
  if (!opened || !ignores_sync_)
    return opened;
  return std::unique_ptr<persistence::file>(
    new unsynced_file(std::move(*opened)));
}

result<std::unique_ptr<persistence::file>>
faulty_disk::create(const std::string& path,
                    persistence::buffering buffering_mode) {
  if (refuses_files_)
    return too_many_open_files("create", path);
  return wrap(inner_.create(path, buffering_mode));
}

result<std::unique_ptr<persistence::file>>
faulty_disk::open(const std::string& path,
                  persistence::buffering buffering_mode) {
  if (refuses_files_)
    return too_many_open_files("open", path);
  return wrap(inner_.open(path, buffering_mode));
}

result<std::unique_ptr<persistence::directory_lock>>
faulty_disk::lock(const std::string& directory) {
  if (!locked_.expired())
    return error{errc::io_failed,
                 "another process uses the data directory " + directory};
  std::shared_ptr<void> held = std::make_shared<char>();
  locked_ = held;
  return std::unique_ptr<persistence::directory_lock>(
    new held_lock(std::move(held)));
}

result<unsigned> faulty_disk::used_percent(const std::string& path) {
  auto used = inner_.used_percent(path);
  return used ? std::max(*used, used_percent_) : used;
}

result<persistence::disk_space> faulty_disk::space(const std::string& path) {
  constexpr uint64_t used_bytes = 30 << 20;
  if (!available_ || inner_.full())
    return disk::space(path);
  return persistence::disk_space{used_bytes, *available_};
}

} // namespace queen::sim
