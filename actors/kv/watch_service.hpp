// Serves a tenant's watches inside its kv actor. It proposes the entries that
// build the change index, and replies after a read barrier has confirmed that
// this node still leads.

#pragma once

#include "actors/kv/key_watches.hpp"
#include "actors/kv/kv_actor.hpp"

namespace queen::actors {

class watch_service {
public:
  /// `last` is the tenant's last version when the actor starts.
  watch_service(kv_actor::pointer self, context_ptr context,
                const domain::uuid& tenant, domain::version_t last);

  void start(start_watch message);
  void on_timeout(uint64_t ticket);
  void on_resume() { resume_scheduled_ = false; }
  /// An entry was applied, possibly one that this class proposed.
  void on_applied(const applied_item& update);
  bool has_watches() const { return !watches_.empty(); }
  /// The namespaces for which the caller must call `build_index`.
  std::vector<std::string> needing_index() const;
  /// `unapplied` are the deletions that may precede this entry in the log.
  void build_index(const std::string& ns, domain::version_t version,
                   const std::vector<domain::erase_kv>& unapplied);
  /// Completes the watches that have changes. See kv_state::settled_upto. Keys
  /// that have expired at `now` are left out.
  void poll(domain::version_t upto, domain::time_us now);
  bool idle() const { return watches_.empty() && proposals_.empty(); }
  size_t size() const { return watches_.size(); }

private:
  /// Why something was proposed: to index a namespace, or to send a reply.
  using purpose = std::variant<std::string, key_watches::completion>;

  void reply(key_watches::completion completed);
  std::shared_ptr<in_flight> await(purpose goal);
  domain::version_t forgotten(domain::time_us now,
                              domain::version_t last) const;

  kv_actor::pointer self_;
  context_ptr context_;
  domain::uuid tenant_;
  recent_deletions deletions_;
  key_watches watches_;
  std::set<std::string> indexing_; // namespaces with an entry in flight
  std::map<sequence_number, purpose> proposals_;
  sequence_number last_request_;
  bool subscribed_ = false, resume_scheduled_ = false;
};

} // namespace queen::actors
