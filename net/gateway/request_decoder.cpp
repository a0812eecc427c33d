#include "net/gateway/request_decoder.hpp"

#include "actors/protocol/events.hpp"
#include "actors/tenant_group/command_footprint.hpp"
#include "net/api/names.hpp"
#include "net/api/unused_input.hpp"
#include "net/http/encodings.hpp"

#include <algorithm>

namespace queen::net {

namespace {

// Like a plain body that arrives in one read, it never waits for slow uploads.
constexpr uint64_t small_body_bytes = 64 << 10;
constexpr size_t few_items = 4;

} // namespace

result<domain::uuid>
request_decoder::tenant_of(const request_context& context) const {
  auto tenant = context.principal && context.principal->tenant
                  ? result<domain::uuid>{*context.principal->tenant}
                  : resolve_tenant(context.header, bounds_);
  if (tenant && actors::events::is_storage_tenant(*tenant))
    return error{errc::bad_tenant, "the ids that begin with these six bytes "
                                   "are the broker's own"};
  return tenant;
}

request_decoder::outcome request_decoder::decode(const route& target,
                                                 request_context& context,
                                                 allocation& memory) const {
  const auto received = context.body;
  const auto needed = decompress(context, memory);
  if (!needed)
    return decoded{target.reject(needed.reason(), ids_)};
  auto parsed = *needed > 0 ? outcome{needs_memory{*needed}}
                            : parse(target, context, memory);
  if (std::holds_alternative<needs_memory>(parsed)) {
    context.body = received;
    context.document.reset();
    context.size = {};
    memory_budget::shrink(memory, received->size());
  }
  return parsed;
}

result<uint64_t> request_decoder::decompress(request_context& context,
                                             allocation& memory) const {
  const auto encoding = context.header("content-encoding");
  if (!encoding || !context.body)
    return uint64_t{0};
  const uint64_t compressed = context.body->size();
  uint64_t needed = 0;
  auto may_grow = [&](size_t bytes) {
    if (bytes > small_body_bytes && compressed + bytes > memory.bytes() &&
        !memory_budget::reserve_partial(budget_, memory, compressed + bytes))
      needed = compressed + bytes;
    return needed == 0;
  };
  auto decompressed =
    decompress_body(*encoding, context.body, bounds_.body_bytes_max, may_grow);
  if (needed > 0)
    return needed;
  context.body = TRY(std::move(decompressed));
  return uint64_t{0};
}

request_decoder::outcome request_decoder::parse(const route& target,
                                                request_context& context,
                                                allocation& memory) const {
  auto parsed = target.parse(context, bounds_, ids_);
  if (auto used = check_all_used(target, context, parsed); !used)
    return decoded{target.reject(used.reason(), ids_)};
  if (std::holds_alternative<http_response>(parsed))
    return decoded{std::move(parsed)};
  if (auto problem =
        check_path_names(target.method, target.pattern, context.path, bounds_);
      !problem.empty())
    return decoded{
      target.reject({errc::bad_request, std::move(problem)}, ids_)};
  const auto* command = std::get_if<parsed_command>(&parsed);
  if (!command)
    return decoded{std::move(parsed)};
  const auto footprint =
    actors::footprint_of(**command, [&](const std::string& queue) {
      // So few items cost little even as jobs.
      return context.size.items > few_items &&
             is_ordered_(context.tenant, queue);
    });
  if (const auto fits = check_totals(
        context, bounds_,
        {footprint.queues, footprint.required_leases, footprint.weight()});
      !fits)
    return decoded{target.reject(fits.reason(), ids_)};
  // Binary bodies and timers may carry payloads that the parser decompressed.
  const uint64_t body_bytes = context.body ? context.body->size() : 0;
  const auto bytes =
    std::max({body_bytes, footprint.payload_bytes, context.size.decoded_bytes});
  // The command holds this much while it waits for admission.
  const auto held = bytes + footprint.parsed_bytes();
  if (context.body &&
      held > std::max({body_bytes, memory.bytes(), small_body_bytes}) &&
      !memory_budget::reserve_partial(budget_, memory, held))
    return needs_memory{held};
  return decoded{std::move(parsed),
                 {bytes, footprint.parsed_bytes() + footprint.working_bytes()}};
}

} // namespace queen::net
