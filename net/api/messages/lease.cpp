// Extends a lease.

#include "config/json/json_text.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"

namespace queen::net {

namespace {

parsed<domain::extend_lease> parse_extend(const request_context& request) {
  auto body = TRY(read_body(request, true));
  fields in{body, {}};
  domain::extend_lease out;
  out.tenant = request.tenant;
  if (!request.path.empty())
    out.lease_id = request.path[0];
  if (!is_utf8(out.lease_id))
    in.fail("the lease id is not UTF-8");
  if (auto seconds = in.optional_integer("seconds", 1, seconds_max))
    out.seconds = static_cast<uint32_t>(*seconds);
  TRY(in.status());
  return out;
}

http_response render_extend(const domain::extend_lease& command,
                            const domain::extend_reply& reply) {
  bool success = reply.renewed > 0;
  json_writer out;
  out.begin_object()
    .boolean("success", success)
    .text("leaseId", command.lease_id)
    .number("renewed", reply.renewed);
  // Existing clients read the expiry under each of these names.
  for (auto name :
       {"newExpiresAt", "leaseExpiresAt", "expiresAt", "lease_expires_at"})
    out.time(name, success ? reply.expires_at : 0);
  // A leader omits the list while a member could not read it.
  if (reply.partitions.size() == reply.renewed) {
    out.key("partitionIds").begin_array();
    for (auto partition : reply.partitions)
      out.text(std::to_string(partition));
    out.end_array();
  }
  if (!success)
    out.text("error", reply.error.empty() ? "invalid or expired lease"
                                          : std::string_view{reply.error});
  out.end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view lease_schemas = R"(
Extended = {
  success: bool
  leaseId: text
  renewed: int "the number of partitions renewed"
  partitionIds?: [digits] "the partitions that were renewed"
  newExpiresAt: time | null
  leaseExpiresAt: time | null
  expiresAt: time | null "alias of leaseExpiresAt"
  lease_expires_at: time | null
  error?: text
}
)";

constexpr route lease_routes[] = {
  {"POST",
   "/api/v1/lease/:leaseId/extend",
   access_level::read_write,
   scope_rule::command,
   handler<&parse_extend, &render_extend>,
   {.id = "extendLease",
    .summary = "Extends a lease",
    .body =
      R"(? {seconds?: int | null "from now on; defaults to the queue's leaseTime"})",
    .responses = "200: Extended"}},
};

} // namespace

resource lease_resource() {
  return {lease_routes, lease_schemas};
}

} // namespace queen::net
