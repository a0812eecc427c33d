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

#include <map>
#include <optional>
#include <set>

namespace queen::raft {

struct options {
  node_id self = 1;
  uint32_t election_ticks = 10; // 1 to 1.5 times this many, by chance
  uint32_t heartbeat_ticks = 2;
  size_t append_entries_max = 1024;  // in one message
  size_t append_bytes_max = 1 << 20; // of payload, but at least one entry
  size_t appends_in_flight_max = 64; // messages to one follower, unanswered
  /// Of payload that stays in memory for followers once it is applied. A leader
  /// keeps more for one that lacks it, but not longer than retain_ticks.
  size_t retain_bytes_max = 64 << 20;
  /// And so many times that, for as long as it takes, behind a snapshot that is
  /// on its way: else its receiver would need the next one.
  uint32_t retain_factor_shipping = 8;
  uint32_t retain_ticks = 300;
  uint64_t seed = 1;
  /// False: the group is known to have had data, so voters that all have none
  /// do not start it again.
  bool may_found = true;
};

/// What the node finds on its disk.
struct restored {
  hard_state state;
  index_t snapshot_index = 0; // `entries` begin after it
  term_t snapshot_term = 0;
  /// As of the snapshot. Without this node, it waits to be added.
  queen::raft::members members;
  std::vector<entry> entries; // without a gap
  /// The state machine holds everything up to here, if that is more than the
  /// snapshot: entries up to here are there for followers alone. `members` are
  /// as of here then.
  index_t applied = 0;
  /// Neither a state nor an entry nor a snapshot was found: the node is new, or
  /// it has lost its disk and with it what it promised to others.
  bool nothing = false;
};

/// The answer to core::read.
struct read_answer {
  uint64_t request = 0;
  /// Once the state machine has applied up to here, what it holds is current.
  /// Empty: this node stopped leading before it could know.
  std::optional<index_t> after;
};

/// A leader whose log has something else where both this node and the leader
/// have committed: one of them holds the data of another group.
struct other_history {
  node_id leader = 0;
  index_t index = 0; // there they differ
  /// A majority follows that leader, so it is this node that does not belong.
  bool majority = false;
};

struct output {
  std::optional<hard_state> state;
  std::vector<entry> entries;    // to persist; replace what has their indexes
  std::vector<message> messages; // after both are durable
  std::vector<message> appends;  // at once, as whatever else need not wait
  std::vector<entry> committed;  // to apply, in order; durable here too
  std::vector<read_answer> reads;
  /// The members in force, when they changed, and in the first output.
  std::optional<queen::raft::members> members;
  /// Followers that need a snapshot. Each is named once until `snapshot_sent`.
  std::vector<node_id> lacking;
  /// Said once a leader and again when a majority has turned out to follow it.
  std::optional<other_history> differs;
};

enum class role : uint8_t { follower, candidate, leader };

/// What a leader knows of another member.
struct follower_status {
  index_t match = 0;     // its log is the leader's up to here
  bool heard = false;    // within an election timeout
  bool snapshot = false; // one is on its way
  std::optional<uint64_t>
    silent_ticks; // since its last answer; none: never one
};

class core {
public:
  /// A group of one elects itself at once: nobody else could.
  core(options given, restored from);

  /// So much time has passed. After a pause, all of it comes first, before any
  /// message: what the node held true may be over.
  void tick(uint32_t count = 1);
  void step(const message& m);
  /// Leader only: the index that the entry gets, if it commits. Errors:
  /// no_leader.
  result<index_t> propose(std::shared_ptr<const std::string> payload);
  /// Leader only: asks for an index that is safe to read at without a log
  /// write (section 6.4); the answer comes in an output. Errors: no_leader.
  result<void> read(uint64_t request);
  /// Leader only: hands leadership to another voter (section 3.10), or, for 0,
  /// to the one that has most of the log. Takes no proposals until that is done
  /// or an election timeout has passed. Errors: no_leader, not_found.
  result<void> transfer(node_id to = 0);
  /// Leader only: the group's members from now on, at most one voter more or
  /// fewer than before (section 4.1). The index of the entry that says so.
  /// Errors: no_leader, change_in_progress, bad_request.
  result<index_t> propose_members(queen::raft::members next);
  output take_output();
  /// The output whose entries end with this one is durable, and all before it.
  void persisted(term_t term, index_t index);
  /// The same of the oldest output with a `state`.
  void persisted_state();
  /// The state machine holds everything up to here durably enough for this
  /// node; entries up to here stay in memory for followers alone.
  void compact(index_t index);

