#include "net/api/kv/operations.hpp"

#include "net/metrics/operation_names.hpp"

#include "actors/kv/exact_decimal.hpp"
#include "config/json/json_number.hpp"
#include "net/api/abort_reasons.hpp"

#include <algorithm>

namespace queen::net {

namespace {

using domain::kv_op_kind;

constexpr size_t kv_key_bytes_max = 512;
constexpr int64_t prefix_limit_max = 1000;

/// Reads one operation and records the first problem.
class kv_op_reader {
public:
  kv_op_reader(json_value object, std::string path, const kv_rules& rules,
               const limits& bounds)
    : object_(object), path_(std::move(path)), rules_(rules), bounds_(bounds) {}

  std::optional<kv_error> read(domain::kv_op& out) {
    if (!read_kind(out.kind))
      return failure_;
    if (rules_.in_transaction && out.kind == kv_op_kind::get_prefix)
      return kv_error{"kv_get_prefix_not_allowed_in_transaction",
                      path_ + ": getPrefix is not allowed in a transaction"};
    read_namespace(out);
    switch (out.kind) {
    case kv_op_kind::get:
      read_key(out);
      break;
    case kv_op_kind::get_many:
      read_keys(out);
      break;
    case kv_op_kind::get_prefix:
      read_prefix(out);
      break;
    case kv_op_kind::put:
    case kv_op_kind::put_if_absent:
      read_key(out);
      read_put(out);
      if (out.kind == kv_op_kind::put_if_absent)
        out.expect = 0;
      break;
    case kv_op_kind::erase:
      read_key(out);
      read_expect(out);
      break;
    case kv_op_kind::incr:
      read_key(out);
      read_numbers(out);
      read_expiry(out);
      break;
    case kv_op_kind::check:
      read_key(out);
      read_expect(out);
      if (!out.expect)
        reject("kv_bad_expect", "expect", "is required");
      break;
    }
    read_required(out);
    return failure_;
  }

  std::optional<kv_error> read_put(domain::kv_op& out) {
    auto value = object_.find("value");
    if (value) {
      out.value = compact(value->raw_slice());
      out.value_too_large = out.value.view.size() > bounds_.kv_value_bytes_max;
      if (out.value_too_large && !rules_.in_transaction && !failure_)
        failure_ = kv_error{
          "kv_value_too_large",
          path_ + "value has " + std::to_string(out.value.view.size()) +
            " bytes as compact JSON, at most " +
            std::to_string(bounds_.kv_value_bytes_max) + " are taken",
          true};
    } else {
      reject("kv_bad_body", "value", "is required");
    }
    read_expiry(out);
    read_expect(out);
    return failure_;
  }

private:
  void reject(std::string_view reason, std::string_view member,
              std::string_view message) {
    if (!failure_)
      failure_ = kv_error{std::string{reason}, path_ + std::string{member} +
                                                 " " + std::string{message}};
  }

  /// Reads a string member; any other value is rejected with `reason`.
  std::string text(std::string_view name, std::string_view reason) {
    auto value = object_.find(name);
    auto text = value ? value->text() : std::nullopt;
    if (!text)
      reject(reason, name, "must be a string");
    return std::move(text).value_or(std::string{});
  }

  bool read_kind(kv_op_kind& out) {
    auto op = object_.find("op");
    auto word = op ? op->text() : std::nullopt;
    for (const auto& [name, kind] : kv_op_names)
      if (word && *word == name) {
        out = kind;
        return true;
      }
    reject("kv_unknown_op", "op",
           "must be one of get, getMany, getPrefix, put, putIfAbsent, delete, "
           "incr, check");
    return false;
  }

  void record(std::optional<kv_error> failure) {
    if (!failure_)
      failure_ = std::move(failure);
  }

  void read_namespace(domain::kv_op& out) {
    out.ns = text("ns", "kv_bad_namespace");
    record(check_kv_namespace(out.ns, path_ + "ns"));
  }

  void read_key(domain::kv_op& out) {
    out.key = text("key", "kv_bad_key");
    record(check_kv_key(out.key, path_ + "key"));
  }

  void read_keys(domain::kv_op& out) {
    auto keys = object_.find("keys");
    if (!keys || !keys->is(json_kind::array))
      return reject("kv_bad_body", "keys", "must be an array of strings");
    keys->each([&](json_value element) {
      auto path = path_ + indexed("keys", out.keys.size());
      auto key = element.text();
      if (!key)
        record(kv_error{"kv_bad_key", path + " must be a string"});
      else
        record(check_kv_key(*key, path));
      out.keys.push_back(std::move(key).value_or(std::string{}));
      return !failure_ && out.keys.size() <= rules_.keys_max;
    });
  }

