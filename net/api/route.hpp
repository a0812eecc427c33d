// A route: its method and path, who may use it, its handlers and its OpenAPI
// description. Each source file below net/api/ declares its routes in one
// `resource`, and resources.def lists the resources.

#pragma once

#include "net/api/diagnostics/clock.hpp"
#include "net/api/local_query.hpp"
#include "net/api/node_task.hpp"
#include "net/auth/access_level.hpp"

#include <span>
#include <tuple>
#include <type_traits>

namespace queen::net {

/// What the gateway does with a request: submit a command, send a response,
/// read the local store, advance the manual clock or run a node task.
using parsed_request = std::variant<parsed_command, http_response, local_query,
                                    clock_step, node_task>;

/// How a route treats a token that is limited to some queues, consumer groups
/// or KV namespaces.
enum class scope_rule : uint8_t {
  denied,       // the route cannot be restricted
  unrestricted, // it touches no queue, consumer group or key
  command,      // the gateway checks the names in the parsed command
  handler       // the handler checks names and filters lists itself
};

/// The OpenAPI description of a route. Types are written in the notation of
/// net/openapi/shape.hpp.
struct route_doc {
  std::string_view id; // the method name in generated clients
  std::string_view summary;
  std::string_view query = "{}";        // parameters, as members of an object
  std::string_view shared_query = "{}"; // parameters that other routes share
  std::string_view body = {};           // `Type`, or `? Type` if optional
  std::string_view responses;           // `200: Type 204`
  std::string_view error_body = "Error";
  bool idempotency_key = false; // accepts the Idempotency-Key header
  bool worker_header = false;   // reads Queen-Worker and Queen-Pop-Id
  bool current_header = false;  // honours Queen-Require-Current
};

/// Built by `handler<>` below.
struct route_handler {
  parsed_request (*parse)(const request_context&, const limits&,
                          id_source&) = nullptr;
  /// Null unless `parse` returns commands.
  reply_renderer render = nullptr;
  /// Renders an error that occurred before a command was executed.
  http_response (*reject)(const error&, id_source&) = nullptr;
};

/// For paths that the gateway serves before routing, and that only need a
/// description.
inline constexpr route_handler served_by_gateway;

struct route : route_handler {
  constexpr route(std::string_view method, std::string_view pattern,
                  access_level level, scope_rule scope, route_handler handlers,
                  route_doc doc)
    : route_handler(handlers), method(method), pattern(pattern), level(level),
      scope(scope), doc(doc) {}

  std::string_view method;
  /// `:name` matches one segment of the path, `*name` the rest of it.
  std::string_view pattern;
  access_level level;
  scope_rule scope;
  route_doc doc;
};

struct resource {
  std::span<const route> routes;
  /// `Name = type` definitions. Every route's description may refer to them.
  std::string_view schemas = {};
};

// -- adapting handlers to route_handler ---------------------------------------

namespace route_detail {

template <auto RenderError>
http_response reject(const error& failure, [[maybe_unused]] id_source& ids) {
  if constexpr (std::is_invocable_v<decltype(RenderError), error, id_source&>)
    return RenderError(failure, ids);
  else
    return RenderError(failure);
}

template <auto RenderError, class Value>
parsed_request to_request(Value value, id_source&) {
  if constexpr (std::is_constructible_v<domain::command, Value>)
    return std::make_shared<domain::command>(std::move(value));
  else
    return parsed_request{std::move(value)};
}

template <auto RenderError, class Value>
parsed_request to_request(parsed<Value> outcome, id_source& ids) {
  if (auto value = std::get_if<0>(&outcome))
    return to_request<RenderError>(std::move(*value), ids);
  if (auto failure = std::get_if<error>(&outcome))
    return reject<RenderError>(*failure, ids);
  return std::get<http_response>(std::move(outcome));
}

template <auto Parse, auto RenderError>
parsed_request parse(const request_context& request, const limits& bounds,
                     id_source& ids) {
  [[maybe_unused]] const auto available = std::tie(request, bounds, ids);
  return [&]<class Result, class... Parameters>(Result (*)(Parameters...)) {
    return to_request<RenderError>(Parse(std::get<Parameters>(available)...),
                                   ids);
  }(Parse);
}

template <class Command, class Reply>
Reply reply_type(http_response (*)(const Command&, const Reply&));
template <class Reply>
Reply reply_type(http_response (*)(const Reply&));
template <class Command, class Reply>
Command command_type(http_response (*)(const Command&, const Reply&));

template <auto Render, auto RenderError>
http_response render([[maybe_unused]] const domain::command& command,
                     const domain::reply& reply) {
  using expected_reply = decltype(reply_type(Render));
  if (auto failure = std::get_if<error>(&reply))
    return RenderError(*failure);
  auto result = std::get_if<expected_reply>(&reply);
  if (!result)
    return render_error({errc::internal, "unexpected reply type"});
  if constexpr (std::is_invocable_v<decltype(Render), expected_reply>)
    return Render(*result);
  else
    return Render(std::get<decltype(command_type(Render))>(command), *result);
}

template <auto Render, auto RenderError>
constexpr reply_renderer renderer() {
  if constexpr (std::is_convertible_v<decltype(Render), reply_renderer>)
    return Render;
  else
    return &render<Render, RenderError>;
}

} // namespace route_detail

/// Combines the functions of a route.
///
/// `Parse` takes any of `const request_context&`, `const limits&` and
/// `id_source&`. It returns a command, a response, a local query or a node
/// task, wrapped in `parsed<>` if it can fail.
///
/// `Render` is for commands. It takes the reply, optionally preceded by the
/// command. Given the variants instead of concrete types, it also receives
/// errors.
///
/// `RenderError` selects the route's error body.
template <auto Parse, auto Render = nullptr, auto RenderError = &render_error>
inline constexpr route_handler handler{
  &route_detail::parse<Parse, RenderError>,
  route_detail::renderer<Render, RenderError>(),
  &route_detail::reject<RenderError>};

} // namespace queen::net
