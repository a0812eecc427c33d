#include "actors/transaction/transaction_state.hpp"

#include "actors/domain/ack_rejections.hpp"
#include "actors/domain/text.hpp"
#include "config/ensure.hpp"

#include <algorithm>
#include <tuple>

namespace queen::actors {

using domain::abort_reason;

namespace {

// A short reply omits the value that an applied put has just written.
void drop_echoed_value(domain::kv_result& result) {
  if (result.applied && result.kind != domain::kv_op_kind::incr)
    result.value.clear();
}

// KV and the timer wheel each vote on all operations of their kind. Their
// results are moved, unless the votes are const.
template <class Votes>
void collect_state_results(Votes& votes, domain::transaction_reply& result) {
  for (auto& received : votes) {
    if (!received.kv.empty())
      result.kv = std::move(received.kv);
    if (!received.timers.empty())
      result.timers = std::move(received.timers);
  }
}

} // namespace

transaction_state::transaction_state(voted_command command,
                                     std::vector<participant_plan> participants,
                                     std::vector<domain::effect> preamble)
  : command_(std::move(command)), participants_(std::move(participants)),
    preamble_(std::move(preamble)), votes_(participants_.size()),
    missing_(participants_.size()) {
  if (transaction() && transaction()->explain)
    took_us_.resize(participants_.size());
}

const domain::transaction* transaction_state::transaction() const {
  auto found = std::get_if<transaction_ptr>(&command_);
  return found ? found->get() : nullptr;
}

void transaction_state::add(vote received, int64_t took_us) {
  const auto slot = received.slot;
  ENSURE(slot < votes_.size() && missing_ > 0);
  if (!took_us_.empty())
    took_us_[slot] = took_us;
  if (received.extended.renewed > 0)
    for (auto& effect : received.effects)
      if (auto cursor = std::get_if<domain::put_cursor>(&effect))
        received.extended.partitions.push_back(cursor->partition);
  if (transaction() && transaction()->short_reply)
    std::for_each(received.kv.begin(), received.kv.end(), drop_echoed_value);
  votes_[slot] = std::move(received);
  --missing_;
}

// -- the decision -------------------------------------------------------------

// The kinds are declared in the order in which their rejections win.
// A duplicate wins over a full queue, which would make the client resend it.
const vote* transaction_state::first_rejection() const {
  auto rank = [this](const vote& rejection) {
    auto& participant = participants_[rejection.slot];
    return std::tuple{rejection.checked_last, participant.kind,
                      rejection.reason == abort_reason::queue_full,
                      participant.items.empty() ? UINT32_MAX
                                                : participant.items.front()};
  };
  const vote* first = nullptr;
  for (auto& candidate : votes_)
    if (candidate.reason != abort_reason::none &&
        (!first || rank(candidate) < rank(*first)))
      first = &candidate;
  return first;
}

// A lease that covers several partitions is live while it holds any of them.
const std::string* transaction_state::lost_required_lease() const {
  if (!transaction() || transaction()->required_leases.empty())
    return nullptr;
  std::vector<domain::uuid> live;
  for (auto& received : votes_)
    if (!received.live_lease.nil())
      live.push_back(received.live_lease);
  std::sort(live.begin(), live.end());
  for (auto& text : transaction()->required_leases) {
    auto id = domain::parse_uuid(text);
    if (!id || !std::binary_search(live.begin(), live.end(), *id))
      return &text;
  }
  return nullptr;
}

transaction_state::decision transaction_state::decide() {
  ENSURE(has_all_votes());
  decision result;
  for (auto& received : votes_)
    result.on_planned = result.on_planned || received.on_planned;
  auto rejection = first_rejection();
  const bool ack_rejected =
    rejection && participants_[rejection->slot].kind == participant_kind::lease;
  if (auto lost = ack_rejected ? nullptr : lost_required_lease()) {
    constexpr size_t quoted_bytes_max = 64;
    lost_lease_id_ =
      lost->substr(0, domain::utf8_prefix_size(*lost, quoted_bytes_max));
    return result;
  }
  if (rejection) {
    rejected_slot_ = rejection->slot;
    return result;
  }
  result.commit = true;
  // A transaction's preamble only accompanies its participants' effects.
  if (std::holds_alternative<move_group_ptr>(command_) ||
      std::any_of(votes_.begin(), votes_.end(),
                  [](auto& received) { return !received.effects.empty(); }))
    result.effects = std::move(preamble_);
  size_t effects = result.effects.size();
  for (auto& received : votes_)
    effects += received.effects.size();
  result.effects.reserve(effects + 1); // the stored outcome may follow
  for (auto& received : votes_) {
    received.first_effect = static_cast<uint32_t>(result.effects.size());
    received.effect_count = static_cast<uint32_t>(received.effects.size());
    for (auto& effect : std::exchange(received.effects, {}))
      result.effects.push_back(std::move(effect));
  }
  return result;
}

// -- replies ------------------------------------------------------------------

domain::reply transaction_state::reply(const applied_entry* entry) {
  if (std::holds_alternative<extend_lease_ptr>(command_))
    return extended();
  if (std::holds_alternative<move_group_ptr>(command_))
    return moved();
  if (transaction()->explain)
    return explained();
  if (rejected_slot_ || lost_lease_id_)
    return aborted();
  std::vector<domain::offset_t> first_offsets;
  if (entry && !transaction()->short_reply)
    for (auto& appended : entry->appends)
      first_offsets.push_back(appended.first);
  auto result = transaction()->short_reply ? committed_short()
                                           : committed(first_offsets, nullptr);
  collect_state_results(votes_, result);
  return result;
}

domain::put_outcome
transaction_state::outcome(domain::time_us expires_at) const {
  const auto& command = *transaction();
  domain::put_outcome stored;
  auto result =
    command.short_reply ? committed_short() : committed({}, &stored.appends);
  collect_state_results(votes_, result);
  stored.fingerprint = command.fingerprint;
  if (command.fingerprint != 0) {
    result.first_request_id = command.request_id;
    stored.ends_at = expires_at;
  }
  stored.encoded_reply =
    domain::slice::own(encode(domain::reply{std::move(result)}));
  return stored;
}

std::optional<uint32_t>
transaction_state::failed_index(const vote& rejection) const {
  if (!rejection.failed_item)
    return std::nullopt;
  const auto& command = *transaction();
  const auto kind = participants_[rejection.slot].kind;
  size_t index = *rejection.failed_item;
  if (kind > participant_kind::lease)
    index += command.acks.size();
  if (kind > participant_kind::partition)
    index += command.pushes.size();
  if (kind > participant_kind::kv)
    index += command.kv.size();
  return static_cast<uint32_t>(index);
}

domain::transaction_reply transaction_state::aborted() const {
  domain::transaction_reply result;
  if (lost_lease_id_) {
    result.reason = abort_reason::rejected_ack;
    result.error = std::string{domain::ack_rejection::invalid_lease} +
                   " in requiredLeases: " + *lost_lease_id_;
  } else if (rejected_slot_) {
    auto& rejection = votes_[*rejected_slot_];
    result.reason = rejection.reason;
    result.error = rejection.error;
    result.failed_kv = rejection.failed_kv;
    if (rejection.lost)
      result.lost = *rejection.lost;
    result.failed_index = failed_index(rejection);
  }
  return result;
}

domain::transaction_reply transaction_state::explained() const {
  auto result = aborted();
  for (auto& received : votes_) {
    auto& view =
      result.votes.emplace_back(describe(participants_[received.slot]));
    view.reason = received.reason;
    view.took_us = took_us_[received.slot];
  }
  if (lost_lease_id_)
    result.votes.push_back({*lost_lease_id_,
                            std::string{name_of(participant_kind::lease)},
                            abort_reason::rejected_ack, 0});
  return result;
}

// `first_offsets` are where the entry's appends begin. Before the entry has
// applied they are unknown: offsets are then relative, and `append_numbers`
// receives the 1-based number of each push's append.
domain::transaction_reply
transaction_state::committed(const std::vector<domain::offset_t>& first_offsets,
                             std::vector<uint32_t>* append_numbers) const {
  const auto& command = *transaction();
  domain::transaction_reply result;
  result.acks.resize(command.acks.size());
  result.pushes.resize(command.pushes.size());
  if (append_numbers)
    append_numbers->resize(command.pushes.size());
  uint32_t appends = 0; // they apply in the order of the votes
  for (auto& received : votes_) {
    auto& items = participants_[received.slot].items;
    for (size_t i = 0; i < received.acks.size(); ++i)
      result.acks[items[i]] = received.acks[i];
    domain::offset_t first = 0;
    if (std::any_of(received.pushes.begin(), received.pushes.end(),
                    [](auto& pushed) { return !pushed.duplicate; })) {
      ENSURE(append_numbers || appends < first_offsets.size());
      first = append_numbers ? 0 : first_offsets[appends];
      ++appends;
    }
    for (size_t i = 0; i < received.pushes.size(); ++i) {
      auto& pushed = received.pushes[i];
      const bool in_entry = !pushed.duplicate || pushed.in_call;
      result.pushes[items[i]] = {pushed.duplicate, pushed.message_id,
                                 in_entry ? first + pushed.ordinal
                                          : pushed.offset};
      if (append_numbers)
        (*append_numbers)[items[i]] = in_entry ? appends : 0;
    }
  }
  // An ack on which nobody voted names a partition that the tenant lacks.
  for (auto& ack : result.acks)
    if (!ack.success && ack.error.empty())
      ack.error = domain::ack_rejection::unknown_partition;
  return result;
}

domain::transaction_reply transaction_state::committed_short() const {
  domain::transaction_reply result;
  auto& counts = result.counts.emplace();
  for (auto& received : votes_) {
    for (auto& ack : received.acks) {
      ++counts.acked;
      counts.dead_lettered += ack.dlq ? 1 : 0;
      counts.also_completed += ack.also_completed;
    }
    for (auto& pushed : received.pushes)
      ++(pushed.duplicate ? counts.duplicate : counts.pushed);
  }
  return result;
}

domain::extend_reply transaction_state::extended() const {
  domain::extend_reply result;
  for (auto& received : votes_) {
    auto& part = received.extended;
    result.renewed += part.renewed;
    result.expires_at = std::max(result.expires_at, part.expires_at);
    result.partitions.insert(result.partitions.end(), part.partitions.begin(),
                             part.partitions.end());
  }
  if (result.renewed == 0)
    result.error = "unknown or expired lease";
  return result;
}

domain::count_reply transaction_state::moved() const {
  auto count = std::count_if(votes_.begin(), votes_.end(),
                             [](auto& received) { return received.moved; });
  return {true, static_cast<uint64_t>(count)};
}

// -- inspection ---------------------------------------------------------------

domain::vote_view
transaction_state::describe(const participant_plan& participant) const {
  std::string kind{name_of(participant.kind)};
  const auto* command = transaction();
  if (!command || participant.items.empty())
    return {participant.name, std::move(kind)};
  const auto item = participant.items.front();
  switch (participant.kind) {
  case participant_kind::lease:
    return {std::to_string(command->acks[item].partition) + "/" +
              command->acks[item].group,
            std::move(kind)};
  case participant_kind::partition:
    return {command->pushes[item].queue + "/" + command->pushes[item].partition,
            std::move(kind)};
  case participant_kind::kv:
    return {"kv", std::move(kind)};
  case participant_kind::timer_wheel:
    return {"timer_wheel", std::move(kind)};
  }
  return {};
}

std::vector<domain::vote_view> transaction_state::votes(size_t limit) const {
  std::vector<domain::vote_view> views;
  for (const bool rejections : {true, false})
    for (auto& received : votes_) {
      if (views.size() == limit)
        return views;
      if (rejections == (received.reason != abort_reason::none))
        views.emplace_back(describe(participants_[received.slot])).reason =
          received.reason;
    }
  return views;
}

std::vector<inspection_fields>
transaction_state::inspect_votes(size_t limit) const {
  std::vector<inspection_fields> rows;
  for (const bool missing : {true, false})
    for (size_t slot = 0; slot < votes_.size(); ++slot) {
      if (rows.size() == limit)
        return rows;
      auto& received = votes_[slot];
      if (missing != (received.sequence == 0)) // sequences start at 1
        continue;
      auto view = describe(participants_[slot]);
      auto& row = rows.emplace_back();
      row.text("actor", view.actor).text("kind", view.kind);
      if (missing)
        row.null("vote");
      else
        row.text("vote", received.reason == abort_reason::none ? "yes" : "no");
      if (!received.error.empty())
        row.text("error", received.error);
    }
  return rows;
}

} // namespace queen::actors
