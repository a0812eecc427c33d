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

} // namespace queen::actors