  /// Leader only: a member that was `lacking` has everything up to `index` now.
  /// 0: it does not, and is looked at again with its next answer.
  void snapshot_sent(node_id to, index_t index);
  /// The state machine is about to be replaced by a snapshot that ends with
  /// this entry. False: don't, the log has that entry or another snapshot is
  /// being installed. True: until `installed` the node takes no entries.
  bool install(index_t index, term_t term);
  /// The state machine was replaced. The log begins anew after the snapshot;
  /// nothing of the old one remains, on disk neither. A state machine that no
  /// change of the members has reached names none: the first ones hold.
  void installed(index_t index, term_t term, queen::raft::members members);

  bool is_leader() const { return role_ == role::leader; }
  /// It has committed an entry of its own term, and so knows of all that was
  /// committed before (section 6.4).
  bool leads() const { return is_leader() && commit_ >= term_start_; }
  /// A majority of the group is there, as far as this node can know.
  bool has_quorum() const;
  queen::raft::role role() const { return role_; }
  node_id leader() const { return leader_; }
  term_t term() const { return state_.term; }
  index_t commit_index() const { return commit_; }
  index_t last_index() const { return log_.last(); }
  /// The first entry that is still in memory.
  index_t first_index() const { return log_.first(); }
  /// Of payload that is in memory.
  size_t log_bytes() const { return log_.bytes(); }
  /// The last entry that an output has handed over to apply.
  index_t handed_over() const { return handed_over_; }
  /// The highest index that a leader said is committed, also before this log
  /// reaches it.
  index_t leader_commit() const { return std::max(leader_commit_, commit_); }
  /// It may have lost what it acknowledged, and neither votes nor counts for a
  /// majority yet.
  bool recovers() const { return recovers_; }
  /// Since it started, this node has known that the group had no entry yet.
  bool is_founder() const { return founder_; }
  /// The voters that such a node waits for, when there is no leader.
  std::set<node_id> unheard() const;
  /// No voter has any data, and this node may not found the group.
  bool data_lost() const { return data_lost_; }
  /// In force: the newest in the log, committed or not.
  const queen::raft::members& members() const { return membership_.now(); }
  /// Of a leader; empty elsewhere.
  std::map<node_id, follower_status> followers() const;
  /// Since a majority last answered the leader, as far as this node knows.
  uint64_t quorum_silent_ticks() const;
  /// What the own log has on its disk.
  index_t durable_index() const { return durable(); }
  /// The newest change of the members has not committed yet.
  bool changes_members() const { return membership_.since() > commit_; }

private:
  struct waiting_read {
    uint64_t request = 0;
    uint64_t round = 0; // 0: not asked yet
    index_t after = 0;
  };
  struct write {
    index_t first = 0;
    index_t last = 0;
    term_t term = 0;    // of the last
    uint64_t begun = 0; // at this tick
  };
  enum class election : uint8_t { pre_vote, vote, transfer };
  struct voter_log { // as its last request for votes had it
    // `some`: it will not stand for election, and its term is unknown.
    enum class part : uint8_t { nothing, some, all } holds = part::nothing;
    term_t term = 0; // of the voter
    term_t last_term = 0;
    index_t last_index = 0;
  };

