#include "actors/group/stored_queue.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

using namespace domain;
using persistence::store;

queue_id queue_named(const store& from, const uuid& tenant,
                     const std::string& name) {
  auto record = read_row<queue_record>(from, key::queue(tenant, name));
  return record ? record->id : 0;
}

} // namespace queen::actors
