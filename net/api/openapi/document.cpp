#include "net/api/openapi/document.hpp"

#include "config/ensure.hpp"
#include "config/version.hpp"
#include "net/api/openapi/shape.hpp"
#include "net/api/routes.hpp"

#include <rapidjson/prettywriter.h>
#include <rapidjson/stringbuffer.h>

#include <algorithm>
#include <optional>

namespace queen::net::openapi {

namespace {

constexpr std::string_view api_description =
  "Bodies are JSON in UTF-8. A request with an unknown field, parameter or "
  "Queen- header gets 400. Responses may gain new fields. After a 503 the "
  "outcome is unknown: send the same request again.";

/// The operations that are fenced under the call id in Queen-Attempt.
constexpr std::string_view administrative_writes[] = {
  "addLearner",        "addTrace",
  "cancelJob",         "cancelJobs",
  "configureQueue",    "deleteFlow",
  "deleteGroup",       "deleteGroupInQueue",
  "deleteQueue",       "extendLease",
  "pauseGroup",        "promoteLearners",
  "purgeDeadLetters",  "removeDeadLetters",
  "removeMember",      "replayDeadLetter",
  "replayDeadLetters", "retryJobs",
  "retryMessage",      "seek",
  "seekPartition",     "setFlow",
  "setVoters",         "subscribeGroup"};

bool is_among(const route& target, std::span<const std::string_view> ids) {
  return std::ranges::contains(ids, target.doc.id);
}

/// Types that belong to no single resource.
constexpr std::string_view common_schemas = R"(
Error = {error: text, code?: text "a stable code, listed in errors.md"}
OperationError = {
  error: text
  reason?: text "a more specific code"
  detail?: text
  code?: text
}
Headers = {*: text}
ReplayOf = {messageId: uuid | null, transactionId: text, consumerGroup: text "empty if it is outside the token's scope"
  createdAt?: time "when the original entered its queue, or its timer failed; absent if that was not recorded"
  inboxConflict?: bool "present if the dead letter was an inbox conflict, which this replay overrides in consumerGroup"
}
Projection = {*: any} "only with the fields parameter: the fields that it names"
Page = {limit: int, offset: int "the number of results to skip"}
)";

struct common_field {
  const char* name;
  const char* description;
};

constexpr common_field common_fields[] = {
#define FIELD(name, description) {name, description},
#include "net/api/openapi/common_fields.def"
#undef FIELD
};

/// The roles that may use a route. Empty if it needs no token.
std::vector<std::string_view> roles_for(access_level level) {
  constexpr std::pair<role, std::string_view> roles[] = {
    {role::read_only, "read-only"},
    {role::write_only, "write-only"},
    {role::read_write, "read-write"},
    {role::admin, "admin"}};
  std::vector<std::string_view> out;
  if (level != access_level::anonymous)
    for (auto& [candidate, name] : roles)
      if (permits(candidate, level))
        out.push_back(name);
  return out;
}

class document_writer {
public:
  std::string write();

private:
  json text(std::string_view value) {
    return json{value.data(), static_cast<rapidjson::SizeType>(value.size()),
                memory_};
  }
  json object() const { return json{rapidjson::kObjectType}; }
  json list() const { return json{rapidjson::kArrayType}; }
  template <class Value>
  void add(json& to, std::string_view name, Value&& value) {
    if constexpr (std::is_convertible_v<Value, std::string_view>)
      to.AddMember(text(name), text(value), memory_);
    else
      to.AddMember(text(name), value, memory_);
  }

  void describe_field(std::string_view name, json& schema);
  void describe_properties(json& schema);
  json info();
  json tags();
  json components();
  json operation(const api_page& page, const route& target);
  json parameters(const route& target);
  json parameter(std::string_view name, std::string_view in, json schema,
                 bool required);
  json body(std::string_view types);
  json content(shape_reader& reader);
  json responses(const route& target);
  json security(access_level level);
  std::string path_of(std::string_view pattern);

