// Reports which encryption keys the stored data still needs.

#include "actors/node/node.hpp"
#include "actors/query/key_usage.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/route.hpp"

namespace queen::net {

namespace {

using actors::queries::key_usage;

void write_payload_counts(json_writer& out, const key_usage::counts& counts) {
  out.number("messages", counts.messages)
    .number("deadLetters", counts.dead_letters)
    .number("timers", counts.timers);
}

http_response render_key_usage(const actors::node& node) {
  const auto keys = node.rows(0)->payload_key;
  key_usage usage;
  if (keys)
    for (const auto id : keys->ids())
      usage.keys.try_emplace(id);
  for (uint32_t group = 0; group < node.groups(); ++group)
    if (auto counted = count_key_usage(*node.rows(group), usage); !counted)
      return render_error(counted.reason());
  json_writer out;
  out.begin_object().number("node", node.self()).key("keys").begin_array();
  for (const auto& [id, counts] : usage.keys) {
    const char* role = !keys || !keys->has(id) ? "missing"
                       : id == keys->id()      ? "own"
                                               : "accepted";
    out.begin_object()
      .text("id", persistence::key_id_text(id))
      .text("role", role)
      .boolean("inUse", counts.any())
      .number("activeGroups", counts.active_groups);
    write_payload_counts(out, counts);
    out.end_object();
  }
  out.end_array().key("unidentified").begin_object();
  write_payload_counts(out, usage.unidentified);
  return {200, out.end_object().end_object().take(), {}};
}

node_task scan_encryption_keys() {
  return [](const node_services& services, const response_callback& respond) {
    services.read(
      [&node = services.node, respond] { respond(render_key_usage(node)); });
  };
}

// A POST, because a GET would be cancelled after QUEEN_STMT_TIMEOUT_MS.
constexpr route encryption_routes[] = {
  {"POST",
   "/api/v1/admin/encryption/scan",
   access_level::cluster,
   scope_rule::denied,
   handler<&scan_encryption_keys>,
   {.id = "scanEncryptionKeys",
    .summary = "Counts this node's stored payloads by encryption key",
    .responses = R"(200: {
     node: int
     keys: [{
       id: text "from a hash of the key"
       role: text "own, accepted or missing"
       inUse: bool "false: this node's data does not need the key"
       activeGroups: int "Raft groups that encrypt new payloads with it"
       messages: int
       deadLetters: int
       timers: int}]
     unidentified: {messages: int, deadLetters: int, timers: int}})"}},
};

} // namespace

resource encryption_resource() {
  return {encryption_routes};
}

} // namespace queen::net
