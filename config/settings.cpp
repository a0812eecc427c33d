#include "config/settings.hpp"
#include "config/loopback.hpp"
#include "config/secrets.hpp"
#include "config/version.hpp"

#include <algorithm>
#include <charconv>
#include <optional>
#include <sstream>
#include <variant>

#include <arpa/inet.h>
#include <fmt/format.h>

namespace queen::config {

namespace {

struct number {
  uint64_t settings::*at;
  uint64_t least, most;
};
struct text {
  std::string settings::*at;
};
struct form {
  std::string settings::*at;
  const char* accepted;
};
struct secret {
  std::string settings::*at;
};
struct flag {
  bool settings::*at;
};
struct choice {
  std::string settings::*at;
  const char* choices; // separated by spaces
};

struct setting {
  const char* name;
  std::variant<number, text, form, secret, flag, choice> kind;
  const char* meaning;
};

const std::vector<setting>& table() {
  static const std::vector<setting> all{
#define NUMBER(member, name, usual, least, most, meaning)                      \
  {name, number{&settings::member, least, most}, meaning},
#define TEXT(member, name, usual, meaning)                                     \
  {name, text{&settings::member}, meaning},
#define FORM(member, name, usual, form_of_it, meaning)                         \
  {name, form{&settings::member, form_of_it}, meaning},
#define SECRET(member, name, meaning)                                          \
  {name, secret{&settings::member}, meaning},
#define FLAG(member, name, usual, meaning)                                     \
  {name, flag{&settings::member}, meaning},
#define CHOICE(member, name, usual, choices, meaning)                          \
  {name, choice{&settings::member, choices}, meaning},
#include "config/settings.def"
#undef NUMBER
#undef TEXT
#undef FORM
#undef SECRET
#undef FLAG
#undef CHOICE
  };
  return all;
}

std::vector<std::string> words(const char* spaced) {
  std::istringstream in{spaced};
  return {std::istream_iterator<std::string>{in}, {}};
}

// -- what a value may be, and whether it is -----------------------------------

struct accepted {
  std::string operator()(const number& n) const {
    return fmt::format("an integer from {} to {}", n.least, n.most);
  }
  std::string operator()(const text&) const { return "a path"; }
  std::string operator()(const form& f) const { return f.accepted; }
  std::string operator()(const secret&) const {
    return "any string; or set NAME_FILE to a file that holds it";
  }
  std::string operator()(const flag&) const { return "true or false"; }
  std::string operator()(const choice& c) const {
    return fmt::format("one of {}", fmt::join(words(c.choices), ", "));
  }
};

// -- values as tools and editors leave them -----------------------------------

// What came, so that a person sees every byte of it.
std::string shown(const std::string& value) {
  std::string out;
  for (unsigned char c : value)
    if (c == '\r')
      out += "\\r";
    else if (c == '\n')
      out += "\\n";
    else if (c < ' ' || c == 0x7f)
      out += fmt::format("\\x{:02x}", c);
    else
      out += static_cast<char>(c);
  return out;
}

bool quoted(const std::string& value) {
  return value.size() > 1 && (value.front() == '"' || value.front() == '\'') &&
         value.back() == value.front();
}

// What no value is meant to have; empty: nothing of that.
std::string oddity(const std::string& value) {
  if (quoted(value))
    return " (remove the quotes: --env-file keeps them)";
  if (value.ends_with('\r'))
    return " (the value ends with a carriage return: the file has Windows line "
           "endings)";
  if (value != shown(value))
    return " (the value contains control characters)";
  if (value.starts_with(' ') || value.ends_with(' '))
    return " (remove the surrounding spaces)";
  return {};
}

// What went wrong with a value that is refused, where that is known.
std::string hint(const std::string& value) {
  auto odd = oddity(value);
  bool unit = odd.empty() && !value.empty() && value[0] >= '0' &&
              value[0] <= '9' &&
              std::isalpha(static_cast<unsigned char>(value.back())) != 0;
  return unit ? " (without a unit)" : odd;
}

bool same_letters(std::string_view left, std::string_view right) {
  return std::equal(left.begin(), left.end(), right.begin(), right.end(),
                    [](unsigned char a, unsigned char b) {
                      return std::tolower(a) == std::tolower(b);
                    });
}

std::optional<bool> parse_flag(std::string_view value) {
  if (same_letters(value, "true") || value == "1")
    return true;
  if (same_letters(value, "false") || value == "0")
    return false;
  return std::nullopt;
}

struct reading {
  const std::string& value;
  settings& into;

