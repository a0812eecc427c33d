// The calls on the jobs of an unordered queue.

#include "net/sdk/cpp/client.hpp"
#include "net/sdk/cpp/src/client_core.hpp"

#include <stdexcept>

namespace queen::sdk {

namespace {

job_progress read_job_progress(json_view row) {
  return {row["status"].string(),
          row["attempts"].integer().value_or(0),
          row["retryCount"].integer().value_or(0),
          row["error"].string(),
          row["nextAttemptAt"].string(),
          row["finishedAt"].string(),
          row["worker"].string()};
}

job_info read_job(json_view row) {
  job_info job;
  static_cast<job_progress&>(job) = read_job_progress(row);
  job.name = row["name"].string();
  job.partition = row["partition"].string();
  job.transaction_id = row["transactionId"].string();
  job.created_at = row["createdAt"].string();
  if (row["payloadAvailable"].is_true())
    job.data = row["data"].text();
  for (auto& [name, value] : row["headers"].members())
    job.headers[name] = value.string();
  for (auto group : row["groups"].elements())
    job.groups[group["consumerGroup"].string()] = read_job_progress(group);
  return job;
}

http::request job_request(const char* method, const std::string& queue_name,
                          const std::string& name) {
  return {.method = method,
          .target = http::path({"/api/v1/jobs/", queue_name, "/", name}),
          .expected_member = "groups"};
}

bool is_missing_job(const http::response& response) {
  return is_rejection(response, 404) &&
         error_of(response).code() == "not_found";
}

int64_t send_job_retry(client_core& core, const std::string& queue_name,
                       const std::string& group, object_builder selection) {
  auto response = core.write(
    {.method = "POST",
     .target = http::path({"/api/v1/jobs/", queue_name, "/retry"}),
     .body = selection.optional_text("consumerGroup", group).finish(),
     .headers = {{"Idempotency-Key", http::new_idempotency_key()}},
     .expected_member = "retried"});
  return body_of(response)["retried"].integer().value_or(0);
}

} // namespace

std::optional<job_info> job_handle::status() const {
  auto response = core_->send(job_request("GET", queue_, name_));
  if (is_missing_job(response))
    return std::nullopt;
  return read_job(body_of(response));
}

std::optional<job_cancellation> job_handle::cancel() const {
  auto response = core_->write(job_request("DELETE", queue_, name_));
  if (is_missing_job(response))
    return std::nullopt;
  auto body = body_of(response);
  return job_cancellation{body["changed"].is_true(), body["status"].string()};
}

bool job_handle::retry(const std::string& group) const {
  auto names = "[" + json_string(name_) + "]";
  return send_job_retry(*core_, queue_, group,
                        object_builder{}.json("names", names)) > 0;
}

bool job_handle::replay(const std::string& group) const {
  auto names = "[" + json_string(name_) + "]";
  return send_job_retry(
           *core_, queue_, group,
           object_builder{}.json("names", names).json("dead", "true")) > 0;
}

job_handle client::job(const std::string& queue_name,
                       const std::string& name) const {
  if (name.empty())
    throw std::invalid_argument("a job's name must not be empty");
  job_handle handle;
  handle.core_ = core_;
  handle.queue_ = queue_name;
  handle.name_ = name;
  return handle;
}

job_page client::jobs(const std::string& queue_name,
                      const job_list_options& options) const {
  http::query target{http::path({"/api/v1/jobs/", queue_name})};
  target.add("status", options.status)
    .add("consumerGroup", options.group)
    .add("partition", options.partition)
    .add("limit", options.limit)
    .add("after", options.after);
  auto response =
    core_->send({.method = "GET", .target = target, .expected_member = "jobs"});
  auto body = body_of(response);
  job_page page;
  for (auto row : body["jobs"].elements())
    page.jobs.push_back(read_job(row));
  for (auto& [status, count] : body["counts"].members())
    page.counts[status] = count.integer().value_or(0);
  page.approximate = body["approximate"].is_true();
  page.next_after = body["nextAfter"].string();
  return page;
}

int64_t client::cancel_jobs(const std::string& queue_name,
                            const job_filter& filter) const {
  int64_t total = 0;
  std::string after;
  do {
    object_builder selection;
    selection.json("all", "true").optional_text("after", after);
    if (filter.status)
      selection.text("status", *filter.status);
    if (filter.partition)
      selection.text("partition", *filter.partition);
    auto response = core_->write(
      {.method = "POST",
       .target = http::path({"/api/v1/jobs/", queue_name, "/cancel"}),
       .body = selection.finish(),
       .expected_member = "cancelled"});
    total += body_of(response)["cancelled"].integer().value_or(0);
    after = body_of(response)["nextAfter"].string();
  } while (!after.empty());
  return total;
}

int64_t client::retry_jobs(const std::string& queue_name) const {
  return send_job_retry(*core_, queue_name, {},
                        object_builder{}.json("all", "true"));
}

int64_t client::retry_jobs(const std::string& queue_name,
                           const std::string& group) const {
  return retry_group_jobs(queue_name, group);
}

int64_t client::retry_group_jobs(const std::string& queue_name,
                                 const std::string& group) const {
  if (group.empty())
    throw std::invalid_argument{"the group is empty; to retry the jobs of "
                                "every group, call retry_jobs without one"};
  return send_job_retry(*core_, queue_name, group,
                        object_builder{}.json("all", "true"));
}

} // namespace queen::sdk