  void on(node_id from, const vote_request& m);
  void on(node_id from, const vote_answer& m);
  void on(node_id from, const append_request& m);
  void on(node_id from, const append_answer& m);
  void on(node_id from, const timeout_now& m);
  void send(node_id to, decltype(message::what) what); // when durable
  void send_now(node_id to, decltype(message::what) what);

  // -- elections --
  uint32_t draw();
  void await_leader();
  void try_again_later();
  void heard_leader(node_id from);
  bool keeps_silent() const;
  bool up_to_date(const vote_request& m) const;
  bool may_lead() const;
  bool has_durable_state() const {
    return !state_changed_ && states_written_ == 0;
  }
  bool is_majority(const std::set<node_id>& of) const;
  void campaign(election kind);
  void become_follower(term_t term);
  void become_leader();
  void stop_leading();

  // -- lost data --
  vote_request log_report() const;
  void on_log_report(node_id from);
  void say_recovering();
  void heard_candidate(node_id from, const vote_request& m);
  void find_source();
  bool cannot_begin();
  void recovered(node_id vote);
  index_t counts_up_to(const append_request& m, index_t matching);

  // -- another history --
  index_t differs_at(const append_request& m) const;
  bool same_history(node_id from, const append_request& m);
  index_t compares_first(const append_request& m);

  // -- the log --
  void add(entry e);
  bool follows(const append_request& m) const;
  bool take_entries(const append_request& m);
  index_t durable() const; // of the own copy
  void forget();

  // -- leading --
  /// The highest value that a majority of the voters has.
  uint64_t majority_has(uint64_t own, uint64_t (*of)(const progress&)) const;
  void lead_members();
  void heartbeat();
  void send_append(node_id to, progress& f);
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
  entry_log log_;
  membership membership_;
  queen::raft::role role_ = role::follower;
  node_id leader_ = 0;
  index_t commit_ = 0;
  index_t handed_over_ = 0;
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

  // Ticks. They begin with an election timeout, so that 0 is long ago.
  uint64_t now_;
  uint64_t silent_until_; // no votes before, section 4.2.3
  uint64_t campaign_at_ = 0;
  uint64_t answered_at_ = 0; // a leader, before the disk was done

  bool founder_ = false;

  // Of a node that may have lost data.
  term_t restored_term_ = 0;
  bool recovers_ = false;
  bool data_lost_ = false;
  uint64_t mute_until_ = 0;            // answers no leader before
  uint64_t say_recovering_at_ = 0;     // next time
  std::map<node_id, voter_log> heard_; // since there was a leader
  // No other voter can have more that is committed; 0: not known.
  node_id source_ = 0;
  index_t source_last_ = 0; // of its log, when it was found
  term_t others_term_ = 0;  // somebody else may have led that one
  struct {
    term_t term = 0;
    index_t upto = 0; // 0: not known
  } missing_; // what this node may have forgotten, by the leader of that term

  // Of the leader that was heard last.
  index_t leader_commit_ = 0;
  term_t compared_ = 0;   // its log with this node's
  index_t comparing_ = 0; // the entry that was asked for; 0: none
  struct {
    node_id id = 0; // 0: none
    term_t term = 0;
    uint64_t since = 0;
    index_t differs_at = 0;
  } stranger_;

  // Of a candidate: who would vote for it, and who has in this term.
  std::set<node_id> trials_;
  std::set<node_id> votes_;

  // Of a leader.
  std::map<node_id, progress> followers_;
  index_t term_start_ = 0;    // its first entry
  uint64_t begins_since_ = 0; // leader: nothing of its term is committed
  uint64_t heartbeat_at_ = 0;
  uint64_t roomy_at_ = 0; // when the log last was within its bound
  std::deque<waiting_read> reads_;
  uint64_t round_ = 0;
  node_id transfer_to_ = 0;
  bool transfer_sent_ = false;
  uint64_t transfer_until_ = 0;
  bool lease_over_ = false; // for the rest of the term
};

} // namespace queen::raft
