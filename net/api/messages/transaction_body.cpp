#include "net/api/messages/transaction_body.hpp"

#include "actors/domain/feature_levels.hpp"
#include "net/api/kv/operations.hpp"
#include "net/api/messages/ack.hpp"
#include "net/api/messages/push.hpp"
#include "net/api/timers/operations.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr size_t kv_ops_max = 64;
constexpr size_t kv_keys_max = 256;

[[gnu::always_inline]] inline bool is_string(json_value value,
                                             std::string_view word) {
  auto plain = value.plain_text();
  return plain ? *plain == word : value.text() == word;
}

/// Reads the parts of a transaction in order and stops at the first problem.
class transaction_reader {
public:
  transaction_reader(const request_context& request, const limits& bounds,
                     id_source& ids, domain::transaction& command,
                     std::vector<domain::push_item> binary_pushes)
    : request_(request), bounds_(bounds), ids_(ids),
      binary_pushes_(std::move(binary_pushes)), out_(command) {}

  std::optional<transaction_problem> read(json_value root) {
    auto operations = read_objects(root, "operations");
    auto kv = read_objects(root, "kv");
    auto timers = read_objects(root, "timers");
    for (const auto* list : {&operations, &kv, &timers})
      if (!list->problem.empty())
        return transaction_problem{"bad_request", list->problem};
    if (operations.elements.empty() && kv.elements.empty() &&
        timers.elements.empty() && binary_pushes_.empty())
      return transaction_problem{
        "bad_request", "one of operations, kv and timers must not be empty"};
    if (!check_types(operations.elements) || !read_strict(root) ||
        !read_leases(root) || !read_operations(operations.elements) ||
        !read_kv(kv.elements) || !read_timers(timers.elements))
      return std::move(problem_);
    if (out_.pushes.empty())
      out_.pushes.swap(binary_pushes_);
    std::move(binary_pushes_.begin(), binary_pushes_.end(),
              std::back_inserter(out_.pushes));
    if (unknown_status_ && is_exact() && out_.writes_besides_acks())
      return transaction_problem{
        "bad_request", indexed("operations", *unknown_status_) +
                         ".status must be completed, failed, retry or dlq"};
    return std::nullopt;
  }

private:
  bool is_exact() const { return request_.level >= feature::exact_effects; }

  bool reject(std::string reason, std::string message, unsigned status = 400) {
    problem_ = {std::move(reason), std::move(message), status};
    return false;
  }

  bool is_within_limit(const result<void>& counted) {
    return counted || reject("payload_too_large", counted.reason().detail, 413);
  }

  bool reject_long_name(std::string message, size_t index) {
    problem_ = {"name_too_long", std::move(message), 200,
                static_cast<uint32_t>(index)};
    return false;
  }

  bool reject(const field_problem& problem, size_t index) {
    return problem.category == field_problem::kind::name_too_long
             ? reject_long_name(problem.message, index)
             : reject("bad_request", problem.message);
  }

  /// Runs first: an unknown operation type is a 400, whatever else is wrong.
  bool check_types(const json_values& operations) {
    for (const auto& operation : operations) {
      auto type = operation.find("type");
      const bool is_ack = type && is_string(*type, "ack");
      if (!is_ack && !(type && is_string(*type, "push")))
        return reject("bad_request",
                      "transaction supports only push and ack operations");
      ack_count_ += is_ack ? 1 : 0;
    }
    return true;
  }

  bool read_strict(json_value root) {
    auto strict = root.present("strict");
    if (!strict)
      return true;
    auto value = strict->boolean();
    if (!value)
      return reject("bad_request", "strict must be true or false");
    if (!*value && is_exact())
      return reject("bad_request", std::string{strict_false_problem});
    out_.strict = *value;
    return true;
  }

