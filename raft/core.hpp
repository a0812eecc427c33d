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
//   core.cpp             time, output, what is kept in memory
//   core_election.cpp    who leads
//   core_follower.cpp    what a follower does with a leader's log
//   core_leader.cpp      sending the log, committing
//   core_reads.cpp       reads without a log write
//   core_membership.cpp  changes of the group, handing over
//   core_recovery.cpp    a node that lost its disk or the tail of its log
//   core_history.cpp     a leader whose group is another one

#pragma once

#include "raft/entry_log.hpp"
#include "raft/membership.hpp"
#include "raft/messages.hpp"
#include "raft/progress.hpp"
#include "raft/recovery_source.hpp"

#include <map>
#include <optional>
#include <set>

namespace queen::raft {

struct options {
  node_id self = 1;
  uint32_t election_ticks = 10; // randomized to between 1 and 1.5 times this
  uint32_t heartbeat_ticks = 2;
  size_t append_entries_max = 1024;  // in one message
  size_t append_bytes_max = 1 << 20; // of payload, but at least one entry
  size_t appends_in_flight_max = 64; // unacknowledged messages per follower
  /// Applied entries leave memory when the log there occupies more than this.
  /// Followers then get them from the disk.
  size_t retain_bytes_max = 32 << 20;
  /// Unacknowledged payload at which no more is read for a follower.
  size_t catch_up_bytes_max = 16 << 20;
  /// How long the log on disk is kept for a follower that does not respond.
  uint32_t retain_ticks = 3000;
  uint64_t seed = 1;
};

/// The state that a node recovered from its disk.
struct restored {
  hard_state state;
  index_t snapshot_index = 0; // `entries` begin after it
  term_t snapshot_term = 0;
  /// As of the snapshot. Without this node, it waits to be added.
  queen::raft::members members;
  std::vector<entry> entries; // without a gap
  /// The state machine has applied up to here, if that is beyond the snapshot.
  /// Entries up to here are kept only for followers, and `members` is as of
  /// this index.
  index_t applied = 0;
  /// No hard state, entry or snapshot was found: the node is new, or has lost
  /// its disk and with it its promises to other nodes.
  bool nothing = false;
  /// As stored with `state`.
  log_origin origin = log_origin::unknown;
  /// The node moved a corrupt log aside, which ended here. Zero if that is
  /// unknown. It has no effect once the node has caught up.
  std::optional<log_position> set_aside = std::nullopt;
};

/// The result of core::read.
struct read_response {
  uint64_t request = 0;
  /// The state machine is current once it has applied this index. Empty: the
  /// node lost leadership before the read was confirmed.
  std::optional<index_t> after;
};

/// A leader's log differs from this node's at an index that both have
/// committed, so one of them holds the data of another Raft group.
struct log_divergence {
  node_id leader = 0;
  index_t index = 0; // where they differ
  /// A majority follows that leader, so this node is the misplaced one.
  bool majority = false;
};

struct output {
  std::optional<hard_state> state;
  log_origin origin = log_origin::unknown; // to persist with `state`
  std::vector<entry>
    entries; // to persist; they replace any entries at their indexes
  std::vector<message> messages; // after both are durable
  std::vector<message> appends; // to send at once, without waiting for the disk
  std::vector<entry> committed; // to apply, in order; durable here too
  std::vector<read_response> reads;
  /// The members in force, when they changed, and in the first output.
  std::optional<queen::raft::members> members;
  /// Followers that need a snapshot. Each is named once until `snapshot_sent`.
  std::vector<node_id> needs_snapshot;
  /// Each needs one call of `entries_read`.
  std::vector<log_read> log_reads;
  /// Reported once per leader, and again when a majority turns out to follow
  /// it.
  std::optional<log_divergence> divergence;
};

enum class role : uint8_t { follower, candidate, leader };

/// A leader's view of another member.
struct follower_status {
  index_t match = 0;     // highest index known to be replicated
  bool heard = false;    // within an election timeout
  bool snapshot = false; // one is in flight
  std::optional<uint64_t>
    silent_ticks; // since its last response; empty: never responded
};

class core {
public:
  /// A group of one elects itself at once.
  core(options settings, restored from);

