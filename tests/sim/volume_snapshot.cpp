#include "tests/sim/volume_snapshot.hpp"

#include "actors/node/directory_layout.hpp"
#include "config/ensure.hpp"

#include <fmt/format.h>

namespace queen::sim {

volume_snapshot::volume_snapshot(machine& host, uint64_t seed)
  : host_(host), image_(host.disk()) {
  image_.crash(seed); // which also stops it from sharing its files
  for (uint32_t group = 0;; ++group) {
    const auto store = actors::store_directory(disk_contents::directory, group);
    if (!image_.bytes(store))
      return;
    const auto key = *host.contents().store_key(store, seed);
    stores_[key] = host.data_of().volume->durable(key);
  }
}

void volume_snapshot::roll_back_data() {
  roll_back(disk_contents::directory);
  for (const auto& [key, rows] : stores_)
    host_.data_of().volume->replace(key, rows);
}

void volume_snapshot::roll_back(const std::string& directory) {
  ENSURE(host_.disk().remove_directory(directory) &&
         host_.disk().sync_directory("."));
  copy_directory(directory);
}

void volume_snapshot::copy_directory(const std::string& directory) {
  ENSURE(host_.disk().make_directory(directory));
  const auto names = *image_.list(directory);
  for (const auto& name : names) {
    const auto path = fmt::format("{}/{}", directory, name);
    if (image_.open(path, persistence::buffering::system))
      ENSURE(replace_file(host_.disk(), directory, name, *image_.bytes(path),
                          ".copy"));
    else
      copy_directory(path);
  }
}

} // namespace queen::sim
