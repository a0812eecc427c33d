#include "actors/query/key_usage.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/meta_rows.hpp"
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
  const bool encrypts_texts =
    stored_rewrite_progress(store) &&
    domain::read_row<uint64_t>(store, domain::key::meta(level_row)) >=
      uint64_t{feature::encrypted_texts};
  const auto count_headers = [&](std::string_view headers) {
    if (encrypts_texts && !headers.empty())
      count(headers, &key_usage::counts::texts);
  };
  const auto count_error = [&](std::string_view text) {
    if (encrypts_texts && !text.empty())
      count(domain::error_ciphertext(text), &key_usage::counts::texts);
  };
  if (const auto proof = stored_key_proof(store))
    count(*proof, &key_usage::counts::active_groups);

  // A table's prefix is the first byte of its keys.
  const auto blocks = domain::key::appends_of_queue(0).substr(0, 1);
  const auto dead_letters = domain::key::dead_letters_of(0).substr(0, 1);
  const auto cursors = domain::key::cursors_of(0, {}).substr(0, 1);
  const auto timers = domain::key::timers_of({}, {}).substr(0, 1);
  const auto values = domain::key::kv_of({}, {}).substr(0, 1);
  const auto traces = domain::key::traces_of_partition({}, 0).substr(0, 1);
  const auto replies = domain::key::outcomes_of(0).substr(0, 1);
  const auto kept_replies = domain::key::kept_outcome({}).substr(0, 1);
  // One cursor, because payloads move between these tables.
  const auto rows =
    store.scan(std::min({blocks, cursors, dead_letters, timers, values, traces,
                         replies, kept_replies}),
               {});
  auto within = [&](const std::string& table) {
    return rows->valid() && rows->key().starts_with(table);
  };
  for (rows->seek(blocks); within(blocks); rows->next()) {
    const auto block = TRY(domain::append_block::parse(
      persistence::shared_row{std::string{rows->value()}}, 0));
    for (uint32_t i = 0; i < block->count(); ++i) {
      const auto message = domain::append_block::view(block, i);
      count(message.payload, &key_usage::counts::messages);
      count_headers(message.headers);
    }
  }
  for (rows->seek(cursors); encrypts_texts && within(cursors); rows->next()) {
    const auto cursor =
      domain::stored_row<domain::cursor_record>(rows->value());
    count_error(cursor.last_error);
    if (cursor.end)
      count_error(cursor.end->error);
  }
  for (rows->seek(dead_letters); within(dead_letters); rows->next()) {
    const auto letter =
      domain::stored_row<domain::dead_letter_row>(rows->value());
    count(letter.payload, &key_usage::counts::dead_letters);
    count_headers(letter.headers);
    count_error(letter.error);
  }
  for (rows->seek(timers); within(timers); rows->next()) {
    const auto timer = domain::stored_row<domain::timer_record>(rows->value());
    count(timer.payload.view, &key_usage::counts::timers);
    count_headers(timer.headers);
    count_error(timer.last_error);
  }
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