  bool operator()(const number& n) const {
    uint64_t got = 0;
    auto end = value.data() + value.size();
    auto read = std::from_chars(value.data(), end, got);
    if (read.ec != std::errc{} || read.ptr != end || got < n.least ||
        got > n.most)
      return false;
    into.*n.at = got;
    return true;
  }
  bool operator()(const text& t) const {
    into.*t.at = value;
    return true;
  }
  // Each of these is made of letters, digits and signs, whatever its form.
  bool operator()(const form& f) const {
    into.*f.at = value;
    const bool pem =
      f.at == &settings::jwt_public_key && value.starts_with("-----BEGIN");
    return pem || oddity(value).empty();
  }
  bool operator()(const secret& t) const {
    into.*t.at = value;
    return true;
  }
  bool operator()(const flag& f) const {
    if (value.empty())
      return true; // as if it were not set
    const auto parsed = parse_flag(value);
    into.*f.at = parsed.value_or(false);
    return parsed.has_value();
  }
  bool operator()(const choice& c) const {
    for (auto& allowed : words(c.choices))
      if (same_letters(value, allowed)) {
        into.*c.at = allowed;
        return true;
      }
    return false;
  }
};

struct printing {
  const settings& from;

  std::string operator()(const number& n) const {
    return std::to_string(from.*n.at);
  }
  std::string operator()(const text& t) const { return from.*t.at; }
  std::string operator()(const form& f) const { return from.*f.at; }
  std::string operator()(const secret& t) const {
    return (from.*t.at).empty() ? "" : "***";
  }
  std::string operator()(const flag& f) const {
    return from.*f.at ? "true" : "false";
  }
  std::string operator()(const choice& c) const { return from.*c.at; }
};

// -- names that nothing knows -------------------------------------------------

// How many letters must change to make one of the other (Levenshtein).
size_t distance(const std::string& a, const std::string& b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j)
    row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    auto diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      auto replaced = diagonal + (a[i - 1] != b[j - 1]);
      diagonal = row[j];
      row[j] = std::min({replaced, row[j] + 1, row[j - 1] + 1});
    }
  }
  return row.back();
}

std::string nearest(const std::string& name) {
  auto& all = table();
  return std::min_element(all.begin(), all.end(),
                          [&](auto& a, auto& b) {
                            return distance(name, a.name) <
                                   distance(name, b.name);
                          })
    ->name;
}

bool may_be_in_file(const setting& s) {
  return std::holds_alternative<secret>(s.kind) ||
         s.name == std::string_view{"JWT_PUBLIC_KEY"};
}

bool known(const std::string& name) {
  return std::any_of(table().begin(), table().end(), [&](auto& s) {
    return name == s.name ||
           (may_be_in_file(s) && name == std::string{s.name} + "_FILE");
  });
}

// Read by queenctl and by the manual's programs, which often share a shell or
// an environment file with a node.
bool is_client_variable(std::string_view name) {
  constexpr std::string_view names[] = {"QUEEN_URL", "QUEEN_SERVER",
                                        "QUEEN_TOKEN", "QUEEN_TOKEN_FILE",
                                        "QUEEN_CONFIG"};
  return std::ranges::contains(names, name);
}

// -- rules between settings ---------------------------------------------------

std::string accepted_by(std::string_view name) {
  auto it = std::find_if(table().begin(), table().end(),
                         [&](auto& s) { return name == s.name; });
  return std::visit(accepted{}, it->kind);
}

