#include "net/api/idempotency.hpp"

#include <algorithm>
#include <charconv>

#include <xxhash.h>

namespace queen::net {

namespace {

// Keys are scoped to the tenant.
domain::uuid key_id_of(const domain::uuid& tenant, const std::string& key) {
  auto input = to_string(tenant) + key;
  auto hash = XXH3_128bits(input.data(), input.size());
  domain::uuid out;
  for (size_t i = 0; i < 8; ++i) {
    out.bytes[i] = static_cast<uint8_t>(hash.high64 >> (8 * i));
    out.bytes[8 + i] = static_cast<uint8_t>(hash.low64 >> (8 * i));
  }
  return out;
}

// The command's kind and the path parameters together identify method and path.
uint64_t fingerprint_of(const request_context& request,
                        const domain::transaction& command) {
  auto out = static_cast<uint64_t>(command.kind);
  auto add = [&out](std::string_view part) {
    out = XXH3_64bits_withSeed(part.data(), part.size(), out + part.size());
  };
  if (!command.kv.empty())
    out += static_cast<uint64_t>(command.kv.front().kind) << 8;
  for (auto& name : request.path)
    add(name);
  add(request.query.raw());
  if (request.body)
    add(*request.body);
  return std::max<uint64_t>(out, 1); // 0 means no key
}

} // namespace

bool is_valid_key(std::string_view key) {
  constexpr size_t key_bytes_max = 255;
  return !key.empty() && key.size() <= key_bytes_max &&
         std::all_of(key.begin(), key.end(),
                     [](char c) { return c > ' ' && c <= '~'; });
}

result<void> add_idempotency_key(const request_context& request,
                                 domain::command& command) {
  auto key = request.header("idempotency-key");
  auto transaction = std::get_if<domain::transaction>(&command);
  if (!key || key->empty() || !transaction || transaction->explain)
    return {};
  if (!is_valid_key(*key))
    return error{errc::bad_request,
                 "Idempotency-Key must have 1 to 255 printable characters"};
  transaction->key_id = key_id_of(request.tenant, *key);
  transaction->fingerprint = fingerprint_of(request, *transaction);
  return {};
}

bool set_step_key(domain::transaction& step, const std::string& key,
                  std::string_view body) {
  if (!is_valid_key(key))
    return false;
  constexpr uint64_t step_seed = 0x7374657073; // differs from other routes
  step.key_id = key_id_of(step.tenant, key);
  step.fingerprint = std::max<uint64_t>(
    XXH3_64bits_withSeed(body.data(), body.size(), step_seed), 1);
  return true;
}

domain::uuid replay_id_of(const request_context& request, id_source& ids) {
  const auto key = request.header("idempotency-key");
  if (!key || key->empty())
    return ids.next();
  return key_id_of(request.tenant,
                   *key + " " + std::to_string(fingerprint_of(request, {})));
}

result<domain::attempt_stamp> read_attempt(const request_context& request) {
  domain::attempt_stamp attempt;
  attempt.received_at = request.now;
  const auto header = request.header("queen-attempt");
  if (!header)
    return attempt;
  constexpr std::string_view call_prefix = ";call=";
  const auto* end = header->data() + header->size();
  const auto parsed = std::from_chars(header->data(), end, attempt.number);
  const std::string_view call{parsed.ptr,
                              static_cast<size_t>(end - parsed.ptr)};
  const bool has_call = call.starts_with(call_prefix) &&
                        is_valid_key(call.substr(call_prefix.size()));
  if (attempt.number == 0 || (!call.empty() && !has_call))
    return error{errc::bad_request,
                 "Queen-Attempt must be a positive integer, optionally "
                 "followed by ;call= and 1 to 255 printable characters"};
  if (has_call) // fences reserve the lowest and the highest value
    attempt.call = XXH3_64bits(call.data(), call.size()) / 2 + 1;
  return attempt;
}

// No Idempotency-Key has a space. Different requests never share a reply.
domain::uuid call_id_of(const request_context& request, std::string_view method,
                        std::string_view route_path,
                        const domain::attempt_stamp& attempt) {
  const std::string call =
    attempt.call != 0
      ? std::to_string(attempt.call)
      : std::string{request.header("idempotency-key").value_or("")};
  if (attempt.number == 0 || call.empty())
    return {};
  return key_id_of(request.tenant,
                   std::string{method} + std::string{route_path} + " " + call +
                     " " + std::to_string(fingerprint_of(request, {})));
}

command_ptr original_command(const domain::command& command,
                             const domain::reply& any_reply) {
  auto transaction = std::get_if<domain::transaction>(&command);
  auto reply = std::get_if<domain::transaction_reply>(&any_reply);
  if (!transaction || !reply || reply->first_request_id.nil() ||
      reply->first_request_id == transaction->request_id)
    return nullptr;
  auto first = *transaction;
  first.request_id = reply->first_request_id;
  // Reuse the message ids that the first execution generated.
  for (size_t i = 0; i < std::min(first.pushes.size(), reply->pushes.size());
       ++i)
    first.pushes[i].message_id = reply->pushes[i].message_id;
  return std::make_shared<const domain::command>(std::move(first));
}

} // namespace queen::net
