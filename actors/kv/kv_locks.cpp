#include "actors/kv/kv_locks.hpp"

#include "config/json/json_reader.hpp"
#include "config/json/json_text.hpp"

#include <algorithm>
#include <charconv>

namespace queen::actors {

using namespace domain;

// -- permits as keys ----------------------------------------------------------

std::string permit_key(const std::string& lock, std::optional<uint32_t> slot) {
  return lock + '#' + (slot ? std::to_string(*slot) : "");
}

std::optional<uint32_t> slot_of(const std::string& key) {
  auto hash = key.find('#');
  if (hash == std::string::npos)
    return std::nullopt;
  auto from = key.data() + hash + 1, end = key.data() + key.size();
  uint32_t slot = 0;
  auto parsed = std::from_chars(from, end, slot);
  bool canonical = parsed.ec == std::errc{} && parsed.ptr == end &&
                   (*from != '0' || end - from == 1);
  return canonical ? std::optional{slot} : std::nullopt;
}

std::string lock_of(const std::string& key) {
  return permit_key(key.substr(0, key.find('#')), {});
}

std::string permit_value(const std::string& owner) {
  return "{\"owner\":" + (owner.empty() ? "null" : quote_lossless(owner)) + "}";
}

// Clients can write the key directly, with any value.
permit permit_of(uint32_t slot, const kv_row& row) {
  permit out;
  out.held.slot = slot;
  out.held.token = row.version;
  out.held.since = row.created_at;
  out.held.renewed_at = row.updated_at;
  out.held.expires_at = row.expires_at;
  out.renewed = row.renewed;
  auto value = json_document::parse_path(
    std::make_shared<const std::string>(row.value), {"owner"});
  if (auto document = std::get_if<json_document>(&value))
    if (auto owner = document->at_path())
      out.held.owner = owner->text_lenient();
  return out;
}

// -- requests -----------------------------------------------------------------

namespace {

std::vector<lock_holder> holders_of(std::vector<permit> permits) {
  std::vector<lock_holder> holders;
  holders.reserve(permits.size());
  for (auto& candidate : permits)
    holders.push_back(std::move(candidate.held));
  return holders;
}

lock_decision acquire(const lock_request& request,
                      std::vector<permit> permits) {
  lock_decision decision;
  auto& result = decision.result;
  auto own = std::find_if(permits.begin(), permits.end(), [&](auto& candidate) {
    return !request.owner.empty() && candidate.held.owner == request.owner;
  });
  if (own != permits.end()) {
    result.done = result.already = true;
    result.permit = std::move(own->held);
    decision.action = lock_decision::extend;
    return decision;
  }
  // Holders in slots beyond the limit count too: it may have been lowered.
  if (permits.size() >= request.limit) {
    result.holders = holders_of(std::move(permits));
    return decision;
  }
  uint32_t free_slot = 0;
  for (auto& candidate : permits)
    if (candidate.held.slot == free_slot)
      ++free_slot;
  result.done = true;
  result.permit.slot = free_slot;
  result.permit.owner = request.owner;
  decision.action = lock_decision::write;
  return decision;
}

// Responses may have been lost, so the owner may know only the token that it
// last renewed with, or one that a repeat of that renewal has superseded.
bool is_repeated_renewal(const lock_request& request, const permit& candidate) {
  return request.kind == lock_kind::renew && !request.owner.empty() &&
         candidate.held.owner == request.owner && candidate.renewed != 0 &&
         candidate.renewed <= request.token &&
         request.token < candidate.held.token;
}

// Renews or releases the permit that has the request's token.
lock_decision renew_or_release(const lock_request& request,
                               std::vector<permit> permits) {
  lock_decision decision;
  auto& result = decision.result;
  auto own = std::find_if(permits.begin(), permits.end(), [&](auto& candidate) {
    return (!request.slot || *request.slot == candidate.held.slot) &&
           (candidate.held.token == request.token ||
            is_repeated_renewal(request, candidate));
  });
  if (own == permits.end()) {
    result.holders = holders_of(std::move(permits));
    return decision;
  }
  result.done = true;
  result.permit = std::move(own->held);
  if (request.kind == lock_kind::release) {
    decision.action = lock_decision::remove;
  } else {
    decision.action = lock_decision::write;
    decision.renewed = request.token;
  }
  return decision;
}

} // namespace

lock_decision evaluate_lock(const lock_request& request,
                            std::vector<permit> permits) {
  switch (request.kind) {
  case lock_kind::acquire:
    return acquire(request, std::move(permits));
  case lock_kind::renew:
  case lock_kind::release:
    return renew_or_release(request, std::move(permits));
  case lock_kind::get:
    break;
  }
  lock_decision decision;
  decision.result.done = !permits.empty();
  decision.result.holders = holders_of(std::move(permits));
  return decision;
}

} // namespace queen::actors