  void read_prefix(domain::kv_op& out) {
    auto prefix = object_.find("prefix");
    out.prefix = prefix ? prefix->text().value_or(std::string{}) : "";
    if (out.prefix.empty())
      return reject("kv_prefix_required", "prefix",
                    "must be a non-empty string");
    record(check_kv_key(out.prefix, path_ + "prefix"));
    if (object_.present("after"))
      out.after = text("after", "kv_bad_body");
    if (auto limit = object_.present("limit")) {
      auto number = limit->integer();
      if (number && *number >= 1 && *number <= prefix_limit_max)
        out.limit = static_cast<uint32_t>(*number);
      else
        reject("kv_bad_body", "limit", "must be a whole number from 1 to 1000");
    }
    out.keys_only = flag("keysOnly").value_or(false);
  }

  std::optional<bool> flag(std::string_view name) {
    auto value = object_.present(name);
    if (value && !value->boolean())
      reject("kv_bad_body", name, "must be true or false");
    return value ? value->boolean() : std::nullopt;
  }

  /// An increment needs a number, and a result within its bounds. An absent key
  /// satisfies a plain delete, and `putIfAbsent` reports its outcome.
  static bool has_condition(const domain::kv_op& op) {
    if (op.kind == kv_op_kind::put_if_absent)
      return false;
    return op.kind == kv_op_kind::incr || op.expect.has_value();
  }

  void read_required(domain::kv_op& out) {
    const bool required =
      flag("required")
        .value_or(rules_.required ||
                  (rules_.requires_conditions && has_condition(out)));
    // Reads see the state after the transaction, so they cannot be
    // preconditions.
    out.required =
      required && (is_write(out.kind) || out.kind == kv_op_kind::check);
  }

  void read_expiry(domain::kv_op& out) {
    auto ttl = object_.present("ttlSeconds");
    auto forever = object_.present("forever");
    if (forever && !forever->boolean())
      return reject("kv_bad_ttl", "forever", "must be true or false");
    if ((ttl ? 1 : 0) + (forever && *forever->boolean() ? 1 : 0) != 1)
      return reject("kv_expiry_not_specified", "ttlSeconds",
                    "or forever:true is required, and not both");
    if (!ttl)
      return;
    auto seconds = ttl->integer();
    if (seconds && *seconds > 0 && *seconds <= UINT32_MAX)
      out.ttl_seconds = static_cast<uint32_t>(*seconds);
    else
      reject("kv_bad_ttl", "ttlSeconds",
             "must be a whole number above 0 and below 4294967296");
  }

  void read_expect(domain::kv_op& out) {
    auto expect = object_.present("expect");
    if (!expect)
      return;
    auto version = expect->integer();
    if (version && *version >= 0)
      out.expect = static_cast<domain::version_t>(*version);
    else
      reject("kv_bad_expect", "expect", "must be a version: 0 or above");
  }

  /// A command carries a fraction as a double, which stands for its shortest
  /// text.
  static bool is_exact(std::string_view text, const domain::number& number) {
    const auto sent = actors::exact_decimal::parse(text);
    return sent && sent == actors::exact_decimal::parse(to_json(number));
  }

  void read_numbers(domain::kv_op& out) {
    auto delta = object_.find("delta");
    auto number = delta ? delta->number() : std::nullopt;
    if (number)
      out.delta = *number;
    else
      reject("kv_bad_body", "delta", "must be a number");
    if (number && !number->integral && rules_.requires_exact_delta &&
        !is_exact(delta->raw(), *number))
      reject("kv_bad_body", "delta",
             "would be rounded; send a 64-bit integer, or at most 15 "
             "significant digits within 38 places of the point");
    out.min = read_bound("min");
    out.max = read_bound("max");
  }

  std::optional<domain::number> read_bound(std::string_view name) {
    auto value = object_.present(name);
    if (value && !value->number())
      reject("kv_bad_body", name, "must be a number");
    return value ? value->number() : std::nullopt;
  }

