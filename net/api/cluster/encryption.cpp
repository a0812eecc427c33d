// Enables the encryption of all data, and reports which keys the stored data
// still needs.

#include "actors/node/backup/backup_space.hpp"
#include "actors/node/node.hpp"
#include "actors/node/plaintext_purge.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/query/key_usage.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"

#include <algorithm>

namespace queen::net {

namespace {

using actors::queries::key_usage;

void write_payload_counts(json_writer& out, const key_usage::counts& counts) {
  out.number("messages", counts.messages)
    .number("deadLetters", counts.dead_letters)
    .number("timers", counts.timers)
    .number("values", counts.values)
    .number("replies", counts.replies)
    .number("traces", counts.traces)
    .number("texts", counts.texts);
}

// The operator may destroy a key that is reported as unused. A crash must not
// bring back a store that needs it, because the boot checks the keys first.
result<void> persist_key_retirement(const node_services& services,
                                    const key_usage& usage) {
  auto& node = services.node;
  const auto keys = node.rows(0)->payload_key;
  if (!keys || std::ranges::all_of(usage.keys, [&](const auto& key) {
        return key.first == keys->id() || key.second.any();
      }))
    return {};
  for (uint32_t group = 0; group < node.groups(); ++group) {
    auto& store = node.store(group);
    const auto space = TRY(services.disk.space(services.settings.directory));
    if (!actors::has_space_to_flush(space, store.size().memtable_bytes))
      return error{errc::storage_full,
                   "the data disk has no space for the flush that retires a "
                   "key; keep all keys, and free some space"};
    TRY(store.flush());
  }
  return {};
}

http_response render_key_usage(const node_services& services) {
  const auto& node = services.node;
  const auto keys = node.rows(0)->payload_key;
  key_usage usage;
  if (keys)
    for (const auto id : keys->ids())
      usage.keys.try_emplace(id);
  for (uint32_t group = 0; group < node.groups(); ++group)
    if (auto counted = count_key_usage(*node.rows(group), usage); !counted)
      return render_error(counted.reason());
  if (const auto flushed = persist_key_retirement(services, usage); !flushed)
    return render_error(flushed.reason());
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
  out.end_object().key("plaintext").begin_object();
  write_payload_counts(out, usage.plaintext);
  return {200, out.end_object().end_object().take(), {}};
}

node_task scan_encryption_keys() {
  return [](const node_services& services, const response_callback& respond) {
    services.read([services, respond] { respond(render_key_usage(services)); });
  };
}

http_response render_file_purge(const actors::node& node) {
  const auto remaining = node.purge().advance();
  if (!remaining)
    return render_error(remaining.reason());
  json_writer out;
  out.begin_object()
    .number("node", node.self())
    .boolean("done", remaining->empty())
    .key("remaining")
    .begin_array();
  for (const auto& place : *remaining)
    out.text(place);
  return {200, out.end_array().end_object().take(), {}};
}

node_task purge_plaintext() {
  return [](const node_services& services, const response_callback& respond) {
    services.read(
      [&node = services.node, respond] { respond(render_file_purge(node)); });
  };
}

http_response render_encryption(const actors::node& node) {
  uint32_t enabled = 0, done = 0;
  uint64_t rewritten = 0, unreadable = 0;
  for (uint32_t group = 0; group < node.groups(); ++group)
    if (const auto progress =
          actors::stored_rewrite_progress(*node.rows(group))) {
      ++enabled;
      done += progress->done && progress->unreadable == 0 ? 1 : 0;
      rewritten += progress->rewritten;
      unreadable += progress->unreadable;
    }
  json_writer out;
  out.begin_object()
    .number("node", node.self())
    .boolean("all", enabled == node.groups())
    .key("rewrite")
    .begin_object()
    .boolean("done", done == node.groups())
    .number("rewritten", rewritten)
    .number("unreadable", unreadable);
  return {200, out.end_object().end_object().take(), {}};
}

node_task describe_encryption() {
  return [](const node_services& services, const response_callback& respond) {
    services.read(
      [&node = services.node, respond] { respond(render_encryption(node)); });
  };
}

// The change is irreversible, so an unknown member is an error: it may have
// been meant as a restriction.
parsed<domain::enable_encryption>
parse_enable_encryption(const request_context& request) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  if (!in.optional_boolean("all").value_or(false))
    in.fail("all", "must be true: encryption cannot be turned off");
  else if (body.children().size() != 1)
    in.fail("all", "must be the only member of the body");
  TRY(in.status());
  return domain::enable_encryption{domain::default_tenant(), {}};
}

http_response render_encryption_enabled(const domain::format_reply&) {
  return {200, R"({"all":true})", {}};
}

constexpr route encryption_routes[] = {
  {"POST",
   "/api/v1/admin/encryption",
   access_level::cluster,
   scope_rule::denied,
   handler<&parse_enable_encryption, &render_encryption_enabled>,
   {.id = "enableEncryption",
    .summary = "Encrypts all stored data except names and ids, irreversibly",
    .body = R"({all: bool "must be true"})",
    .responses = R"(200: {all: bool "whether all data is encrypted"})"}},
  {"GET",
   "/api/v1/admin/encryption",
   access_level::cluster,
   scope_rule::denied,
   handler<&describe_encryption>,
   {.id = "getEncryption",
    .summary = "Shows whether all data is encrypted, as this node knows it",
    .responses = R"(200: {
     node: int
     all: bool "every Raft group encrypts all writes"
     rewrite: {
       done: bool "every KV value is under the active key"
       rewritten: int "values, since that key became active"
       unreadable: int "values whose key the leader lacked"}})"}},
  // A POST, because a GET would be cancelled after QUEEN_STMT_TIMEOUT_MS.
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
       messages: int "the number of stored messages"
       deadLetters: int
       timers: int "the number of timers"
       values: int
       replies: int
       traces: int
       texts: int "headers and error texts"}] "usage by encryption key"
     unidentified: {messages: int "the number of stored messages",
       deadLetters: int, timers: int "the number of timers", values: int,
       replies: int, traces: int, texts: int "headers and error texts"}
     plaintext: {messages: int "the number of stored messages",
       deadLetters: int, timers: int "the number of timers", values: int,
       replies: int, traces: int, texts: int "headers and error texts"}})"}},
  {"POST",
   "/api/v1/admin/encryption/purge",
   access_level::cluster,
   scope_rule::denied,
   handler<&purge_plaintext>,
   {.id = "purgePlaintext",
    .summary =
      "Starts or continues to remove earlier plaintext from this node's files",
    .responses = R"(200: {
     node: int
     done: bool "no file of this node has plaintext; repeat until it is true"
     remaining: [text] "where plaintext may remain, and until when"})"}},
};

} // namespace

resource encryption_resource() {
  return {encryption_routes};
}

} // namespace queen::net
