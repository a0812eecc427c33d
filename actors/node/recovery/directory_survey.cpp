#include "actors/node/recovery/directory_survey.hpp"

#include "actors/node/directory_layout.hpp"
#include "persistence/log/log_survey.hpp"

namespace queen::actors {

namespace {

/// What the readable records say of one Raft group.
struct logged_group {
  raft::log_position end;
  bool has_end = false;        // the log has an entry or a snapshot record
  bool end_unreadable = false; // a gap follows the last of those
  bool from_first = true;      // no entry before `end` is missing
  raft::log_origin origin = raft::log_origin::unknown;
  std::map<raft::index_t, raft::members> members;

  void add(const persistence::log_append& record) {
    using persistence::record_kind;
    if (record.kind == record_kind::hard_state) {
      origin = raft::origin_from(record.tag);
      return;
    }
    const bool is_entry = record.kind == record_kind::entry;
    from_first = from_first && is_entry && record.index <= end.index + 1;
    end = {record.term, record.index};
    has_end = true;
    end_unreadable = false;
    members.erase(members.lower_bound(is_entry ? record.index : 0),
                  members.end());
    if (is_entry &&
        record.tag == static_cast<uint8_t>(raft::entry_kind::members))
      if (auto named = raft::decode_members(*record.payload))
        members[record.index] = std::move(*named);
  }
};

struct stored_group {
  raft::log_position applied;
  std::optional<raft::members> members;
};

/// Turns corruption into `false`, and passes other errors on.
result<bool> is_intact(const result<void>& outcome) {
  if (outcome || outcome.reason().code == errc::damaged)
    return static_cast<bool>(outcome);
  return outcome.reason();
}

class directory_surveyor {
public:
  directory_surveyor(const node_settings& settings, const node_parts& parts)
    : settings_(settings), parts_(parts), logged_(settings.groups) {}

  result<directory_survey> run() {
    out_.log_intact = TRY(is_intact(read_format()));
    TRY(read_log());
    for (uint32_t g = 0; g < settings_.groups; ++g) {
      auto group = TRY(survey_group(g));
      out_.groups.push_back(std::move(group));
    }
    return std::move(out_);
  }

private:
  result<void> read_format() {
    persistence::directory_format format{*parts_.disk, settings_.directory};
    if (!TRY(format.load()))
      return error{errc::damaged, "FORMAT is missing"};
    out_.cluster = format.cluster();
    if (format.groups() == 0)
      return error{errc::damaged, "FORMAT lists no Raft group"};
    return format.check_groups(settings_.groups);
  }

  result<void> read_log() {
    persistence::log_surveyor surveyor;
    surveyor.on_record = [this](const persistence::log_append& record) {
      if (record.group < logged_.size())
        logged_[record.group].add(record);
      else
        out_.log_intact = false;
    };
    surveyor.on_gap = [this] {
      out_.log_intact = false;
      for (auto& group : logged_)
        group.end_unreadable = true;
    };
    has_first_segment_ = TRY(persistence::survey_log(
      *parts_.disk, log_directory(settings_.directory), surveyor));
    return {};
  }

  /// Fills `stored` if the store opens, even if `verify` then finds a fault.
  result<void> read_store(uint32_t g, bool verify,
                          std::optional<stored_group>& stored) {
    const auto store =
      TRY(parts_.open_store(store_directory(settings_.directory, g)));
    applier_state state{*store};
    TRY(state.load());
    stored_group found{{state.applied_term(), state.applied_index()}, {}};
    if (const auto members = TRY(state.members()))
      found.members = TRY(raft::decode_members(*members));
    if (const auto cluster = TRY(cluster_of(*store));
        out_.cluster.empty() && !cluster.nil())
      out_.cluster = to_string(cluster);
    stored = std::move(found);
    return verify ? store->verify() : result<void>{};
  }

  result<group_survey> survey_group(uint32_t g) {
    const auto& logged = logged_[g];
    const bool whole_log = out_.log_intact && logged.from_first &&
                           (logged.has_end || has_first_segment_);
    // A store that the log covers is small, so verifying it is quick.
    std::optional<stored_group> stored;
    const auto read = persistence::catch_read_failure(
      [&] { return read_store(g, whole_log, stored); });
    group_survey out;
    out.origin = logged.origin;
    out.store_corrupt = !TRY(is_intact(read));
    out.log_covers_store =
      whole_log && (!stored || stored->applied.index <= logged.end.index);
    // Without an entry in the log, an older state of the store may have opened.
    if (!logged.end_unreadable &&
        logged.origin != raft::log_origin::rejoining &&
        (logged.has_end || !out.store_corrupt))
      out.end = stored ? std::max(logged.end, stored->applied) : logged.end;
    if (!logged.members.empty())
      out.members = logged.members.rbegin()->second;
    else if (stored && stored->members)
      out.members = *stored->members;
    else if (stored && stored->applied.index != 0 && out_.log_intact)
      out.members = settings_.members; // they have never changed
    return out;
  }

  const node_settings& settings_;
  const node_parts& parts_;
  std::vector<logged_group> logged_;
  bool has_first_segment_ = false;
  directory_survey out_;
};

} // namespace

result<directory_survey> survey_directory(const node_settings& settings,
                                          const node_parts& parts) {
  return directory_surveyor{settings, parts}.run();
}

} // namespace queen::actors
