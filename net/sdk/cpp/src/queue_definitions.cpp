#include "net/sdk/cpp/src/queue_definitions.hpp"

namespace queen::sdk {

std::optional<http::response>
queue_definitions::ensure(const std::string& name,
                          const std::string& queue_options, const sender& send,
                          const std::string& identity) {
  if (std::lock_guard lock{mutex_}; existing_.contains({name, identity}))
    return std::nullopt;
  auto configure = [&](std::string_view mode) {
    return send({"POST", "/api/v1/configure",
                 object_builder{}
                   .text("queue", name)
                   .text("mode", mode)
                   .json("options", queue_options)
                   .finish()});
  };
  auto response = configure("create");
  if (is_rejection(response, 400) || is_rejection(response, 409)) {
    // Below format level 8 there is no such mode.
    response = send({"GET", http::path({"/api/v1/resources/queues/", name})});
    if (is_rejection(response, 404))
      response = configure("merge");
  }
  if (is_rejection(response, 403))
    options_.logger("the token may not configure " + name +
                    ", so a push would create it with default options");
  else if (is_transient(response) || !response.good())
    return response;
  else
    for (auto warning : json_view{response.body}["warnings"].elements())
      options_.logger(warning.string());
  remember(name, identity);
  return std::nullopt;
}

void queue_definitions::remember(const std::string& name,
                                 const std::string& identity) {
  constexpr size_t names_max = 10000; // a forgotten name costs one request
  std::lock_guard lock{mutex_};
  if (existing_.size() >= names_max)
    existing_.clear();
  existing_.emplace(name, identity);
}

void queue_definitions::forget(const std::string& name) {
  std::lock_guard lock{mutex_};
  std::erase_if(existing_, [&](auto& entry) { return entry.first == name; });
}

} // namespace queen::sdk
