// The flow-control methods of `client`, with the JSON form of a policy.

#include "net/sdk/cpp/src/client_core.hpp"

namespace queen::sdk {

namespace {

std::string flow_path(const std::string& queue_name, const std::string& group) {
  return http::path({"/api/v1/consumer-groups/",
                     group.empty() ? "__QUEUE_MODE__" : group, "/queues/",
                     queue_name, "/flow"});
}

template <class Limits>
object_builder write_limits(const Limits& limits) {
  object_builder object;
  object.number("concurrency", limits.concurrency);
  if (auto& rate = limits.rate)
    object.json("rate", object_builder{}
                          .number("messages", rate->messages)
                          .number("perMs", rate->per.count())
                          .number("burst", rate->burst)
                          .finish());
  return object;
}

std::string write_policy(const flow_policy& policy) {
  auto object = write_limits(policy);
  object.optional_text("keySeparator", policy.key_separator);
  if (policy.per_key != flow_limits{})
    object.json("perKey", write_limits(policy.per_key).finish());
  object_builder keys;
  for (auto& [name, key] : policy.keys)
    keys.json(name, write_limits(key)
                      .number("weight", key.weight)
                      .number("priority", key.priority)
                      .finish());
  return object.json("keys", keys.finish()).finish();
}

template <class Limits>
Limits read_limits(json_view object) {
  Limits limits;
  limits.concurrency = object["concurrency"].integer();
  if (auto rate = object["rate"]; !rate.is_null())
    limits.rate = flow_rate{rate["messages"].integer().value(),
                            milliseconds{rate["perMs"].integer().value()},
                            rate["burst"].integer()};
  return limits;
}

flow_policy read_policy(json_view object) {
  auto policy = read_limits<flow_policy>(object);
  policy.key_separator = object["keySeparator"].string();
  policy.per_key = read_limits<flow_limits>(object["perKey"]);
  for (auto& [name, settings] : object["keys"].members()) {
    auto& key = policy.keys[name] = read_limits<flow_key>(settings);
    key.weight = settings["weight"].integer().value_or(key.weight);
    key.priority = settings["priority"].integer().value_or(key.priority);
  }
  return policy;
}

flow_limit read_held_by(json_view object) {
  auto name = object["heldBy"].string();
  return name == "rate limit"          ? flow_limit::rate
         : name == "concurrency limit" ? flow_limit::concurrency
                                       : flow_limit::none;
}

} // namespace

flow_policy client::set_flow(const std::string& queue_name,
                             const std::string& group,
                             const flow_policy& policy) const {
  core_->definitions().declare_flow(queue_name, flow_path(queue_name, group),
                                    "");
  auto response =
    core_->write({"PUT", flow_path(queue_name, group), write_policy(policy)});
  return read_policy(body_of(response)["flow"]);
}

flow_policy client::ensure_flow(const std::string& queue_name,
                                const std::string& group,
                                const flow_policy& policy) const {
  auto response =
    core_->write({"PUT", flow_path(queue_name, group) + "?keepKeys=true",
                  write_policy(policy)});
  auto stored = read_policy(body_of(response)["flow"]);
  core_->definitions().declare_flow(queue_name, flow_path(queue_name, group),
                                    write_policy(policy));
  return stored;
}

flow_status client::get_flow(const std::string& queue_name,
                             const std::string& group) const {
  auto response = core_->send({"GET", flow_path(queue_name, group)});
  auto body = body_of(response);
  flow_status status;
  if (!body["flow"].is_null())
    status.policy = read_policy(body["flow"]);
  status.leased = body["leased"].integer().value_or(0);
  status.held_by = read_held_by(body);
  status.until = body["until"].string();
  for (auto key : body["keys"].elements())
    status.keys.push_back(
      {key["key"].string(), key["leased"].integer().value_or(0),
       key["waiting"].integer().value_or(0), key["approximate"].is_true(),
       read_held_by(key), key["until"].string()});
  return status;
}

void client::clear_flow(const std::string& queue_name,
                        const std::string& group) const {
  core_->definitions().declare_flow(queue_name, flow_path(queue_name, group),
                                    "");
  auto response = core_->write({"DELETE", flow_path(queue_name, group)});
  if (!response.good() || response.is_foreign)
    throw error_of(response);
}

} // namespace queen::sdk
