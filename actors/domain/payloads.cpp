#include "actors/domain/payloads.hpp"

#include "actors/domain/decryption_error.hpp"

#include <algorithm>

namespace queen::domain {

using persistence::payload_key;
using persistence::payload_key_ptr;

namespace {

/// Visits every payload of a reply until `visit` returns false.
template <class Visitor>
bool for_each_payload(pop_reply& response, Visitor visit) {
  return std::all_of(response.partitions.begin(), response.partitions.end(),
                     [&](auto& partition) {
                       return std::all_of(partition.messages.begin(),
                                          partition.messages.end(), visit);
                     }) &&
         std::all_of(response.state.begin(), response.state.end(),
                     [&](auto& state) { return visit(state.value); });
}
template <class Visitor>
bool for_each_payload(watch_reply& response, Visitor visit) {
  return std::all_of(response.rows.begin(), response.rows.end(),
                     [&](auto& row) { return visit(row.value); });
}
template <class Visitor>
bool for_each_payload(steps_reply& response, Visitor visit) {
  auto batch =
    response.next ? std::get_if<pop_reply>(&*response.next) : nullptr;
  return !batch || for_each_payload(*batch, visit);
}
template <class Visitor>
bool for_each_payload(fetch_reply& response, Visitor visit) {
  return std::all_of(
    response.entries.begin(), response.entries.end(), [&](auto& entry) {
      return std::all_of(entry.records.begin(), entry.records.end(), visit);
    });
}
template <class Visitor>
bool for_each_payload(peek_timer_reply& response, Visitor visit) {
  return !response.timer || visit(response.timer->payload);
}
template <class Visitor>
bool for_each_payload(list_timers_reply& response, Visitor visit) {
  return std::all_of(response.rows.begin(), response.rows.end(),
                     [&](auto& timer) { return visit(timer.payload); });
}
template <class Reply, class Visitor>
bool for_each_payload(Reply&, Visitor) {
  return true;
}

std::string_view payload_of(const message_view& message) {
  return message.payload;
}
std::string_view payload_of(const std::string& payload) {
  return payload;
}

/// The `decryption_error` that the leader has met in a transaction or a step.
template <class Reply>
std::optional<error> leaders_decryption_error(const Reply&) {
  return std::nullopt;
}
std::optional<error> leaders_decryption_error(const error& failure) {
  return is_decryption_error(failure) ? std::optional{failure} : std::nullopt;
}
std::optional<error>
leaders_decryption_error(const transaction_reply& outcome) {
  if (outcome.reason != abort_reason::internal)
    return std::nullopt;
  return leaders_decryption_error(error{errc::internal, outcome.error});
}
std::optional<error> leaders_decryption_error(const steps_reply& steps) {
  for (const auto& outcome : steps.results)
    if (auto failure = std::visit(
          [](auto& typed) { return leaders_decryption_error(typed); }, outcome))
      return failure;
  return std::nullopt;
}

} // namespace

payload_state decrypt_payload(message_view& message,
                              const payload_key_ptr& key) {
  if (!payload_key::is_encrypted(message.payload))
    return payload_state::plain;
  auto plain = persistence::plaintext_of(key, message.payload);
  auto headers = persistence::plaintext_of(key, message.headers);
  if (!plain || !headers)
    return payload_state::key_missing;
  struct buffers {
    std::string payload, headers;
    std::shared_ptr<const void>
      other_fields; // keeps the message's other views alive
  };
  auto owner = std::make_shared<const buffers>(
    buffers{std::move(*plain), std::move(*headers), std::move(message.owner)});
  message.payload = owner->payload;
  message.headers = owner->headers;
  message.owner = owner;
  return payload_state::decrypted;
}

payload_state decrypt_payload(std::string& payload,
                              const payload_key_ptr& key) {
  if (!payload_key::is_encrypted(payload))
    return payload_state::plain;
  auto plain = persistence::plaintext_of(key, payload);
  if (!plain)
    return payload_state::key_missing;
  payload = std::move(*plain);
  return payload_state::decrypted;
}

error decryption_error(std::string_view encrypted) {
  std::string detail{cannot_decrypt};
  if (const auto id = payload_key::named_key(encrypted))
    detail += "; add the key with id " + persistence::key_id_text(*id) +
              " to QUEEN_ENCRYPTION_KEY_ACCEPTED";
  return {errc::internal, std::move(detail)};
}

result<void> decrypt_value(std::string& value, const payload_key_ptr& key) {
  if (decrypt_payload(value, key) == payload_state::key_missing)
    return decryption_error(value);
  return {};
}

result<void> decrypt_values(kv_result& read, const payload_key_ptr& key) {
  for (auto& row : read.rows)
    TRY(decrypt_value(row.value, key));
  return decrypt_value(read.value, key);
}

void decrypt_error_text(std::string& text, const payload_key_ptr& key) {
  const auto encrypted = error_ciphertext(text);
  if (encrypted.empty())
    return;
  auto plain = persistence::plaintext_of(key, encrypted);
  text = plain ? std::move(*plain) : decryption_error(encrypted).detail;
}

result<reply> decode_stored_reply(std::string stored,
                                  const payload_key_ptr& key) {
  if (stored.starts_with(encrypted_reply_mark))
    TRY(decrypt_value(stored.erase(0, 1), key));
  return decode_reply(std::make_shared<const std::string>(std::move(stored)));
}

std::optional<decrypted_reply>
with_decrypted_payloads(const reply& response, const payload_key_ptr& key) {
  // Workers blame a failed step on its message, which would become a dead
  // letter. They resend a failed request until the key is back.
  if (auto failure = std::visit(
        [](auto& typed) { return leaders_decryption_error(typed); }, response))
    return decrypted_reply{std::move(*failure), true};
  bool readable = std::visit(
    [](auto& response) {
      // Nothing is modified here, but the visitors take mutable references.
      auto& mutable_response =
        const_cast<std::remove_cvref_t<decltype(response)>&>(response);
      return for_each_payload(mutable_response, [](auto& payload) {
        return !payload_key::is_encrypted(payload_of(payload));
      });
    },
    response);
  if (readable)
    return std::nullopt;
  auto out = response;
  std::optional<error> failure;
  const auto decrypt = [&](auto& payload) {
    if (decrypt_payload(payload, key) == payload_state::key_missing)
      failure = decryption_error(payload_of(payload));
    return !failure;
  };
  std::visit([&](auto& typed) { for_each_payload(typed, decrypt); }, out);
  if (!failure)
    return decrypted_reply{std::move(out)};
  // The steps may have committed, so the client still needs their results.
  if (auto* steps = std::get_if<steps_reply>(&out))
    steps->next = std::move(*failure);
  else
    out = std::move(*failure);
  return decrypted_reply{std::move(out), true};
}

} // namespace queen::domain