  rapidjson::Document out_{rapidjson::kObjectType};
  allocator& memory_ = out_.GetAllocator();
};

/// Adds the common description of `name`, unless the schema has its own.
void document_writer::describe_field(std::string_view name, json& schema) {
  for (auto& common : common_fields)
    if (name == common.name && !schema.HasMember("description"))
      add(schema, "description", std::string_view{common.description});
}

/// Applies the common descriptions to the properties at every depth.
void document_writer::describe_properties(json& schema) {
  if (schema.IsArray()) {
    for (auto& element : schema.GetArray())
      describe_properties(element);
  }
  if (!schema.IsObject())
    return;
  for (auto& member : schema.GetObject()) {
    if (std::string_view{member.name.GetString()} != "properties") {
      describe_properties(member.value);
      continue;
    }
    for (auto& property : member.value.GetObject()) {
      describe_field(property.name.GetString(), property.value);
      describe_properties(property.value);
    }
  }
}

json document_writer::info() {
  auto out = object();
  add(out, "title", "Queen");
  add(out, "version", version);
  add(out, "description", api_description);
  auto license = object();
  add(license, "name", "Apache 2.0");
  add(license, "identifier", "Apache-2.0");
  add(out, "license", license);
  return out;
}

json document_writer::tags() {
  auto out = list();
  for (auto& page : api_pages()) {
    auto tag = object();
    add(tag, "name", page.name);
    add(tag, "description", page.description);
    auto docs = object();
    add(docs, "url", "api/" + std::string{page.name} + ".md");
    add(tag, "externalDocs", docs);
    out.PushBack(tag, memory_);
  }
  return out;
}

json document_writer::components() {
  auto schemas = object();
  auto define = [&](std::string_view definitions) {
    for (shape_reader types{definitions, memory_}; !types.at_end();) {
      auto name = types.word();
      ENSURE(types.accept("="));
      ENSURE(!schemas.HasMember(name)); // type names are global
      add(schemas, name, types.type());
    }
  };
  define(common_schemas);
  for (auto& page : api_pages())
    for (auto& resource : page.resources)
      define(resource.schemas);
  auto token = object();
  add(token, "type", "http");
  add(token, "scheme", "bearer");
  add(token, "bearerFormat", "JWT");
  add(token, "description", "Required if the node has a key for tokens");
  auto schemes = object();
  add(schemes, "token", token);
  auto out = object();
  add(out, "schemas", schemas);
  add(out, "securitySchemes", schemes);
  return out;
}

/// Converts `:name` and `*name` to `{name}`.
std::string document_writer::path_of(std::string_view pattern) {
  std::string out;
  for (size_t at = 0; at < pattern.size();) {
    auto end = std::min(pattern.find('/', at + 1), pattern.size());
    auto segment = pattern.substr(at + 1, end - at - 1);
    bool named = segment.starts_with(':') || segment.starts_with('*');
    out += '/';
    out +=
      named ? "{" + std::string{segment.substr(1)} + "}" : std::string{segment};
    at = end;
  }
  return out;
}

json document_writer::parameter(std::string_view name, std::string_view in,
                                json schema, bool required) {
  auto out = object();
  add(out, "name", name);
  add(out, "in", in);
  describe_field(name, schema);
  if (auto description = schema.FindMember("description");
      description != schema.MemberEnd()) {
    add(out, "description", json{description->value, memory_});
    schema.RemoveMember("description");
  }
  if (required)
    add(out, "required", json{true});
  add(out, "schema", schema);
  return out;
}

json document_writer::parameters(const route& target) {
  auto out = list();
  for (size_t at = 0; (at = target.pattern.find_first_of(":*", at)) !=
                      std::string_view::npos;) {
    bool rest = target.pattern[at] == '*';
    auto name =
      target.pattern.substr(at + 1, target.pattern.find('/', at) - at - 1);
    auto schema = object();
    add(schema, "type", "string");
    auto previous = target.pattern.rfind('/', at - 2) + 1;
    auto end = at + 1 + name.size();
    describe_field(target.pattern.substr(previous, end - previous), schema);
    auto entry = parameter(name, "path", std::move(schema), true);
    // OpenAPI cannot express a parameter that contains unescaped slashes.
    if (rest)
      add(entry, "x-rest-of-path", json{true});
    out.PushBack(entry, memory_);
    ++at;
  }
  for (auto text : {target.doc.query, target.doc.shared_query}) {
    auto query = shape_reader{text, memory_}.type();
    auto required = query.FindMember("required");
    for (auto& member : query["properties"].GetObject()) {
      bool is_required =
        required != query.MemberEnd() &&
        std::find(required->value.Begin(), required->value.End(),
                  member.name) != required->value.End();
      out.PushBack(parameter(member.name.GetString(), "query",
                             std::move(member.value), is_required),
                   memory_);
    }
  }
  auto header = [&](const char* name, std::string_view type) {
    out.PushBack(
      parameter(name, "header", shape_reader{type, memory_}.type(), false),
      memory_);
  };
  if (target.doc.current_header)
    header("Queen-Require-Current", R"(text "if true, a node that has no leader
      or has not caught up responds 503 retry instead of a stale result")");
  if (is_among(target, administrative_writes)) {
    if (target.doc.idempotency_key)
      header("Idempotency-Key", R"(text "requests with the same key and body
        share one limit, and a repeat replays only what remains of it")");
    header("Queen-Attempt", R"(text "the number of an attempt and the id of its
      call, as in 2;call=7f3a; once one attempt is answered, those of the same
      call with lower numbers are rejected")");
    return out;
  }
  if (target.doc.idempotency_key)
    header("Idempotency-Key", R"(text "a repeated request with the same key is
      executed once and returns the first response")");
  if (target.doc.worker_header) {
    header("Queen-Level", R"(text "the format level that the client needs; 11 is
      required beside Queen-Worker or Queen-Pop-Id, and every route accepts it")");
    header("Queen-Worker",
           R"(text "the consumer's name, shown in consumer group listings")");
    header("Queen-Pop-Id", R"(text "a repeated pop with the same id returns
      the same batch while its lease lives")");
  }
  if (target.doc.idempotency_key || target.doc.worker_header) {
    header("Queen-Attempt", R"(text "numbers the attempts of a request from 1;
      once one is answered, those with lower numbers are rejected")");
    header("Queen-Require-Queues", R"(text "percent-encoded names, separated by
      commas; the request fails if it uses one of them that does not exist")");
  }
  return out;
}

/// Reads `Type`, a `'media/type'` other than JSON, or several joined by `or`.
json document_writer::content(shape_reader& reader) {
  auto out = object();
  do {
    auto schema = reader.type();
    auto word = schema.FindMember("enum");
    if (word == schema.MemberEnd()) {
      auto media = object();
      add(media, "schema", schema);
      add(out, "application/json", media);
    } else {
      add(out, word->value[0].GetString(), object());
    }
  } while (reader.accept("or"));
  return out;
}

json document_writer::body(std::string_view types) {
  shape_reader in{types, memory_};
  auto out = object();
  bool optional = in.accept("?");
  add(out, "content", content(in));
  if (!optional)
    add(out, "required", json{true});
  return out;
}

json document_writer::responses(const route& target) {
  constexpr std::pair<std::string_view, std::string_view> meanings[] = {
    {"200", "Success"},
    {"201", "Created"},
    {"204", "Nothing to deliver"},
    {"304", "Not modified"},
    {"503", "Not healthy"}};
  auto out = object();
  shape_reader in{target.doc.responses, memory_};
  while (!in.at_end()) {
    auto status = in.word();
    auto entry = object();
    auto known = std::find_if(std::begin(meanings), std::end(meanings),
                              [&](auto& m) { return m.first == status; });
    add(entry, "description",
        known == std::end(meanings) ? "Response" : known->second);
    if (in.accept(":"))
      add(entry, "content", content(in));
    add(out, status, entry);
  }
  auto fallback = object();
  add(fallback, "description",
      "Rejected. Nothing was written, except after a 503, whose outcome is "
      "unknown");
  shape_reader error_body{target.doc.error_body, memory_};
  add(fallback, "content", content(error_body));
  add(out, "default", fallback);
  return out;
}

json document_writer::security(access_level level) {
  auto out = list();
  for (auto role : roles_for(level)) {
    auto roles = list();
    roles.PushBack(text(role), memory_);
    auto entry = object();
    add(entry, "token", roles);
    out.PushBack(entry, memory_);
  }
  return out;
}

json document_writer::operation(const api_page& page, const route& target) {
  auto out = object();
  add(out, "operationId", target.doc.id);
  add(out, "summary", target.doc.summary);
  auto tags = list();
  tags.PushBack(text(page.name), memory_);
  add(out, "tags", tags);
  add(out, "security", security(target.level));
  if (auto all = parameters(target); !all.Empty())
    add(out, "parameters", all);
  if (!target.doc.body.empty())
    add(out, "requestBody", body(target.doc.body));
  add(out, "responses", responses(target));
  return out;
}

std::string document_writer::write() {

  auto paths = object();
  for (auto& page : api_pages())
    for (auto& resource : page.resources)
      for (auto& row : resource.routes) {
        auto path = path_of(row.pattern);
        if (!paths.HasMember(path))
          add(paths, path, object());
        std::string name{row.method};
        std::transform(name.begin(), name.end(), name.begin(), ::tolower);
        add(paths[path.c_str()], name, operation(page, row));
      }
  add(out_, "openapi", "3.1.0");
  add(out_, "info", info());
  add(out_, "tags", tags());
  add(out_, "paths", paths);
  add(out_, "components", components());
  describe_properties(out_);
  rapidjson::StringBuffer text;
  rapidjson::PrettyWriter<rapidjson::StringBuffer> to{text};
  to.SetIndent(' ', 1);
  to.SetFormatOptions(rapidjson::kFormatSingleLineArray);
  out_.Accept(to);
  return text.GetString() + std::string{'\n'};
}

} // namespace

std::string document() {
  return document_writer{}.write();
}

} // namespace queen::net::openapi
