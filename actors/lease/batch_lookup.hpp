// Finds messages of one partition by transaction id: in the leased batch, whose
// ids are kept in memory, or in the store.

#pragma once

#include "actors/lease/group_rows_view.hpp"
#include "actors/lease/lease_state.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/partition/tail_budget.hpp"

#include <vector>

namespace queen::actors {

/// The transaction ids of the leased batch. It keeps no block, which may be far
/// larger than the batch. A large batch is indexed on the first lookup.
class lease_batch {
public:
  /// A batch that is kept beyond one request needs a budget.
  explicit lease_batch(std::shared_ptr<tail_budget> budget = nullptr)
    : budget_(std::move(budget)) {}
  lease_batch(const lease_batch&) = delete;
  lease_batch& operator=(const lease_batch&) = delete;
  ~lease_batch() { drop(); }

  /// Keeps the ids in [from, end); `blocks` may hold more. `delivered` lists
  /// their offsets if a filter skipped some. If the ids do not fit the budget,
  /// the batch covers nothing, and lookups read the store.
  void keep(const std::vector<domain::block_ptr>& blocks, domain::offset_t from,
            domain::offset_t end, std::vector<domain::offset_t> delivered = {});
  void drop();
  bool covers(domain::offset_t from, domain::offset_t to) const;
  /// How many messages were delivered in a range that it covers.
  uint64_t count(domain::offset_t from, domain::offset_t to) const;
  /// The oldest message with this id in a range that it covers.
  std::optional<domain::offset_t> find_first(std::string_view transaction_id,
                                             domain::offset_t from,
                                             domain::offset_t to);

private:
  std::string_view id_at(size_t position) const;
  void make_index();

  struct index_entry {
    uint32_t hash, position;
    auto operator<=>(const index_entry&) const = default;
  };
  std::shared_ptr<tail_budget> budget_;
  size_t charged_bytes_ = 0;
  domain::offset_t from_ = 0, end_ = 0;
  domain::offset_t first_ = 0; // of the ids; retention may have removed some
  std::string ids_;            // oldest first, no gap
  boost::container::small_vector<size_t, 1> id_ends_; // in `ids_`
  std::vector<domain::offset_t> delivered_;           // empty: all
  std::vector<index_entry> index_;                    // sorted
};

class batch_lookup : public message_lookup {
public:
  batch_lookup(lease_batch& batch, const block_reader& stored,
               group_rows_view& group, const lease_state& lease,
               const domain::queue_options& options, domain::time_us now)
    : batch_(batch), stored_(stored), group_(group), lease_(lease),
      options_(options), now_(now) {}

  std::optional<domain::offset_t> find_first(std::string_view transaction_id,
                                             domain::offset_t from,
                                             domain::offset_t to) override;
  std::optional<domain::offset_t> find_last(std::string_view transaction_id,
                                            domain::offset_t from,
                                            domain::offset_t to) override;
  domain::offset_t recognised_from() override;
  domain::offset_t next() override;
  uint64_t count(domain::offset_t from, domain::offset_t to) override;
  std::optional<std::string> other_holder(std::string_view lease) override {
    return group_.other_holder(lease, now_);
  }

private:
  const domain::partition_row& row();

  lease_batch& batch_;
  const block_reader& stored_;
  group_rows_view& group_;
  const lease_state& lease_;
  // Of a lease that was loaded after its grant; read once for all acks of a
  // request.
  lease_batch reloaded_;
  const domain::queue_options& options_;
  domain::time_us now_;
  std::optional<domain::partition_row> row_;
  std::optional<domain::offset_t> recognised_from_;
};

} // namespace queen::actors
