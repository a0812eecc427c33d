// One consumer group in a partition of ten messages, for the tests of leases.

#pragma once

#include "actors/domain/feature_levels.hpp"
#include "actors/lease/lease_state.hpp"
#include "tests/unit/actors/committed.hpp"

#include <map>

namespace queen::test {

using namespace domain;
using actors::lease_state;

constexpr time_us start = 1000 * second;
inline const uuid first_lease = uuid_of(1), second_lease = uuid_of(2);

inline std::string text(const uuid& id) {
  return std::string{view_of(text_of(id))};
}

// m0, m1, ... at offsets 0, 1, ...
class messages : public actors::message_lookup {
public:
  explicit messages(offset_t count) : count_(count) {}
  std::optional<offset_t> find_last(std::string_view id, offset_t from,
                                    offset_t to) override {
    return find_first(id, from, to);
  }
  std::optional<offset_t> find_first(std::string_view id, offset_t from,
                                     offset_t to) override {
    for (auto at = std::min(to, count_); at-- > from;)
      if (id == "m" + std::to_string(at))
        return at;
    return std::nullopt;
  }
  offset_t recognised_from() override { return recognised; }
  offset_t next() override { return count_; }
  uint64_t count(offset_t from, offset_t to) override { return to - from; }
  std::optional<std::string> other_holder(std::string_view) override {
    return std::nullopt;
  }
  offset_t recognised = 0;

private:
  offset_t count_;
};

struct group {
  lease_state state{{1, 1, "g"}, std::nullopt};
  messages stored{10};
  queue_options options;
  time_us now = start;
  format_level level = newest_level;
  std::vector<effect> last;

  void apply(const std::vector<effect>& effects) {
    last = effects;
    for (auto& e : effects)
      if (auto c = std::get_if<put_cursor>(&e))
        state.applied(c->cursor);
  }
  size_t dead_letters() const {
    return static_cast<size_t>(
      std::count_if(last.begin(), last.end(), [](auto& e) {
        return std::holds_alternative<file_dead_letter>(e);
      }));
  }
  uint32_t claim(const uuid& lease, uint32_t batch, bool auto_ack = false) {
    REQUIRE(state.busy_until(options, now) == 0);
    auto range = state.plan_claim({0, 0, batch, options.delivery_limit});
    lease_state::claim_grant grant;
    grant.lease_id = lease;
    grant.from = range.from;
    grant.end = std::min<offset_t>(range.from + range.messages, stored.next());
    grant.expires_at = now + 60 * second;
    grant.auto_ack = auto_ack;
    grant.delivery_limit = options.delivery_limit;
    grant.exact_acks = level >= feature::exact_effects;
    auto granted = state.grant(grant);
    apply(granted.effects);
    return grant.from < granted.seen_below ? granted.attempt : 1;
  }
  static ack_item ack(const std::string& id, ack_status status,
                      std::optional<uuid> lease) {
    ack_item out;
    out.transaction_id = id;
    out.partition = 1;
    out.group = "g";
    out.status = status;
    if (lease)
      out.lease_id = text(*lease);
    return out;
  }
  lease_state::acks_result acks(request_kind kind, std::vector<ack_item> items,
                                std::vector<std::string> required = {}) {
    transaction request;
    request.kind = kind;
    request.request_id = uuid_of(99);
    request.acks = std::move(items);
    request.required_leases = std::move(required);
    auto ordered = actors::with_sorted_leases(request);
    auto out = state.prepare_acks(ordered ? *ordered : request,
                                  all_of(request.acks.size()), options, now,
                                  stored, level);
    if (out.reason == abort_reason::none)
      apply(out.effects);
    else
      CHECK(out.effects.empty());
    return out;
  }
  ack_result plain(const std::string& id, ack_status status,
                   std::optional<uuid> lease) {
    return acks(request_kind::ack, {ack(id, status, lease)}).acks.at(0);
  }
  /// Completes the message and those before it.
  ack_result through(const std::string& id, std::optional<uuid> lease) {
    auto item = ack(id, ack_status::completed, lease);
    item.through = true;
    return acks(request_kind::ack, {item}).acks.at(0);
  }
  abort_reason step(const std::string& id, ack_status status,
                    std::optional<uuid> lease,
                    std::vector<std::string> required = {}) {
    return acks(request_kind::transaction, {ack(id, status, lease)},
                std::move(required))
      .reason;
  }
  offset_t cursor() const { return state.row()->cursor; }
  bool leased() const { return !state.row()->lease_id.nil(); }
};

constexpr auto completed = ack_status::completed;
constexpr auto failed = ack_status::failed;
constexpr auto retry = ack_status::retry;
constexpr auto dlq = ack_status::dlq;

} // namespace queen::test