bool is_ip_address(const std::string& text) {
  in6_addr out{};
  auto without_zone = text.substr(0, text.find('%'));
  return ::inet_pton(AF_INET, text.c_str(), &out) == 1 ||
         ::inet_pton(AF_INET6, without_zone.c_str(), &out) == 1;
}

std::string conflict(const settings& s) {
  if (s.directory.empty())
    return "QUEEN_RAFT_DIR=: must be a path";
  // Names of machines are for others, who look for this one.
  if (!is_ip_address(s.bind_address))
    return fmt::format("QUEEN_BIND_ADDR={}: must be {}", s.bind_address,
                       accepted_by("QUEEN_BIND_ADDR"));
  bool alone = s.raft_peers.empty() && !s.raft_join;
  if (s.clock == "manual" && (!alone || !is_loopback_host(s.bind_address)))
    return "QUEEN_CLOCK=manual is for tests: it requires a single node and a "
           "loopback address in QUEEN_BIND_ADDR, such as 127.0.0.1";
  bool by_token = s.requires_tokens() && !s.jwt_tenant_claim.empty();
  if (s.tenancy_header && !s.trusted_proxy && !by_token)
    return "QUEEN_TENANCY_HEADER=true would let any client choose any tenant; "
           "set QUEEN_KV_TRUSTED_PROXY=true if a proxy sets x-queen-tenant, or "
           "JWT_TENANT_CLAIM if tokens carry the tenant";
  if (s.encryption_key.empty() && !s.encryption_key_accepted.empty())
    return "QUEEN_ENCRYPTION_KEY_ACCEPTED needs QUEEN_ENCRYPTION_KEY";
  if (s.raft_token.empty() && !s.raft_token_accepted.empty())
    return "QUEEN_RAFT_TOKEN_ACCEPTED needs QUEEN_RAFT_TOKEN";
  if (s.tls_cert.empty() != s.tls_key.empty())
    return "QUEEN_TLS_CERT and QUEEN_TLS_KEY must be set together";
  return {};
}

constexpr std::string_view key_settings =
  "JWT_SECRET, JWT_PUBLIC_KEY, JWT_JWKS_URL or JWT_JWKS_FILE";

/// Why these settings would let in more clients than their author intended.
std::string access_conflict(const settings& s) {
  if (s.requires_tokens() && s.allow_anonymous)
    return fmt::format("QUEEN_ALLOW_ANONYMOUS=true contradicts the key in {}, "
                       "which turns tokens on: remove one of them",
                       key_settings);
  if (!s.requires_tokens() && !s.allow_anonymous &&
      !is_loopback_host(s.bind_address))
    return fmt::format(
      "QUEEN_BIND_ADDR={} would give everyone who reaches this port full "
      "access: turn tokens on with {}, or set QUEEN_ALLOW_ANONYMOUS=true",
      s.bind_address, key_settings);
  if (s.has_key_set() && s.jwt_public_key.empty() && s.jwt_audience.empty())
    return "a key set needs JWT_AUDIENCE, because a provider signs the tokens "
           "of other applications with the same keys: set it to the `aud` "
           "claim of Queen's tokens, or to `any` if they have none";
  return {};
}

/// A former flag, whose value now follows from other settings.
struct implied_flag {
  const char* name;
  bool value;
  std::string if_true, if_false; // what to do about the other value
};

