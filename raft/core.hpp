// The consensus of one raft group as a pure state machine: messages, ticks and
// proposals in; what to persist, to send and to apply out. No threads, clocks,
// sockets or disk. Follows Ongaro's thesis; each rule names its section.
//
// The caller takes the output, persists `state` and `entries` together, says
// so by `persisted`, and only then, and after all earlier outputs are durable
// too, sends `messages`. What is in `appends` leaves at once: mostly a leader's
// entries, which need not be durable here before others have them (section
// 10.2.1).
//
// The core routes each input to one of its parts, and changes the role.

#pragma once

#include "raft/append_receiver.hpp"
#include "raft/leader_state.hpp"

namespace queen::raft {

enum class role : uint8_t { follower, candidate, leader };

class core {
public:
  /// A group of one elects itself at once.
  core(options settings, restored from);

  /// Advances time. After a pause, report the whole pause before any message,
  /// because leases may have expired.
  void tick(uint32_t count = 1);
  /// `sender` is what the sender has announced on the connection that carried
  /// the message; empty if nothing yet. Only vote requests need it.
  void step(const message& received,
            const std::optional<data_status>& sender = data_status{});
  /// Leader only: the index that the entry gets, if it commits. Errors:
  /// no_leader.
  result<index_t> propose(std::shared_ptr<const std::string> payload);
  /// Leader only: requests an index that is safe to read at without a log write
  /// (section 6.4). The result arrives in an output. Errors: no_leader.
  result<void> read(uint64_t request);
  /// Leader only: transfers leadership to a voter (section 3.10); 0 picks the
  /// one with the longest log. Proposals are rejected until the transfer
  /// completes or an election timeout passes. Errors: no_leader, not_found.
  result<void> transfer(node_id to = 0);
  /// Leader only: proposes a new membership, which may add or remove at most
  /// one voter (section 4.1). Returns the entry's index. Errors: no_leader,
  /// change_in_progress, bad_request.
  result<index_t> propose_members(queen::raft::members next);
  /// While this is false, a node that does not lead only replicates and votes.
  /// A sole voter has already elected itself.
  void set_may_campaign(bool allowed);
  /// Call in any role, so that a new leader knows the limits at once.
  void set_member_limits(node_id member, member_limits limits);
  output take_output();
  /// The output whose entries end with this one is durable, and all before it.
  void persisted(term_t term, index_t index);
  /// The oldest output with a `state` is durable.
  void persisted_state();
  /// The state machine has applied up to here, so earlier entries stay in
  /// memory only for followers.
  void compact(index_t index);
  /// The result of one of `output::log_reads`; nothing if it failed.
  void entries_read(const log_read& request,
                    std::optional<stored_entries> stored);
  /// Followers may need the entries after this one from the disk.
  index_t needed_after() const;

  /// Leader only: a member that needed a snapshot now has everything up to
  /// `index`. 0: the transfer failed, and the member is checked again at its
  /// next response.
  void snapshot_sent(node_id to, index_t index);
  /// Announces that a snapshot ending with this entry is about to replace the
  /// state machine. Returns false if it must not, because the log has that
  /// entry or another snapshot is being installed. After true, the node accepts
  /// no entries until `installed`.
  bool install(index_t index, term_t term);
  /// The state machine was replaced. The log restarts after the snapshot, and
  /// the old one is discarded, on disk too. Empty `members` means that the
  /// membership has never changed.
  void installed(index_t index, term_t term, queen::raft::members members);
  /// Gives a node that knows no members and has no log its initial members, as
  /// if it had started with them.
  void adopt_members(queen::raft::members initial) {
    node_.log.adopt_members(std::move(initial));
  }

  bool is_leader() const { return leading_.has_value(); }
  /// It has committed an entry of its own term, and so knows of all that was
  /// committed before (section 6.4).
  bool leads() const { return leading_ && leading_->is_established(); }
  /// Whether a majority is reachable, as far as this node knows.
  bool has_quorum() const { return leading_ ? leads() : node_.hears_leader(); }
  queen::raft::role role() const;
  node_id leader() const { return node_.leader; }
  term_t term() const { return node_.state.term; }
  const replicated_log& log() const { return node_.log; }
  const data_recovery& recovery() const { return recovery_; }
  /// In force: the newest in the log, committed or not.
  const queen::raft::members& members() const { return log().config().now(); }
  /// Empty unless this node is the leader.
  std::map<node_id, follower_status> followers() const;
  /// Ticks since a majority last responded to the leader, as far as this node
  /// knows.
  uint64_t quorum_silent_ticks() const;

private:
  bool admit(node_id from, const append_request& request);
  bool admit(node_id from, const vote_request& request,
             const std::optional<data_status>& sender);
  void change_role(election::outcome outcome);
  void change_role(tenure leadership);
  void become_follower(term_t term);

  replica node_;
  election election_{node_};
  data_recovery recovery_;
  append_receiver receiver_{node_, election_, recovery_};
  std::optional<leader_state> leading_;
  bool may_campaign_ = true;
};

} // namespace queen::raft