  bool read_leases(json_value root) {
    auto leases = root.find("requiredLeases");
    if (!leases || leases->is(json_kind::null))
      return true;
    if (!leases->is(json_kind::array))
      return reject("bad_request",
                    "requiredLeases must be an array, not " +
                      std::string{describe_kind(leases->kind())});
    return leases->each([&](json_value element) {
      auto lease = element.text();
      if (!lease)
        return reject("bad_request",
                      indexed("requiredLeases", out_.required_leases.size()) +
                        " must be a string");
      out_.required_leases.push_back(std::move(*lease));
      return is_within_limit(count_required_lease(request_));
    });
  }

  bool read_operations(const json_values& operations) {
    field_problem problem;
    if (!is_within_limit(count_items(request_, ack_count_)))
      return false;
    out_.acks.reserve(ack_count_);
    for (size_t i = 0; i < operations.size(); ++i) {
      const auto& operation = operations[i];
      json_path path{"operations", i};
      if (is_string(*operation.find("type"), "ack")) {
        read_ack(operation, path, domain::queue_mode_group, request_.level,
                 bounds_, out_.acks, problem);
        if (!problem.message.empty())
          return reject(problem, out_.acks.size() - 1);
        if (out_.acks.back().status == domain::ack_status::failed &&
            !unknown_status_ && has_unknown_status(operation))
          unknown_status_ = i;
      } else if (!read_push(operation, path)) {
        return false;
      }
    }
    return true;
  }

  bool read_push(json_value operation, const json_path& path) {
    auto items = read_objects(operation, "items");
    if (!items.problem.empty())
      return reject("bad_request", path.text() + "." + items.problem);
    if (!is_within_limit(
          count_items(request_, items.present ? items.elements.size() : 1)))
      return false;
    if (!items.present)
      return read_item(operation, path);
    if (out_.pushes.empty())
      out_.pushes.reserve(items.elements.size());
    for (size_t i = 0; i < items.elements.size(); ++i)
      if (!read_item(items.elements[i], {"items", i, &path}))
        return false;
    return true;
  }

  bool read_item(json_value item, const json_path& path) {
    field_problem problem;
    read_push_item(item, path, push_form::in_transaction, request_, bounds_,
                   ids_, out_.pushes, problem);
    return problem.message.empty() ||
           reject(problem, ack_count_ + out_.pushes.size() - 1);
  }

  bool read_kv(const json_values& elements) {
    kv_rules rules;
    rules.requires_exact_delta = refuses_unused(request_);
    rules.ops_max = kv_ops_max;
    rules.keys_max = kv_keys_max;
    rules.in_transaction = true;
    rules.requires_conditions = is_exact();
    auto failure = read_kv_ops(elements, "kv", rules, bounds_, out_.kv);
    return !failure || reject(failure->reason, failure->detail,
                              failure->too_large ? 413 : 400);
  }

  bool read_timers(const json_values& elements) {
    auto failure =
      read_timer_ops(elements, "timers", bounds_, request_, ids_, out_.timers);
    if (!failure)
      return true;
    if (failure->category == timer_error::kind::too_large)
      return reject(failure->reason, failure->detail, 413);
    return failure->category == timer_error::kind::name_too_long
             ? reject_long_name(failure->detail,
                                ack_count_ + out_.pushes.size() +
                                  binary_pushes_.size() + out_.kv.size() +
                                  out_.timers.size())
             : reject(failure->reason, failure->detail);
  }

  const request_context& request_;
  const limits& bounds_;
  id_source& ids_;
  std::vector<domain::push_item> binary_pushes_; // from a binary body
  domain::transaction& out_;
  size_t ack_count_ = 0;
  std::optional<size_t> unknown_status_; // the first operation that has one
  transaction_problem problem_;
};

} // namespace

std::optional<transaction_problem>
read_transaction_body(json_value body, const request_context& request,
                      const limits& bounds, id_source& ids,
                      domain::transaction& command,
                      std::vector<domain::push_item> binary_pushes) {
  auto problem =
    transaction_reader{request, bounds, ids, command, std::move(binary_pushes)}
      .read(body);
  // The reader stops at a problem, which makes no later member unknown.
  if (problem)
    body.mark_read();
  return problem;
}

} // namespace queen::net
