#include "actors/protocol/events.hpp"

#include "config/json/json_reader.hpp"
#include "config/json/json_writer.hpp"

#include <algorithm>
#include <charconv>

namespace queen::actors::events {

using namespace domain;

namespace {

constexpr std::string_view storage_prefix =
  "events";                       // of a storage tenant's id
constexpr size_t time_bytes = 27; // 2026-07-30T11:02:44.512873Z

} // namespace

std::string pluralize(uint64_t number, std::string_view noun) {
  auto out = std::to_string(number);
  for (auto at = out.size(); at > 3;)
    out.insert(at -= 3, ",");
  return out.append(" ").append(noun).append(number == 1 ? "" : "s");
}

uuid storage_tenant(const uuid& tenant) {
  std::string text{reinterpret_cast<const char*>(tenant.bytes.data()),
                   tenant.bytes.size()};
  auto low = id_hash(text);
  auto high = id_hash(text + "events");
  uuid out;
  std::copy(storage_prefix.begin(), storage_prefix.end(), out.bytes.begin());
  for (size_t i = storage_prefix.size(); i < out.bytes.size(); ++i) {
    out.bytes[i] = static_cast<uint8_t>(i < 8 ? high : low);
    (i < 8 ? high : low) >>= 8;
  }
  return out;
}

bool is_storage_tenant(const uuid& tenant) {
  return std::equal(storage_prefix.begin(), storage_prefix.end(),
                    tenant.bytes.begin());
}

kv_op to_kv_op(const event& recorded, const uuid& id) {
  json_writer out;
  auto text = [&](std::string_view name, std::string_view value) {
    if (!value.empty())
      out.text(name, value);
  };
  auto object = [&](std::string_view name, std::string_view json) {
    if (!json.empty())
      out.raw(name, json);
  };
  out.begin_object();
  text("kind", recorded.kind);
  text("who", recorded.principal);
  text("queue", recorded.queue);
  text("group", recorded.group);
  if (recorded.node != 0)
    out.number("node", recorded.node);
  text("text", recorded.text);
  object("before", recorded.before);
  object("after", recorded.after);
  out.end_object();
  kv_op op;
  op.kind = kv_op_kind::put;
  op.ns = kv_namespace;
  op.key = first_key_at(recorded.at) + to_string(id);
  op.value = slice::own(out.take());
  return op;
}

bool is_event(const kv_op& op) {
  return op.ns == kv_namespace || op.ns == dedup_namespace;
}

put_kv to_effect(const kv_op& op, const uuid& tenant, time_us now,
                 time_us retention_us) {
  put_kv out;
  out.tenant = storage_tenant(tenant);
  out.ns = op.ns;
  out.key = op.key;
  out.value = op.value;
  out.version = static_cast<version_t>(now);
  out.expires_at =
    now + (op.ttl_seconds != 0 ? op.ttl_seconds * second_us : retention_us);
  return out;
}

std::string first_key_at(time_us at) {
  return to_iso(std::max<time_us>(at, 0));
}

std::optional<event> read(std::string_view key, std::string_view value) {
  auto at = parse_iso(key.substr(0, time_bytes));
  auto parsed =
    json_document::parse_stored(std::make_shared<const std::string>(value), 1);
  auto document = std::get_if<json_document>(&parsed);
  if (!at || !document || !document->root().is(json_kind::object))
    return std::nullopt;
  const auto json = document->root();
  auto text = [&](std::string_view name) {
    auto member = json.find(name);
    return member ? member->text_lenient() : std::string{};
  };
  auto object = [&](std::string_view name) {
    auto member = json.find(name);
    return std::string{member && member->is(json_kind::object) ? member->raw()
                                                               : ""};
  };
  event out;
  out.at = *at;
  out.kind = text("kind");
  out.principal = text("who");
  out.queue = text("queue");
  out.group = text("group");
  if (auto node = json.find("node"); node && node->is(json_kind::number))
    std::from_chars(node->raw().data(), node->raw().data() + node->raw().size(),
                    out.node);
  out.text = text("text");
  out.before = object("before");
  out.after = object("after");
  return out;
}

std::string principal_in(const std::vector<effect>& effects) {
  for (const auto& change : effects)
    if (const auto* put = std::get_if<put_kv>(&change);
        put && put->ns == kv_namespace)
      if (auto recorded = read(put->key, put->value.view))
        return std::move(recorded->principal);
  return {};
}

} // namespace queen::actors::events
