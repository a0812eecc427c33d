#include "actors/kv/kv_locks.hpp"

#include "actors/domain/json_view.hpp"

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
  auto read = std::from_chars(from, end, slot);
  bool canonical = read.ec == std::errc{} && read.ptr == end &&
                   (*from != '0' || end - from == 1);
  return canonical ? std::optional{slot} : std::nullopt;
}

std::string lock_of(const std::string& key) {
  return permit_key(key.substr(0, key.find('#')), {});
}

std::string permit_value(const std::string& owner) {
  return "{\"owner\":" + (owner.empty() ? "null" : json_quoted(owner)) + "}";
}

// Clients may write the key by themselves, with any value.
permit permit_of(uint32_t slot, const kv_row& row) {
  permit out;
  out.held.slot = slot;
  out.held.token = row.version;
  out.held.since = row.created_at;
  out.held.renewed_at = row.updated_at;
  out.held.expires_at = row.expires_at;
  out.renewed = row.renewed;
  auto value = json_view::parse(row.value);
  if (auto object = std::get_if<json_view>(&value))
    if (auto owner = object->member("owner"))
      out.held.owner = owner->text(json_view::surrogates::replace).value_or("");
  return out;
}

// -- what is asked ------------------------------------------------------------

namespace {

std::vector<lock_holder> holders_of(std::vector<permit> out) {
  std::vector<lock_holder> all;
  all.reserve(out.size());
  for (auto& one : out)
    all.push_back(std::move(one.held));
  return all;
}

lock_verdict acquire(const lock_request& asked, std::vector<permit> out) {
  lock_verdict verdict;
  auto& result = verdict.result;
  auto own = std::find_if(out.begin(), out.end(), [&](auto& one) {
    return !asked.owner.empty() && one.held.owner == asked.owner;
  });
  if (own != out.end()) {
    result.done = result.already = true;
    result.permit = std::move(own->held);
    verdict.then = lock_verdict::extend;
    return verdict;
  }
  // Holders in slots beyond the limit count too: it may have been lowered.
  if (out.size() >= asked.limit) {
    result.holders = holders_of(std::move(out));
    return verdict;
  }
  uint32_t free = 0;
  for (auto& one : out)
    if (one.held.slot == free)
      ++free;
  result.done = true;
  result.permit.slot = free;
  result.permit.owner = asked.owner;
  verdict.then = lock_verdict::write;
  return verdict;
}

// Responses may have been lost, so the owner may know only the token that it
// last renewed with, or one that a repeat of that renewal has superseded.
bool landed_before(const lock_request& asked, const permit& one) {
  return asked.kind == lock_kind::renew && !asked.owner.empty() &&
         one.held.owner == asked.owner && one.renewed != 0 &&
         one.renewed <= asked.token && asked.token < one.held.token;
}

// Renews or releases the permit that the token is of.
lock_verdict change(const lock_request& asked, std::vector<permit> out) {
  lock_verdict verdict;
  auto& result = verdict.result;
  auto own = std::find_if(out.begin(), out.end(), [&](auto& one) {
    return (!asked.slot || *asked.slot == one.held.slot) &&
           (one.held.token == asked.token || landed_before(asked, one));
  });
  if (own == out.end()) {
    result.holders = holders_of(std::move(out));
    return verdict;
  }
  result.done = true;
  result.permit = std::move(own->held);
  if (asked.kind == lock_kind::release) {
    verdict.then = lock_verdict::remove;
  } else {
    verdict.then = lock_verdict::write;
    verdict.renewed = asked.token;
  }
  return verdict;
}

} // namespace

lock_verdict judge_lock(const lock_request& asked, std::vector<permit> out) {
  switch (asked.kind) {
  case lock_kind::acquire:
    return acquire(asked, std::move(out));
  case lock_kind::renew:
  case lock_kind::release:
    return change(asked, std::move(out));
  case lock_kind::get:
    break;
  }
  lock_verdict verdict;
  verdict.result.done = !out.empty();
  verdict.result.holders = holders_of(std::move(out));
  return verdict;
}

} // namespace queen::actors
