#include "net/sdk/cpp/src/queue_definitions.hpp"

namespace queen::sdk {

std::optional<http::response>
queue_definitions::ensure(const std::string& name,
                          const std::string& queue_options, const sender& send,
                          const std::string& identity) {
  if (std::lock_guard lock{mutex_}; existing_.contains({name, identity}))
    return std::nullopt;
  // A token that may only push still can. Its write fails if the queue is
  // missing.
  if (auto failure = create(name, queue_options, send);
      failure && !is_rejection(*failure, 403))
    return failure;
  remember(name, identity);
  return std::nullopt;
}

std::optional<http::response>
queue_definitions::create(const std::string& name,
                          const std::string& queue_options,
                          const sender& send) const {
  auto response = send({"POST", "/api/v1/configure",
                        object_builder{}
                          .text("queue", name)
                          .text("mode", "create")
                          .json("options", queue_options)
                          .finish()});
  if (is_transient(response) || !response.good())
    return response;
  for (auto warning : json_view{response.body}["warnings"].elements())
    options_.logger(warning.string());
  return std::nullopt;
}

std::optional<http::response> queue_definitions::require(http::request& request,
                                                         const sender& send) {
  constexpr size_t header_bytes_max = 4000; // proxies allow little more
  std::erase_if(request.queues,
                [](const auto& entry) { return entry.second == "{}"; });
  std::string names;
  for (const auto& [name, queue_options] : request.queues) {
    if (names.size() < header_bytes_max)
      names.append(names.empty() ? "" : ",").append(http::percent_encode(name));
    else if (auto failure = create(name, queue_options, send))
      return failure;
  }
  if (!names.empty())
    request.headers["Queen-Require-Queues"] = std::move(names);
  return std::nullopt;
}

std::optional<http::response>
queue_definitions::restore(const std::map<std::string, std::string>& queues,
                           const sender& send) {
  std::string names;
  for (const auto& [name, queue_options] : queues) {
    if (auto failure = create(name, queue_options, send))
      return failure;
    for (const auto& [path, policy] : flows_of(name)) {
      auto response = send({"GET", path});
      if (response.good() && !response.is_foreign &&
          json_view{response.body}["flow"].is_null())
        response = send({"PUT", path, policy});
      if (!response.good() || response.is_foreign)
        return response;
    }
    names.append(names.empty() ? "" : " or ").append(json_string(name));
  }
  options_.logger("queue " + names +
                  " was missing and has been created as defined; its timers "
                  "and schedules are gone, so declare them again");
  return std::nullopt;
}

void queue_definitions::declare_flow(const std::string& name,
                                     const std::string& path,
                                     const std::string& policy) {
  constexpr size_t queues_max = 10000;
  // A token function may give the next caller another tenant.
  if (options_.token)
    return;
  const std::lock_guard lock{mutex_};
  auto& policies = flows_[name];
  policies.erase(path);
  if (!policy.empty() && flows_.size() <= queues_max)
    policies.emplace(path, policy);
  if (policies.empty())
    flows_.erase(name);
}

std::map<std::string, std::string>
queue_definitions::flows_of(const std::string& name) {
  const std::lock_guard lock{mutex_};
  if (auto entry = flows_.find(name); entry != flows_.end())
    return entry->second;
  return {};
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
  flows_.erase(name);
  std::erase_if(existing_, [&](auto& entry) { return entry.first == name; });
}

} // namespace queen::sdk
