// The diagnostic rules about nodes, their disks and their Raft groups.

#pragma once

#include "actors/diagnostics/rules/rules.hpp"

namespace queen::actors::diagnostics {

bool has_backup_schedule(const node_facts& node);
bool has_archive(const node_facts& node);
bool has_certificates(const node_facts& node);
bool has_stalled_disk(const node_facts& node);
bool is_lagging(const node_facts& node);
bool has_claimants(const node_facts& node);
bool has_failed_links(const node_facts& node);
bool has_differing_voters(const facts& input);

void find_leaderless(const facts& input, std::vector<finding>& out);
void find_quorum_at_risk(const facts& input, std::vector<finding>& out);
void find_stalled_disks(const facts& input, std::vector<finding>& out);
void find_lagging_voters(const facts& input, std::vector<finding>& out);
void find_earlier_clusters(const facts& input, std::vector<finding>& out);
void find_failed_links(const facts& input, std::vector<finding>& out);
void find_differing_voters(const facts& input, std::vector<finding>& out);
void find_missing_nodes(const facts& input, std::vector<finding>& out);
void find_full_disks(const facts& input, std::vector<finding>& out);
void find_slow_nodes(const facts& input, std::vector<finding>& out);
void find_restarts(const facts& input, std::vector<finding>& out);
void find_overdue_backups(const facts& input, std::vector<finding>& out);
void find_archive_problems(const facts& input, std::vector<finding>& out);
void find_unauthenticated(const facts& input, std::vector<finding>& out);
bool was_restored_recently(const facts& input);
void find_recent_restore(const facts& input, std::vector<finding>& out);
void find_manual_clock(const facts& input, std::vector<finding>& out);
void find_disks_full_today(const facts& input, std::vector<finding>& out);
void find_disks_full_soon(const facts& input, std::vector<finding>& out);
void find_certificates_expiring_now(const facts& input,
                                    std::vector<finding>& out);
void find_certificates_expiring_soon(const facts& input,
                                     std::vector<finding>& out);

} // namespace queen::actors::diagnostics
