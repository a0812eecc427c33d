#include "net/ctl/work/webhook.hpp"

#include "net/ctl/arguments.hpp"
#include "net/sdk/cpp/base64.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <sstream>

namespace queen::ctl {

namespace {

std::string trim_whitespace(const std::string& text) {
  auto first = text.find_first_not_of(" \t\r");
  return first == text.npos
           ? ""
           : text.substr(first, text.find_last_not_of(" \t\r") - first + 1);
}

std::string webhook_signature(const std::string& key, const std::string& text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned length = 0;
  if (!HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
            reinterpret_cast<const unsigned char*>(text.data()), text.size(),
            digest.data(), &length))
    throw std::runtime_error("cannot compute an HMAC");
  return "v1," + client::encode_base64(
                   {reinterpret_cast<const char*>(digest.data()), length});
}

bool is_printable_ascii(unsigned char byte) {
  return byte >= ' ' && byte <= '~';
}

/// Percent-encodes the bytes of a group's name that a header cannot carry.
std::string header_safe(std::string_view text) {
  std::string safe;
  for (const char& byte : text)
    safe += is_printable_ascii(static_cast<unsigned char>(byte)) &&
                (byte != ' ' || !safe.empty())
              ? std::string(1, byte)
              : client::percent_encode({&byte, 1});
  return safe;
}

/// HTTP instrumentation reads W3C trace context from the request's headers. A
/// value that a server could refuse travels only in the body.
void add_trace_context(const sdk::message& input, sdk::header_map& headers) {
  constexpr size_t value_bytes_max = 2048;
  for (auto name : {"traceparent", "tracestate", "baggage"})
    if (auto header = input.headers.find(name);
        header != input.headers.end() &&
        header->second.size() <= value_bytes_max &&
        std::ranges::all_of(header->second, is_printable_ascii))
      headers.insert(*header);
}

} // namespace

endpoint parse_endpoint_url(const std::string& url) {
  auto malformed = [] {
    return command_error{
      exit_code::usage_error,
      "--url must be an http:// or https:// URL without spaces or credentials; "
      "pass credentials with --header"};
  };
  auto address = url.substr(0, url.find('#'));
  if ((!address.starts_with("http://") && !address.starts_with("https://")) ||
      std::any_of(address.begin(), address.end(),
                  [](unsigned char c) { return c <= ' ' || c > '~'; }))
    throw malformed();
  auto host_start = address.find("//") + 2;
  auto origin = address.substr(0, address.find_first_of("/?", host_start));
  auto servers = client::read_servers(origin);
  if (!servers || servers->size() != 1)
    throw malformed();
  endpoint result{servers->front(), address.substr(origin.size())};
  bool has_port = origin.ends_with(":" + result.server.port);
  if (!has_port && !result.server.tls)
    result.server.port = "80"; // not the broker's default
  if (!result.target.starts_with('/'))
    result.target.insert(0, "/");
  return result;
}

std::pair<std::string, std::string>
parse_endpoint_header(const std::string& text) {
  auto colon = text.find(':');
  auto name = text.substr(0, colon);
  for (auto& character : name)
    character =
      static_cast<char>(std::tolower(static_cast<unsigned char>(character)));
  if (colon == text.npos || name.empty() ||
      name.find_first_not_of(
        "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~") != name.npos ||
      std::any_of(text.begin(), text.end(),
                  [](unsigned char c) { return c < ' ' && c != '\t'; }))
    throw command_error{exit_code::usage_error,
                        "--header must be name:value, on one line"};
  if (contains_word(name, "webhook-id webhook-timestamp webhook-signature "
                          "content-length transfer-encoding"))
    throw command_error{
      exit_code::usage_error,
      fmt::format("--header cannot set {}; queenctl sets it", name)};
  return {name, trim_whitespace(text.substr(colon + 1))};
}

std::vector<std::string> parse_signing_keys(const std::string& text) {
  constexpr std::string_view prefix = "whsec_";
  std::vector<std::string> keys;
  std::istringstream lines{text};
  size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    line = trim_whitespace(line);
    if (line.empty())
      continue;
    auto key = line.starts_with(prefix)
                 ? client::decode_base64(line.substr(prefix.size()))
                 : std::nullopt;
    if (!key || key->empty())
      throw command_error{
        exit_code::usage_error,
        fmt::format(
          "line {} of --secret-file must be whsec_ followed by a base64 key",
          number)};
    keys.push_back(std::move(*key));
  }
  if (keys.empty() || keys.size() > 2)
    throw command_error{
      exit_code::usage_error,
      fmt::format("--secret-file must contain one or two secrets; got {}",
                  keys.size())};
  return keys;
}

client::request webhook_request(const endpoint& destination,
                                const sdk::message& input,
                                const std::string& step_key,
                                const std::string& state, int64_t now_s) {
  sdk::object_builder body;
  body.text("id", input.id)
    .text("transactionId", input.transaction_id)
    .text("queue", input.queue)
    .text("partition", input.partition)
    .number("offset", input.offset)
    .text("consumerGroup", input.group)
    .number("deliveryAttempt", input.delivery_attempt)
    .text("createdAt", input.created_at)
    .json("traceId",
          input.trace_id.empty() ? "null" : sdk::json_string(input.trace_id));
  if (input.headers.empty())
    body.json("headers", "null");
  body.headers(input.headers).json("data", input.data);
  if (!state.empty())
    body.json("state", state);
  client::request request{"POST", destination.target, body.finish(),
                          destination.headers};
  add_trace_context(input, request.headers);
  auto webhook_id = header_safe(step_key);
  request.headers["webhook-id"] = webhook_id;
  request.headers["webhook-timestamp"] = std::to_string(now_s);
  for (auto& key : destination.signing_keys) {
    auto& signatures = request.headers["webhook-signature"];
    signatures += signatures.empty() ? "" : " ";
    signatures += webhook_signature(
      key, fmt::format("{}.{}.{}", webhook_id, now_s, request.body));
  }
  return request;
}

} // namespace queen::ctl
