// POST /api/v1/admin/format: raises the format level of every Raft group whose
// members all support it. Afterwards no node can be downgraded to a version
// without that level.

#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"
#include "persistence/format_level.hpp"

#include <algorithm>

namespace queen::net {

namespace {

parsed<domain::raise_format>
parse_raise_format(const request_context& request) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  domain::raise_format out;
  out.tenant = request.tenant;
  out.level =
    static_cast<uint32_t>(in.required_integer("level", first_level, UINT8_MAX));
  TRY(in.status());
  return out;
}

http_response render_format(const domain::format_reply& reply) {
  auto lowest =
    std::min_element(reply.groups.begin(), reply.groups.end(),
                     [](auto& a, auto& b) { return a.level < b.level; });
  json_writer out{256};
  out.begin_object()
    .number("level", lowest == reply.groups.end() ? 0 : lowest->level)
    .key("groups")
    .begin_array();
  for (auto& group : reply.groups)
    out.begin_object()
      .number("group", group.group)
      .number("level", group.level)
      .end_object();
  out.end_array().end_object();
  return {200, out.take(), {}};
}

constexpr route format_routes[] = {
  {"POST",
   "/api/v1/admin/format",
   access_level::cluster,
   scope_rule::denied,
   handler<&parse_raise_format, &render_format>,
   {.id = "raiseFormat",
    .summary = "Raises the format level irreversibly",
    .body = "{level: 1..255}",
    .responses = R"(200: {
         level: int, groups: [{group: int "the Raft group's id",
         level: int}]})"}},
};

} // namespace

resource format_resource() {
  return {format_routes};
}

} // namespace queen::net
