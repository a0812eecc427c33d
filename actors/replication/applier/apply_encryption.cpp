// Applies changes of the active key, and the rewriting of KV values under it.
// Nothing here decrypts, so every replica stores the same bytes.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/meta_rows.hpp"

namespace queen::actors {

using namespace domain;

namespace {

result<std::optional<rewrite_progress>>
read_rewrite_progress(const apply_batch& batch) {
  return batch.rows.read(key::meta(encrypt_all_row), decode_rewrite_progress);
}

void put_rewrite_progress(apply_batch& batch,
                          const rewrite_progress& progress) {
  batch.rows.put(key::meta(encrypt_all_row), encode(progress, batch.level));
}

result<void> restart_rewrite(apply_batch& batch, uint32_t replaced_key) {
  const auto previous = TRY(read_rewrite_progress(batch));
  if (!previous)
    return {};
  rewrite_progress restarted;
  restarted.pass = previous->pass + 1;
  restarted.old_keys = previous->old_keys;
  std::erase(restarted.old_keys, replaced_key);
  restarted.old_keys.push_back(replaced_key);
  put_rewrite_progress(batch, restarted);
  return {};
}

} // namespace

// See verify_key_proof for the check.
result<void> apply_effect(apply_context& context,
                          const check_payload_key& effect) {
  using persistence::payload_key;
  auto& rows = context.batch.rows;
  const auto row_key = key::meta(payload_key_row);
  const auto stored = rows.get(row_key);
  // Only named ciphertext replaces a proof.
  if (stored && !payload_key::is_named(effect.sealed))
    return {};
  rows.put(row_key, effect.sealed);
  const auto replaced = payload_key::named_key(stored.value_or(""));
  if (replaced && replaced != payload_key::named_key(effect.sealed))
    return restart_rewrite(context.batch, *replaced);
  return {};
}

result<void> apply_effect(apply_context& context, const encrypt_all&) {
  if (!context.batch.rows.get(key::meta(encrypt_all_row)))
    put_rewrite_progress(context.batch, {});
  return {};
}

result<void> apply_effect(apply_context& context,
                          const rewrite_values& effect) {
  auto& batch = context.batch;
  for (const auto& rewritten : effect.values) {
    auto row = TRY(batch.rows.read(rewritten.row_key, decode_kv));
    if (!row || row->version != rewritten.version)
      continue;
    row->value = rewritten.value.view;
    batch.rows.put(rewritten.row_key, encode_inline(*row, batch.level));
  }
  const auto progress = TRY(read_rewrite_progress(batch));
  if (progress && progress->pass == effect.progress.pass)
    put_rewrite_progress(batch, effect.progress);
  return {};
}

} // namespace queen::actors
