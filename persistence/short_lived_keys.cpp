#include "persistence/short_lived_keys.hpp"

namespace queen::persistence {

namespace {

using kind = write_batch::operation::kind;

// A look at too many keys costs as much as a few batches.
constexpr unsigned batches_between_looks = 1024;

} // namespace

void short_lived_keys::look_at(const store& holder) {
  if (known_ || !table_ || batches_until_look_-- > 0)
    return;
  batches_until_look_ = batches_between_looks;
  const std::string first(1, *table_);
  const auto rows =
    holder.scan(first, std::string(1, static_cast<char>(*table_ + 1)));
  known_ = true;
  for (rows->seek(first); known_ && rows->valid(); rows->next())
    add(rows->key());
}

void short_lived_keys::add(std::string_view key) {
  keys_.emplace(key);
  if (keys_.size() <= keys_max)
    return;
  forget();
  batches_until_look_ = batches_between_looks;
}

bool short_lived_keys::admit(const write_batch::operation& what) {
  if (!follows(what))
    return true;
  if (what.what == kind::put)
    add(what.key);
  return what.what != kind::erase || keys_.contains(what.key);
}

void short_lived_keys::written(const write_batch::operation& what) {
  if (what.what == kind::erase && follows(what))
    keys_.erase(what.key);
}

void short_lived_keys::forget() {
  known_ = false;
  decltype(keys_){}.swap(keys_);
  batches_until_look_ = 0;
}

} // namespace queen::persistence
