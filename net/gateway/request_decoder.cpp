#include "net/gateway/request_decoder.hpp"

#include "actors/protocol/events.hpp"
#include "net/api/names.hpp"
#include "net/http/encodings.hpp"

#include <algorithm>

namespace queen::net {

namespace {

// Like a plain body that arrives in one read, it never waits for slow uploads.
constexpr uint64_t small_body_bytes = 64 << 10;

uint64_t payload_bytes(const domain::transaction& transaction) {
  uint64_t bytes = 0;
  for (const auto& push : transaction.pushes)
    bytes += push.payload.view.size();
  for (const auto& timer : transaction.timers)
    bytes += timer.payload.view.size();
  return bytes;
}

uint64_t payload_bytes(const domain::command& command) {
  if (auto transaction = std::get_if<domain::transaction>(&command))
    return payload_bytes(*transaction);
  uint64_t bytes = 0;
  if (auto steps = std::get_if<domain::commit_steps>(&command))
    for (const auto& step : steps->steps)
      bytes += payload_bytes(step.body);
  return bytes;
}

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
  // Binary bodies and timers may carry payloads that the parser decompressed.
  const uint64_t body_bytes = context.body ? context.body->size() : 0;
  const auto bytes = std::max(body_bytes, payload_bytes(**command));
  if (context.body &&
      bytes > std::max({body_bytes, memory.bytes(), small_body_bytes}) &&
      !memory_budget::reserve_partial(budget_, memory, bytes))
    return needs_memory{bytes};
  return decoded{std::move(parsed), bytes};
}

} // namespace queen::net
