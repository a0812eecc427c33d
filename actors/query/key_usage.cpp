#include "actors/query/key_usage.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"

namespace queen::actors::queries {

result<void> count_key_usage(const persistence::store& store,
                             key_usage& usage) {
  auto count = [&](std::string_view payload,
                   uint64_t key_usage::counts::*kind) {
    if (!persistence::payload_key::is_encrypted(payload)) {
      ++(usage.plaintext.*kind);
      return;
    }
    const auto key = store.payload_key
                       ? store.payload_key->key_of(payload)
                       : persistence::payload_key::named_key(payload);
    auto& counts = key ? usage.keys[*key] : usage.unidentified;
    ++(counts.*kind);
  };
  if (const auto proof = stored_key_proof(store))
    count(*proof, &key_usage::counts::active_groups);

  // A table's prefix is the first byte of its keys.
  const auto blocks = domain::key::appends_of_queue(0).substr(0, 1);
  const auto dead_letters = domain::key::dead_letters_of(0).substr(0, 1);
  const auto timers = domain::key::timers_of({}, {}).substr(0, 1);
  const auto values = domain::key::kv_of({}, {}).substr(0, 1);
  const auto traces = domain::key::traces_of_partition({}, 0).substr(0, 1);
  const auto replies = domain::key::outcomes_of(0).substr(0, 1);
  const auto kept_replies = domain::key::kept_outcome({}).substr(0, 1);
  // One cursor, because payloads move between these tables.
  const auto rows = store.scan(std::min({blocks, dead_letters, timers, values,
                                         traces, replies, kept_replies}),
                               {});
  auto within = [&](const std::string& table) {
    return rows->valid() && rows->key().starts_with(table);
  };
  for (rows->seek(blocks); within(blocks); rows->next()) {
    const auto block = TRY(domain::append_block::parse(
      persistence::shared_row{std::string{rows->value()}}, 0));
    for (uint32_t i = 0; i < block->count(); ++i)
      count(domain::append_block::view(block, i).payload,
            &key_usage::counts::messages);
  }
  for (rows->seek(dead_letters); within(dead_letters); rows->next())
    count(domain::stored_row<domain::dead_letter_row>(rows->value()).payload,
          &key_usage::counts::dead_letters);
  for (rows->seek(timers); within(timers); rows->next())
    count(domain::stored_row<domain::timer_record>(rows->value()).payload.view,
          &key_usage::counts::timers);
  for (rows->seek(values); within(values); rows->next())
    if (is_encrypted_row(rows->key()))
      count(domain::stored_row<domain::kv_row>(rows->value()).value,
            &key_usage::counts::values);
  for (rows->seek(traces); within(traces); rows->next())
    count(domain::stored_row<domain::trace_row>(rows->value()).record.data.view,
          &key_usage::counts::traces);
  for (const auto& table : {replies, kept_replies})
    for (rows->seek(table); within(table); rows->next())
      count(
        domain::reply_ciphertext(
          domain::stored_row<domain::outcome_row>(rows->value()).encoded_reply),
        &key_usage::counts::replies);
  return {};
}

} // namespace queen::actors::queries
