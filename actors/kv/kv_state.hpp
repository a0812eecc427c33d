// The key/value rows of one tenant: judges operations on planned state, which
// is the committed rows with the writes over them that are decided and on
// their way through the log.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/effects.hpp"
#include "actors/domain/participants.hpp"
#include "actors/domain/replies.hpp"
#include "actors/kv/kv_locks.hpp"
#include "persistence/store/store.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

#include <map>

namespace queen::actors {

/// What a call will read and write, so that nobody else does meanwhile.
struct kv_footprint {
  key_hashes keys;
  key_hashes written_spaces; // namespaces with a write
  key_hashes read_spaces;    // namespaces read by prefix
};
kv_footprint footprint_of(const domain::transaction& call,
                          const item_list& items);

/// An expired key does not exist, swept or not.
bool alive(const domain::kv_row& row, domain::time_us now);
/// The last version of the tenant's keys that has been applied.
domain::version_t stored_version(const persistence::store& store,
                                 const domain::uuid& tenant);

class kv_state {
public:
  kv_state(const domain::uuid& tenant, const persistence::store& store);

  using place = std::pair<std::string, std::string>; // namespace, key
  /// Of a write that keeps the key's version, so that no watch waits for it.
  static constexpr domain::version_t no_new_version = UINT64_MAX;
  struct planned_row {
    std::optional<domain::kv_row> row; // none: erased
    domain::version_t version = 0;     // that the write has taken
    /// Of an extension: the version of the permit, if that was only planned.
    domain::version_t extends_planned = no_new_version;

    /// Watches must not pass this version until the write has applied.
    domain::version_t open_version() const {
      return std::min(version, extends_planned);
    }

    /// Whether an applied write is this one or a later one.
    bool is_covered_by(domain::version_t applied_version,
                       const std::optional<domain::kv_row>& applied) const;
  };
  using place_view = std::pair<std::string_view, std::string_view>;
  struct by_place {
    using is_transparent = void;
    bool operator()(place_view a, place_view b) const { return a < b; }
  };
  using overlay = std::map<place, planned_row, by_place>;

  struct decision {
    domain::abort_reason reason = domain::abort_reason::none;
    std::string error;
    std::optional<uint32_t> failed_item; // the operation that caused the abort
    uint32_t failed = 0; // index into the call's kv: a required loser
    domain::kv_result lost;
    std::vector<domain::kv_result> results; // parallel to `items`
    std::vector<domain::effect> effects;
    overlay writes; // what `effects` do, for `fold`
    bool on_planned = false;
  };
  /// Its versions are used up, whether the call commits or not.
  decision evaluate(const domain::transaction& call, const item_list& items,
                    domain::time_us now, domain::time_us clock_lag_us = 0,
                    format_level level = newest_level);

  /// The call that planned these writes will be logged.
  void fold(overlay writes);
  void applied(const applied_entry& entry);

  /// Adds the deletions in `ns` among `writes`.
  void list_deletions(const std::string& ns, const overlay& writes,
                      std::vector<domain::erase_kv>& out) const;
  std::vector<domain::erase_kv> planned_deletions(const std::string& ns) const;
  bool settled() const { return planned_.empty(); }
  size_t planned() const { return planned_.size(); }

  /// A new one, above all before.
  domain::version_t take_version();
  /// The entry that begins a watch has it; only even ones are taken from then
  /// on, as watched keys that end by themselves take odd ones.
  domain::version_t version_for_watch();
  domain::version_t last_version() const { return last_version_; }
  /// Up to here all changes are in the store, and none comes later. `open`: the
  /// lowest version that an undecided call has taken.
  domain::version_t settled_upto(domain::version_t open);

private:
  struct place_traits {
    using is_transparent = void;
    size_t operator()(place_view where) const {
      return domain::id_hash(where.first, where.second);
    }
    bool operator()(place_view a, place_view b) const { return a == b; }
  };
  struct reading; // one call's view while it is judged
  std::optional<domain::kv_row> find(reading& at, const std::string& ns,
                                     const std::string& key) const;
  domain::kv_result read(reading& at, const domain::kv_op& op) const;
  void read_prefix(reading& at, const domain::kv_op& op,
                   domain::kv_result& out) const;
  domain::kv_result write(reading& at, const domain::kv_op& op);
  domain::kv_result put(reading& at, const domain::kv_op& op);
  domain::kv_result erase(reading& at, const domain::kv_op& op);
  domain::kv_result increment(reading& at, const domain::kv_op& op);
  std::vector<permit> permits(reading& at, const std::string& lock) const;
  /// Never shortens it. Returns when it expires, or nothing if the applier has
  /// just removed it as expired.
  std::optional<domain::time_us>
  extend_permit(reading& at, const std::string& key,
                domain::time_us expires_at) const;
  domain::kv_result decide_lock(reading& at, const domain::kv_op& op);
  void plan_put(reading& at, const domain::kv_op& op,
                const std::optional<domain::kv_row>& before,
                domain::slice value, domain::time_us expires_at,
                domain::kv_result& out);

  domain::uuid tenant_;
  const persistence::store& store_;
  domain::version_t last_version_; // handed out
  bool even_ = false;
  // No result depends on its order.
  boost::unordered_flat_map<place, planned_row, place_traits, place_traits>
    planned_;
};

} // namespace queen::actors
