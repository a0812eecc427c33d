#include "net/api/unused_input.hpp"

#include "net/api/fields.hpp"
#include "net/api/names.hpp"
#include "net/api/openapi/known_names.hpp"

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace queen::net {

namespace {

// -- messages -----------------------------------------------------------------

std::string shown_name(std::string_view name) {
  constexpr size_t shown_bytes_max = 200;
  return printable_name(name.substr(0, shown_bytes_max));
}

/// In lower case and without separators, so that `lease_id` equals `leaseId`.
std::string letters_of(std::string_view name) {
  std::string out;
  for (const char c : name)
    if (c != '_' && c != '-')
      out += absl::ascii_tolower(static_cast<unsigned char>(c));
  return out;
}

/// The known names that are spelled alike, or else those that extend `name`.
std::vector<std::string_view>
similar_names(std::string_view name, std::span<const std::string> known) {
  constexpr size_t letters_min = 3;
  const auto letters = letters_of(name);
  std::vector<std::string_view> out;
  for (const auto& candidate : known) {
    const auto other = letters_of(candidate);
    if (other == letters)
      return {candidate};
    if (letters.size() >= letters_min && other.contains(letters))
      out.emplace_back(candidate);
  }
  return out;
}

std::string advice_for(const route& target, std::string_view name,
                       std::span<const std::string> known) {
  const bool is_pushed_item = std::ranges::contains(known, "traceId");
  if (is_pushed_item && name.starts_with("delay"))
    return "to deliver a message later, schedule a timer";
  if (target.doc.id == "commitSteps" && name == "explain")
    return "for a dry run, send the step to /api/v1/transaction?explain=true";
  if (const auto similar = similar_names(name, known); !similar.empty())
    return fmt::format("did you mean {}?", fmt::join(similar, " or "));
  if (known.empty())
    return "remove it";
  return fmt::format("remove it, or use one of {}", fmt::join(known, ", "));
}

/// `path` is a parameter's name, or a member's path such as `items[0].delay`.
[[gnu::cold]] error unused_name(const route& target, std::string_view kind,
                                std::string_view path, std::string_view name,
                                std::string_view location) {
  const auto known = openapi::known_names(target.doc.id, location);
  if (std::ranges::contains(known, name))
    return {errc::bad_request,
            fmt::format("{} {} has no effect in this request, or appears "
                        "twice; remove it",
                        kind, shown_name(path))};
  return {errc::bad_request,
          fmt::format("unknown {} {}; {}", kind, shown_name(path),
                      advice_for(target, name, known))};
}

[[gnu::cold]] error unused_member(const route& target, std::string_view path) {
  const auto dot = path.rfind('.');
  if (dot == std::string_view::npos)
    return unused_name(target, "field", path, path, {});
  std::string location{path.substr(0, dot)};
  std::erase_if(location, [](char c) { return c >= '0' && c <= '9'; });
  return unused_name(target, "field", path, path.substr(dot + 1), location);
}

error unused_header(std::string_view name,
                    std::string_view advice = "remove it") {
  return {
    errc::bad_request,
    fmt::format("the header {} has no effect on this route; {}", name, advice)};
}

// -- checks -------------------------------------------------------------------

result<void> check_queen_header(const route& target, std::string_view name,
                                const parsed_request& parsed) {
  // These describe the client and its attempt, whatever it requests.
  if (name == "queen-level" || name == "queen-attempt" ||
      name == "queen-worker")
    return {};
  const auto& doc = target.doc;
  if (name == "queen-pop-id") {
    if (!doc.worker_header)
      return unused_header("Queen-Pop-Id");
  } else if (name == "queen-require-queues") {
    if (!doc.idempotency_key && !doc.worker_header)
      return unused_header("Queen-Require-Queues");
  } else if (name == "queen-require-current") {
    if (!doc.current_header && !std::holds_alternative<local_query>(parsed))
      return unused_header("Queen-Require-Current");
  } else {
    return error{errc::bad_request,
                 fmt::format("unknown header {}; remove it, or use one of "
                             "Queen-Attempt, Queen-Level, Queen-Pop-Id, "
                             "Queen-Require-Current, Queen-Require-Queues, "
                             "Queen-Worker",
                             shown_name(name))};
  }
  return {};
}

result<void> check_idempotency_header(const route& target,
                                      std::string_view key) {
  if (target.doc.id == "commitSteps")
    return unused_header("Idempotency-Key", "set idempotencyKey in each step");
  // A dead letter is replayed at most once, with or without a key.
  if (!target.doc.idempotency_key && target.doc.id != "replayDeadLetter")
    return unused_header("Idempotency-Key");
  if (key.empty())
    return error{errc::bad_request,
                 "Idempotency-Key must have 1 to 255 printable characters"};
  return {};
}

result<void> check_used_headers(const route& target,
                                const request_context& request,
                                const parsed_request& parsed) {
  for (const auto& [name, value] : request.headers) {
    if (name.starts_with("queen-"))
      TRY(check_queen_header(target, name, parsed));
    else if (name == "idempotency-key")
      TRY(check_idempotency_header(target, value));
  }
  return {};
}

result<void> check_used_query(const route& target,
                              const query_parameters& query) {
  // An empty cursor is the start of a list, and an empty search or prefix
  // matches everything by its definition.
  constexpr std::string_view may_be_empty[] = {"after", "scanFrom", "q",
                                               "prefix"};
  if (const auto names = query.unread(1); !names.empty())
    return unused_name(target, "parameter", names[0], names[0],
                       openapi::in_query);
  for (const auto& name : query.without_value())
    if (!std::ranges::contains(may_be_empty, name))
      return error{errc::bad_request,
                   name + " must not be empty; send a value or omit it"};
  return {};
}

result<void> check_used_body(const route& target,
                             const request_context& request) {
  const bool has_body = request.body && !request.body->empty();
  if (has_body && target.doc.body.empty() && !read_body(request))
    return error{errc::bad_request, "this route takes no body; remove it"};
  if (request.document)
    if (const auto paths = request.document->unread(1); !paths.empty())
      return unused_member(target, paths[0]);
  return {};
}

} // namespace

result<void> check_all_used(const route& target, const request_context& request,
                            const parsed_request& parsed) {
  // Browsers, probes and scrapers add parameters of their own to other paths.
  if (!refuses_unused(request) || !target.pattern.starts_with("/api/"))
    return {};
  // A parser that fails stops reading.
  if (const auto* response = std::get_if<http_response>(&parsed);
      response && response->status >= 400)
    return {};
  TRY(check_used_headers(target, request, parsed));
  TRY(check_used_query(target, request.query));
  return check_used_body(target, request);
}

} // namespace queen::net
