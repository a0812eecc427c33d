#include "net/sdk/cpp/src/client_core.hpp"

#include "net/sdk/cpp/client.hpp"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

namespace queen::sdk {

static thread_local bool thread_is_in_handler = false;

handler_scope::handler_scope(bool inside_handler)
  : outer_(std::exchange(thread_is_in_handler, inside_handler)) {}

handler_scope::~handler_scope() {
  thread_is_in_handler = outer_;
}

/// Names and error texts must not forge log lines or control a terminal.
static std::string escape_controls(std::string_view text) {
  std::string out;
  for (const unsigned char byte : text)
    if (byte < 0x20 || byte == 0x7f)
      out += fmt::format("\\x{:02x}", byte);
    else
      out += static_cast<char>(byte);
  return out;
}

/// The logger is called on threads where an exception would end the process.
static client_options with_safe_logger(client_options options) {
  options.logger = [logger =
                      std::move(options.logger)](const std::string& raw) {
    const auto text = escape_controls(raw);
    try {
      if (logger)
        return logger(text);
    } catch (...) {
      // The text goes to stderr instead.
    }
    std::fprintf(stderr, "queen: %s\n", text.c_str());
  };
  return options;
}

client_core::client_core(client_options options)
  : options_(with_safe_logger(std::move(options))) {}

void client_core::apply_attempt_timeout(http::request& request) const {
  // A long poll has already added its wait time to the default.
  request.patience += options_.attempt_timeout.value_or(options_.timeout) -
                      http::request{}.patience;
}

http::response client_core::send(http::request request,
                                 const retry_condition& is_final,
                                 channel_role role) {
  std::unique_ptr<channel> link;
  if (std::lock_guard lock{mutex_}; !idle_.empty()) {
    link = std::move(idle_.back());
    idle_.pop_back();
  }
  if (!link)
    link = std::make_unique<channel>(open_channel());
  link->set_role(role);
  auto deadline = steady::now() + request.patience + options_.timeout -
                  http::request{}.patience;
  apply_attempt_timeout(request);
  const auto repeat = http::retry_safety_of(request.method, request.target);
  request.attempts.expires = repeat == http::retry_safety::with_key;
  // A full disk lasts, so only a cluster gets two rounds for its handover.
  const bool is_cluster = nodes_.size() > 1 || nodes_.has_one_address();
  size_t full_disks_left = is_cluster ? 2 * nodes_.size() : 1;
  auto should_retry = [&](const http::response& response) {
    if (is_rejection(response, 507) && --full_disks_left == 0)
      return false;
    const auto code = !response.is_foreign && http::is_json(response.body)
                        ? json_view{response.body}["code"].string()
                        : std::string{};
    return steady::now() < deadline &&
           (!has_unknown_outcome(response) ||
            http::may_repeat(repeat, response.status, code)) &&
           !(is_final && is_final(response));
  };
  auto response = link->send(request, should_retry);
  if (repeat == http::retry_safety::with_key)
    response = http::unless_in_doubt(std::move(response));
  else
    response = http::unless_refused_early(request, std::move(response));
  std::lock_guard lock{mutex_};
  idle_.push_back(std::move(link));
  return response;
}

void client_core::require_outside_handler() const {
  if (thread_is_in_handler)
    throw std::logic_error(
      "a write through the client would not commit with the step; stage it on "
      "the step, or wrap it in step.outside()");
}

http::response client_core::write(http::request request) {
  require_outside_handler();
  return send(std::move(request));
}

std::string client_core::caller_identity() const {
  if (!options_.token)
    return "";
  try {
    return std::to_string(std::hash<std::string>{}(options_.token()));
  } catch (const std::exception&) {
    // It matches no earlier caller, and the request reports the failure.
    return http::new_idempotency_key();
  }
}

void client_core::create_if_absent(const queue& definition) {
  create_if_absent(transaction{}.define(definition));
}

void client_core::create_if_absent(const transaction& operations) {
  for (auto& [name, options] : operations.definitions())
    if (auto failed = definitions_.ensure(
          name, options,
          [this](http::request request) { return write(std::move(request)); },
          caller_identity()))
      throw error_of(*failed);
}

lease_renewer& client_core::renewer() {
  std::lock_guard lock{mutex_};
  if (!renewer_)
    renewer_ = std::make_unique<lease_renewer>(
      [this] { return open_channel(); },
      options_.attempt_timeout.value_or(options_.timeout));
  return *renewer_;
}

void client_core::log_warnings(json_view response) const {
  for (auto warning : response["warnings"].elements())
    log(warning.string());
}

} // namespace queen::sdk