  json_value object_;
  std::string path_; // a prefix for member names, with its dot
  const kv_rules& rules_;
  const limits& bounds_;
  std::optional<kv_error> failure_;
};

void write_row(json_writer& out, const domain::kv_row_view& row) {
  out.begin_object().text("key", row.key);
  if (!row.value.empty())
    out.raw("value", row.value);
  out.number("version", row.version)
    .time("expiresAt", row.expires_at)
    .time("updatedAt", row.updated_at)
    .end_object();
}

void write_rows(json_writer& out, const domain::kv_result& result) {
  out.key("rows").begin_array();
  for (const auto& row : result.rows)
    write_row(out, row);
  out.end_array();
}

} // namespace

std::optional<kv_error> check_kv_namespace(std::string_view ns,
                                           std::string_view path) {
  auto first = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
  };
  auto later = [&](char c) {
    return first(c) || c == '.' || c == '_' || c == '-';
  };
  if (!ns.empty() && ns.size() <= 64 && first(ns[0]) &&
      std::all_of(ns.begin(), ns.end(), later))
    return std::nullopt;
  return kv_error{"kv_bad_namespace",
                  std::string{path} +
                    " must match ^[a-z0-9][a-z0-9._-]{0,63}$"};
}

std::optional<kv_error> check_kv_key(std::string_view key,
                                     std::string_view path) {
  if (key.size() > kv_key_bytes_max)
    return kv_error{"kv_key_too_large",
                    std::string{path} + " has " + std::to_string(key.size()) +
                      " bytes, at most 512 are taken",
                    true};
  if (!key.empty() && !key.contains('\0'))
    return std::nullopt;
  return kv_error{"kv_bad_key",
                  std::string{path} + " must have 1 to 512 bytes and no NUL"};
}

std::optional<kv_error> read_kv_put(json_value object, std::string path,
                                    const limits& bounds, domain::kv_op& out) {
  kv_rules rules;
  return kv_op_reader{object, std::move(path), rules, bounds}.read_put(out);
}

std::optional<kv_error> read_kv_ops(const json_values& elements,
                                    std::string_view name,
                                    const kv_rules& rules, const limits& bounds,
                                    std::vector<domain::kv_op>& out) {
  if (elements.size() > rules.ops_max)
    return kv_error{"kv_too_many_ops",
                    std::to_string(elements.size()) + " operations, at most " +
                      std::to_string(rules.ops_max) + " a call"};
  size_t keys = 0;
  name_pairs written;
  out.reserve(out.size() + elements.size()); // `written` refers into it
  for (size_t i = 0; i < elements.size(); ++i) {
    auto& op = out.emplace_back();
    kv_op_reader reader{elements[i], indexed(name, i) + ".", rules, bounds};
    if (auto failure = reader.read(op))
      return failure;
    keys += op.kind == kv_op_kind::get_many ? op.keys.size() : 1;
    if (keys > rules.keys_max)
      return kv_error{"kv_too_many_keys", "at most " +
                                            std::to_string(rules.keys_max) +
                                            " keys a call"};
    if (is_write(op.kind) && !written.emplace(op.ns, op.key).second)
      return kv_error{"kv_duplicate_key_in_call",
                      indexed(name, i) +
                        " writes a key that this request already writes"};
  }
  return std::nullopt;
}

void write_kv_result(json_writer& out, const domain::kv_result& result) {
  out.text("op", name_of(result.kind));
  switch (result.kind) {
  case kv_op_kind::get:
    out.boolean("found", result.found)
      .text("key", result.key)
      .raw("value", result.value)
      .number("version", result.version)
      .time("expiresAt", result.expires_at)
      .time("updatedAt", result.updated_at);
    return;
  case kv_op_kind::get_many:
    write_rows(out, result);
    out.key("missing").begin_array();
    for (const auto& key : result.missing)
      out.text(key);
    out.end_array();
    return;
  case kv_op_kind::get_prefix:
    write_rows(out, result);
    out.text_or_null("nextAfter", result.next_after)
      .boolean("truncated", result.truncated);
    return;
  case kv_op_kind::put:
  case kv_op_kind::put_if_absent:
  case kv_op_kind::erase:
  case kv_op_kind::incr:
  case kv_op_kind::check:
    break;
  }
  out.boolean("applied", result.applied);
  if (result.reason != domain::kv_reason::none)
    out.text("reason", to_string(result.reason));
  out.text("key", result.key);
  if (result.kind != kv_op_kind::check || !result.applied)
    out.raw("value", result.value);
  out.number("version", result.version);
  if (result.applied && result.kind != kv_op_kind::erase &&
      result.kind != kv_op_kind::check)
    out.time("expiresAt", result.expires_at);
}

http_response render_kv_error(const kv_error& failure) {
  return operation_error(failure.too_large ? 413 : 400,
                         failure.too_large ? "payload_too_large"
                                           : "kv_bad_request",
                         failure.reason, failure.detail);
}

} // namespace queen::net