  /// Advances time. After a pause, report the whole pause before any message,
  /// because leases may have expired.
  void tick(uint32_t count = 1);
  /// `sender` is what the sender has announced on the connection that carried
  /// the message; empty if nothing yet. Only vote requests need it.
  void step(const message& m,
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

  bool is_leader() const { return role_ == role::leader; }
  /// It has committed an entry of its own term, and so knows of all that was
  /// committed before (section 6.4).
  bool leads() const { return is_leader() && commit_ >= term_start_; }
  /// Whether a majority is reachable, as far as this node knows.
  bool has_quorum() const;
  queen::raft::role role() const { return role_; }
  node_id leader() const { return leader_; }
  term_t term() const { return state_.term; }
  index_t commit_index() const { return commit_; }
  index_t last_index() const { return log_.last(); }
  /// The first entry that is still in memory.
  index_t first_index() const { return log_.first(); }
  /// Payload bytes in memory.
  size_t log_bytes() const { return log_.bytes(); }
  /// The last entry that an output has delivered for applying.
  index_t delivered() const { return delivered_; }
  /// The highest commit index that a leader has reported, even beyond this log.
  index_t leader_commit() const { return std::max(leader_commit_, commit_); }
  /// The node may have lost acknowledged entries, and neither votes nor counts
  /// for a majority yet.
  bool is_recovering() const { return recovering_; }
  /// Since it started, this node has known that the group had no entry yet.
  bool is_founder() const { return founder_; }
  /// The voters that such a node waits for, when there is no leader.
  std::set<node_id> unheard() const;
  /// Set while all voters have reported, and no log is known to be complete.
  const std::optional<recovery_block>& blocked() const { return blocked_; }
  /// What this node must announce to its peers.
  data_status data() const {
    return {origin_, set_aside_.value_or(log_position{}), membership_.voters()};
  }
  /// In force: the newest in the log, committed or not.
  const queen::raft::members& members() const { return membership_.now(); }
  /// Empty unless this node is the leader.
  std::map<node_id, follower_status> followers() const;
  /// Ticks since a majority last responded to the leader, as far as this node
  /// knows.
  uint64_t quorum_silent_ticks() const;
  /// The last durable index of this node's log.
  index_t durable_index() const { return durable(); }
  /// Whether the newest membership change is still uncommitted.
  bool changes_members() const { return membership_.since() > commit_; }

private:
  struct waiting_read {
    uint64_t request = 0;
    uint64_t round = 0; // 0: no round has been started for it
    index_t after = 0;
  };
  struct write {
    index_t first = 0;
    index_t last = 0;
    term_t term = 0;    // of the last
    uint64_t begun = 0; // at this tick
  };
  enum class election : uint8_t { pre_vote, vote, transfer };

  void on(node_id from, const vote_request& m);
  void on(node_id from, const vote_response& m);
  void on(node_id from, const append_request& m);
  void on(node_id from, const append_response& m);
  void on(node_id from, const timeout_now& m);
  void send(node_id to, decltype(message::body) body); // when durable
  void send_now(node_id to, decltype(message::body) body);

  // -- elections --
  uint32_t random_timeout();
  void await_leader();
  void schedule_campaign();
  void heard_leader(node_id from);
  bool withholds_votes() const;
  bool up_to_date(const vote_request& m) const;
  bool may_lead() const;
  bool has_durable_state() const {
    return !state_changed_ && states_written_ == 0;
  }
  bool is_majority(const std::set<node_id>& nodes) const;
  void campaign(election kind);
  void become_follower(term_t term);
  void become_leader();
  void stop_leading();

  // -- lost data --
  vote_request log_report() const;
  void on_log_report(node_id from);
  void report_recovering();
  void record_voter_log(node_id from, const vote_request& m,
                        const data_status& data);
  std::set<node_id> awaited_voters() const;
  void find_source();
  void note_commit();
  bool is_stuck_in_term();
  void recovered(node_id vote);
  index_t acknowledgeable_index(const append_request& m, index_t matching);

  // -- log divergence ---------------------------------------------------------
  index_t differs_at(const append_request& m) const;
  bool same_history(node_id from, const append_request& m);
  index_t index_to_compare(const append_request& m);

  // -- the log --
  void add(entry e);
  bool follows(const append_request& m) const;
  bool take_entries(const append_request& m);
  index_t durable() const; // of the own copy
  void compact_log();

  // -- leading --
  /// The highest value that a majority of the voters has.
  uint64_t majority_has(uint64_t own,
                        uint64_t (*value_of)(const progress&)) const;
  void lead_members();
  void heartbeat();
  void send_heartbeat(node_id to, progress& f);
  void send_append(node_id to, progress& f);
  void post_append(node_id to, append_request m);
  void request_entries(node_id to, progress& f);
  void replicate();
  void advance_commit();
  bool has_lease() const;
  void begin_reads();
  void finish_reads();
  node_id successor() const;
  index_t match(node_id id) const { return followers_.at(id).match(); }
  void finish_transfer();
  bool is_demoted() const;

  options options_;
  hard_state state_;
  log_origin origin_;
  entry_log log_;
  membership membership_;
  queen::raft::role role_ = role::follower;
  node_id leader_ = 0;
  index_t commit_ = 0;
  index_t delivered_ = 0;
  index_t applied_ = 0;
  index_t done_with_ = 0;    // a leader needed nothing up to here
  index_t unsent_ = 1;       // first entry that no output has carried yet
  std::deque<write> writes_; // outputs with entries that are not durable yet
  bool state_changed_ = false;
  size_t states_written_ = 0; // not durable yet
  bool members_changed_ = true;
  bool installing_ = false;
  uint64_t random_;
  output out_;

  // Ticks. The count starts at one election timeout, so that 0 is long ago.
  uint64_t now_;
  uint64_t silent_until_; // no votes before, section 4.2.3
  uint64_t campaign_at_ = 0;
  uint64_t responded_at_ =
    0; // when a leader last got a response ahead of the disk

  bool founder_ = false;

  // Of a node that may have lost data.
  term_t restored_term_ = 0;
  bool recovering_ = false;
  std::optional<log_position> set_aside_; // until it has caught up
  std::optional<recovery_block> blocked_;
  uint64_t mute_until_ = 0;           // no responses to a leader before this
  uint64_t report_recovering_at_ = 0; // next time
  std::map<node_id, voter_log> voter_logs_; // since there was a leader
  // No other voter can have more that is committed; 0: not known.
  node_id source_ = 0;
  index_t source_last_ = 0; // of its log, when it was found
  term_t others_term_ = 0;  // another node may have led this term
  struct {
    term_t term = 0;
    index_t upto = 0; // 0: not known
  } missing_; // the entries that this node may have lost, according to that
              // term's leader

  // Of the most recent leader.
  index_t leader_commit_ = 0;
  term_t compared_ = 0;   // its log with this node's
  index_t comparing_ = 0; // the entry that was requested; 0: none
  struct {
    node_id id = 0; // 0: none
    term_t term = 0;
    uint64_t since = 0;
    index_t differs_at = 0;
  } foreign_leader_;

  // Of a candidate: the pre-votes and the votes of this term.
  std::set<node_id> pre_votes_;
  std::set<node_id> votes_;

  // Of a leader.
  std::map<node_id, progress> followers_;
  index_t term_start_ = 0;         // its first entry
  uint64_t uncommitted_since_ = 0; // leader: nothing of its term is committed
  uint64_t heartbeat_at_ = 0;
  std::deque<waiting_read> reads_;
  uint64_t round_ = 0;
  node_id transfer_to_ = 0;
  bool transfer_sent_ = false;
  uint64_t transfer_until_ = 0;
  bool lease_over_ = false; // for the rest of the term
};

} // namespace queen::raft
