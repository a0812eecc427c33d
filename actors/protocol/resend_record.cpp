#include "actors/protocol/resend_record.hpp"

#include "actors/domain/outcomes.hpp"
#include "actors/protocol/dedup_marks.hpp"
#include "actors/protocol/events.hpp"

#include <boost/algorithm/hex.hpp>

namespace queen::actors {

namespace {

std::string_view mark_item(resend_record::stage reached) {
  return reached == resend_record::stage::complete ? "reply" : "part";
}

} // namespace

resend_record::resend_record(context_ptr context, const request& received)
  : context_(std::move(context)),
    tenant_(std::visit([](const auto& body) { return body.tenant; },
                       *received.command)),
    id_(received.resend_id) {}

void resend_record::add_to(std::vector<domain::kv_op>& operations,
                           stage reached, const domain::reply& reply) const {
  if (id_.nil())
    return;
  auto mark = dedup_marks{*context_->store, tenant_, id_}.put(
    mark_item(reached), outcomes::kept_us / domain::second_us);
  // Every KV value is JSON.
  mark.value = domain::slice::own(
    '"' + boost::algorithm::hex(domain::encode(reply)) + '"');
  operations.push_back(std::move(mark));
}

void resend_record::add_to(std::vector<domain::effect>& effects,
                           const domain::reply& complete_reply) const {
  std::vector<domain::kv_op> marks;
  add_to(marks, stage::complete, complete_reply);
  add_effects(effects, marks);
}

void resend_record::add_effects(std::vector<domain::effect>& effects,
                                const std::vector<domain::kv_op>& marks) const {
  for (const auto& mark : marks)
    effects.emplace_back(
      events::to_effect(mark, tenant_, context_->now(), outcomes::kept_us));
}

std::optional<domain::reply> resend_record::find(stage reached) const {
  if (id_.nil())
    return std::nullopt;
  const auto value =
    dedup_marks{*context_->store, tenant_, id_}.value_of(mark_item(reached));
  if (!value)
    return std::nullopt;
  auto reply = domain::decode_reply(std::make_shared<const std::string>(
    boost::algorithm::unhex(value->substr(1, value->size() - 2))));
  if (!reply)
    throw persistence::read_failure{reply.reason()};
  return std::move(*reply);
}

// It is encoded as the reply that has a count and a position.
void resend_record::add_progress(std::vector<domain::kv_op>& operations,
                                 const progress& reached) const {
  add_to(operations, stage::partial,
         domain::cancel_jobs_reply{reached.count, reached.position});
}

void resend_record::add_progress(std::vector<domain::effect>& effects,
                                 const progress& reached) const {
  std::vector<domain::kv_op> marks;
  add_progress(marks, reached);
  add_effects(effects, marks);
}

std::optional<resend_record::progress> resend_record::find_progress() const {
  const auto stored = find(stage::partial);
  if (!stored)
    return std::nullopt;
  const auto& [count, position] = std::get<domain::cancel_jobs_reply>(*stored);
  return progress{count, position};
}

domain::uuid resend_record::part_id(std::string_view name) const {
  if (id_.nil())
    return {};
  const auto text = to_string(id_) + std::string{name};
  const uint64_t high = domain::id_hash(text),
                 low = domain::id_hash('/' + text);
  domain::uuid id;
  for (size_t i = 0; i < 8; ++i) {
    id.bytes[i] = static_cast<uint8_t>(high >> (8 * i));
    id.bytes[8 + i] = static_cast<uint8_t>(low >> (8 * i));
  }
  return id;
}

} // namespace queen::actors
