#include "net/gateway/ordered_queues.hpp"

#include "actors/domain/stored_rows.hpp"

#include <boost/container_hash/hash.hpp>

namespace queen::net {

bool ordered_queues::contains(const domain::uuid& tenant,
                              const std::string& queue) {
  // The reads share their threads with the queries of clients.
  constexpr size_t entries_max = 4096, reads_max = 4;
  constexpr std::chrono::seconds read_interval{1};
  const auto key = boost::hash_value(std::tie(tenant.bytes, queue));
  if (entries_.size() == entries_max && !entries_.contains(key))
    entries_.clear();
  auto& known = entries_[key];
  const bool is_ordered = now_ < known.valid_until;
  if (known.requested_at + read_interval <= now_ &&
      reads_in_flight_ < reads_max) {
    known.requested_at = now_;
    read(key, tenant, queue);
  }
  return is_ordered;
}

void ordered_queues::read(size_t key, const domain::uuid& tenant,
                          const std::string& queue) {
  const auto finish = [this, key, port = port_](bool is_ordered) {
    port->post([this, key, is_ordered] {
      constexpr std::chrono::seconds lifetime{3};
      --reads_in_flight_;
      if (const auto known = entries_.find(key); known != entries_.end())
        known->second.valid_until = is_ordered ? now_ + lifetime : now_;
    });
  };
  ++reads_in_flight_;
  reads_.submit({.run =
                   [finish, store = store_of_(tenant), tenant, queue] {
                     const auto record = domain::read_row<domain::queue_record>(
                       *store, domain::key::queue(tenant, queue));
                     finish(record && !record->options.unordered);
                   },
                 .failed = [finish](const error&) { finish(false); }});
}

} // namespace queen::net