/// A setting of an earlier release is accepted only if it says what is true.
std::string retired_conflict(const environment& variables, const settings& s) {
  if (!s.retry_delay_ms.empty() && s.retry_delay_ms != "1000")
    return fmt::format(
      "DEFAULT_RETRY_DELAY_MS={} is no longer possible: remove it, or set it "
      "to 1000. From format level 11, a new queue waits 1 s after a failure, "
      "doubling to 5 minutes; the queue option retryDelay changes that",
      shown(s.retry_delay_ms));
  if (!s.subscription_mode.empty() && s.subscription_mode != "all")
    return fmt::format(
      "DEFAULT_SUBSCRIPTION_MODE={} is no longer possible: remove it. From "
      "format level 11, a new consumer group starts at the oldest message, "
      "unless its pop has subscriptionMode=new",
      shown(s.subscription_mode));
  if (variables.contains("JWT_SKIP_PATHS"))
    return "JWT_SKIP_PATHS no longer exists: remove it. Only /health, /livez "
           "and the console's page need no token, so give the scraper of "
           "/metrics a read-only token";
  const implied_flag flags[] = {
    {"JWT_ENABLED", s.requires_tokens(),
     fmt::format("needs a key: {}", key_settings),
     fmt::format("contradicts the key in {}, which turns tokens on: remove "
                 "one of them",
                 key_settings)},
    {"JWT_REQUIRE_SCOPE", !s.jwt_scope_claim.empty(),
     "no longer has an effect: replace it with JWT_SCOPE_CLAIM=queen",
     "contradicts JWT_SCOPE_CLAIM, whose claim every token must have: remove "
     "one of them"}};
  for (const auto& implied : flags) {
    const auto given = variables.find(implied.name);
    if (given == variables.end() || given->second.empty())
      continue;
    const auto value = parse_flag(given->second);
    if (value != implied.value)
      return fmt::format("{}={}{}", implied.name, shown(given->second),
                         !value
                           ? ": must be true or false" + hint(given->second)
                         : *value ? " " + implied.if_true
                                  : " " + implied.if_false);
  }
  return {};
}

// Any text may be meant, so whoever starts the node is told what is odd.
std::string doubt(const setting& s, const std::string& value) {
  if (is_secret_list(s.name) && value.contains('\n')) {
    for (const auto& entry : secret_list(value))
      if (auto warning = doubt(s, entry); !warning.empty())
        return warning;
    return {};
  }
  auto what = std::get_if<text>(&s.kind);
  auto odd = what || std::holds_alternative<secret>(s.kind) ? oddity(value)
                                                            : std::string{};
  if (what && value.starts_with('~'))
    odd = " (~ is not expanded; use the full path)";
  return odd.empty() ? odd
                     : fmt::format("{}={}: suspicious value{}", s.name,
                                   what ? shown(value) : "***", odd);
}

/// `variables` with the content of each NAME_FILE as NAME.
result<environment> with_secrets(environment variables) {
  for (const auto& s : table())
    if (may_be_in_file(s)) {
      auto value = TRY(read_secret(variables, s.name));
      if (value)
        variables[s.name] = std::move(*value);
    }
  return variables;
}

} // namespace

result<settings> read_settings(const environment& variables) {
  const auto from = TRY(with_secrets(variables));
  if (from.contains("QUEEN_FORMAT_HOLD"))
    return error{errc::bad_setting,
                 "QUEEN_FORMAT_HOLD no longer exists: remove it. An upgraded "
                 "cluster stays at format level 10 until you run `queenctl "
                 "cluster format 11`, and cannot be held below 10"};
  settings out;
  for (auto& s : table()) {
    auto given = from.find(s.name);
    if (given == from.end())
      continue;
    if (std::visit(reading{given->second, out}, s.kind)) {
      auto odd = doubt(s, given->second);
      if (!odd.empty() && s.name == std::string_view{"QUEEN_RAFT_DIR"})
        out.odd_directory = odd;
      else if (!odd.empty())
        out.warnings.push_back(odd);
      continue;
    }
    return error{errc::bad_setting, fmt::format("{}={}: must be {}{}", s.name,
                                                shown(given->second),
                                                std::visit(accepted{}, s.kind),
                                                hint(given->second))};
  }
  for (const auto& why :
       {retired_conflict(from, out), conflict(out), access_conflict(out)})
    if (!why.empty())
      return error{errc::bad_setting, why};
  for (auto& [name, value] : from)
    if (name.rfind("QUEEN_", 0) == 0 && !known(name) &&
        !is_client_variable(name))
      out.warnings.push_back(
        fmt::format("unknown setting {} is ignored; did you mean {}?", name,
                    nearest(name)));
  constexpr size_t secret_bytes_min = 32; // RFC 7518, section 3.2
  if (!out.jwt_secret.empty() && out.jwt_secret.size() < secret_bytes_min)
    out.warnings.push_back(
      fmt::format("JWT_SECRET is shorter than {} bytes and may be guessed",
                  secret_bytes_min));
  return out;
}

