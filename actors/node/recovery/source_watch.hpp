// Looks for proof that other members hold the data of a corrupt node, before
// that node moves a file. The node only listens meanwhile: leaders send it
// appends, and candidates send it the ends of their logs. As it reports
// nothing, members without data keep waiting for it and found no new cluster.
// One thread at a time.

#pragma once

#include "actors/node/recovery/repair_plan.hpp"
#include "actors/protocol/format_agreement.hpp"
#include "raft/messages.hpp"

namespace queen::actors {

class source_watch {
public:
  /// `configured` stands in for a membership that the survey could not read.
  source_watch(directory_survey survey, const raft::members& configured,
               int64_t election_us);

  void on_announcement(raft::node_id from, announcement announced);
  void on_message(uint32_t group, const raft::message& message, int64_t now_us);

  /// Every Raft group has shown a source.
  bool proven() const;
  /// What is missing, and what an operator can do. Precondition: not proven.
  std::string report() const;
  const directory_survey& survey() const { return survey_; }

private:
  struct watched_group {
    std::set<raft::node_id> voters;
    bool proven = false;
    std::map<raft::node_id, raft::log_position> logs;
    std::set<raft::node_id> complete_logs; // of voters that lost no data
    raft::term_t leader_term = 0;
    int64_t leader_since_us = 0;
  };

  bool is_foreign(raft::node_id node) const;
  void on_append(uint32_t group, raft::term_t term, int64_t now_us);
  void on_log_report(uint32_t group, raft::node_id from,
                     raft::log_position last);

  directory_survey survey_;
  int64_t election_us_;
  std::vector<watched_group> groups_;
  std::map<raft::node_id, announcement> announcements_;
};

} // namespace queen::actors
