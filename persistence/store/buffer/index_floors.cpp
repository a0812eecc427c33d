#include "persistence/store/buffer/index_floors.hpp"

#include "config/ensure.hpp"

namespace queen::persistence {

std::string index_floors::floor(std::string_view prefix) const {
  const auto found = floors_.find(prefix);
  return found == floors_.end() ? std::string{prefix} : found->second;
}

void index_floors::raise(std::string_view prefix, std::string_view key) {
  ENSURE(!prefix.empty());
  if (floors_.size() >= indexes_max && !floors_.contains(prefix))
    clear();
  first_bytes_.set(static_cast<unsigned char>(prefix.front()));
  auto& known = floors_.try_emplace(std::string{prefix}, prefix).first->second;
  if (known < key)
    known = key;
}

void index_floors::on_put(std::string_view key) {
  if (key.empty() || !first_bytes_[static_cast<unsigned char>(key.front())])
    return;
  auto index = floors_.upper_bound(key);
  if (index == floors_.begin())
    return;
  --index;
  if (key.starts_with(index->first) && key < index->second)
    index->second = key;
}

} // namespace queen::persistence