std::vector<std::string> effective(const settings& what) {
  std::vector<std::string> out;
  for (auto& s : table())
    out.push_back(
      fmt::format("{}={}", s.name, std::visit(printing{what}, s.kind)));
  return out;
}

static const std::string archive_usage =
  "queend --restore <archive> [--until <time> | --before-entry "
  "[<group>:]<index>] [--cluster <id>[/<timeline>]]: creates a data directory "
  "from an "
  "archive.\n"
  "queend --fork <archive> [the same options]: serves a local copy with a "
  "manual clock.\n"
  "queend --restore ... --versions-above <token>: continues key versions and "
  "lock tokens above this one.\n"
  "queend --history <archive> [--from <time> | --after-entry "
  "[<group>:]<index>] [--until <time>] [--entity <name>] [--tenant <id>] "
  "[--cluster <id>] [--no-values]: prints what each entry changed.\n";

command_line_response
respond_to_arguments(const std::vector<std::string>& arguments) {
  auto& first = arguments.at(0);
  if (first == "--help" || first == "-h")
    return {settings_help(), 0};
  if (first == "--version" || first == "-V")
    return {std::string{"queend "} + version + "\n", 0};
  if (first.starts_with("--restore"))
    return {"queend --restore <directory> creates a data directory at "
            "QUEEN_RAFT_DIR from a backup\n",
            2};
  if (first.starts_with("--fork") || first.starts_with("--history"))
    return {archive_usage, 2};
  // `--raft-dir=/x` and `--port 7000` mean settings.
  auto equals = first.find('=');
  auto name = first.substr(0, equals);
  name.erase(0, name.find_first_not_of('-'));
  for (auto& c : name)
    c = c == '-'
          ? '_'
          : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  auto value = equals != std::string::npos ? first.substr(equals + 1)
               : arguments.size() > 1      ? arguments[1]
                                           : "...";
  for (auto& s : table())
    if (!name.empty() && (name == s.name || "QUEEN_" + name == s.name ||
                          "QUEEN_RAFT_" + name == s.name))
      return {fmt::format(
                "unknown argument {}: queend is configured with environment "
                "variables. Start it like this:\n\n  {}={} queend\n",
                first.substr(0, equals), s.name, value),
              2};
  return {fmt::format("unknown argument {}: queend is configured with "
                      "environment variables; --help lists them.\n",
                      first),
          2};
}

std::string settings_help() {
  settings usual;
  std::string out = "queend: a node of the Queen message broker.\nqueend "
                    "--restore <directory>: creates a data directory from a "
                    "backup.\n" +
                    archive_usage +
                    "queend --rebuild: replaces the corrupt log or "
                    "FORMAT file of a single node."
                    "\nqueend --check: validates the settings.\nqueend "
                    "--health: exits with 0 if the running node is healthy."
                    "\n\nSettings are environment variables:\n\n";
  for (auto& s : table())
    out += fmt::format("  {}={}\n      {}\n      {}\n", s.name,
                       std::visit(printing{usual}, s.kind), s.meaning,
                       std::visit(accepted{}, s.kind));
  return out;
}

std::string settings_page() {
  settings usual;
  std::string out =
    "# Configuration\n\nGenerated by `queen_docs` from `config/settings.def`; "
    "edit that file.\n\nSettings are environment variables, read once when the "
    "node starts. An invalid value\nstops the boot with an error that names "
    "the variable and the values it accepts. An\nunknown `QUEEN_*` variable is "
    "logged as a warning, with the closest known name.\n\n| variable | default "
    "| accepts | meaning |\n| --- | --- | --- | --- |\n";
  for (auto& s : table())
    out += fmt::format("| `{}` | `{}` | {} | {} |\n", s.name,
                       std::visit(printing{usual}, s.kind),
                       std::visit(accepted{}, s.kind), s.meaning);
  return out;
}

} // namespace queen::config
