#include "tests/support/script.hpp"

#include "tests/support/eventually.hpp"
#include "tests/support/json.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <fstream>

namespace queen::test {

namespace {

using rapidjson::Value;

bool has_prefix(const std::string& text, const char* prefix) {
  return text.rfind(prefix, 0) == 0;
}

// Expands `\xNN` and `repeat(N,text)`.
std::string expanded(const std::string& text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text.compare(i, 2, "\\x") == 0 && i + 4 <= text.size()) {
      out.push_back(
        static_cast<char>(std::stoi(text.substr(i + 2, 2), nullptr, 16)));
      i += 3;
    } else if (text.compare(i, 7, "repeat(") == 0) {
      auto comma = text.find(',', i);
      auto end = text.find(')', comma);
      auto count = std::stoul(text.substr(i + 7, comma - i - 7));
      for (size_t n = 0; n < count; ++n)
        out += text.substr(comma + 1, end - comma - 1);
      i = end;
    } else {
      out.push_back(text[i]);
    }
  }
  return out;
}

bool is_of_kind(const std::string& kind, const Value& value) {
  auto has_shape = [&](const char* shape) { // 0 a digit, x a hex digit
    if (!value.IsString() ||
        value.GetStringLength() != std::string{shape}.size())
      return false;
    for (size_t i = 0; shape[i]; ++i) {
      char c = value.GetString()[i];
      bool matches = shape[i] == '0'   ? c >= '0' && c <= '9'
                     : shape[i] == 'x' ? std::isxdigit(c) && !std::isupper(c)
                                       : c == shape[i];
      if (!matches)
        return false;
    }
    return true;
  };
  if (kind == "any")
    return true;
  if (kind == "int")
    return value.IsInt64() || value.IsUint64();
  if (kind == "text")
    return value.IsString() && value.GetStringLength() > 0;
  if (kind == "digits")
    return value.IsString() && value.GetStringLength() > 0 &&
           std::string{value.GetString()}.find_first_not_of("0123456789") ==
             std::string::npos;
  if (kind == "uuid")
    return has_shape(
      "xxxxxxxx-xxxx-7xxx-xxxx-xxxxxxxxxxxx"); // always version 7
  if (kind == "time")
    return has_shape("0000-00-00T00:00:00.000000Z");
  FAIL("unknown placeholder <" << kind << ">");
  return false;
}

class comparison {
public:
  explicit comparison(captured_values& captured) : captured_(captured) {}

  std::vector<mismatch> of_bodies(const std::string& expected,
                                  const std::string& actual) && {
    rapidjson::Document expected_json, actual_json;
    if (expected_json.Parse(expected).HasParseError())
      report("body", "the expectation is not valid JSON: " + expected);
    else if (actual_json.Parse(actual).HasParseError())
      report("body", "the response is not valid JSON: " + actual);
    else
      compare(expected_json, actual_json, "body");
    return std::move(found_);
  }

private:
  void report(const std::string& path, const std::string& description) {
    found_.push_back({path, description});
  }

  void compare(const Value& expected, const Value& actual,
               const std::string& path) {
    if (expected.IsString()) {
      auto text = substitute({expected.GetString(), expected.GetStringLength()},
                             captured_);
      if (!matches_text(text, actual))
        report(path, "expected \"" + text + "\", got " + json_text_of(actual));
    } else if (expected.IsObject() && actual.IsObject()) {
      compare_objects(expected, actual, path);
    } else if (expected.IsArray() && actual.IsArray() &&
               expected.Size() == actual.Size()) {
      for (rapidjson::SizeType i = 0; i < actual.Size(); ++i)
        compare(expected[i], actual[i], path + "[" + std::to_string(i) + "]");
    } else if (json_text_of(expected) != json_text_of(actual)) {
      report(path, "expected " + json_text_of(expected) + ", got " +
                     json_text_of(actual));
    }
  }

  bool matches_text(const std::string& expected, const Value& actual) {
    if (expected.size() > 2 && expected.front() == '<' &&
        expected.back() == '>') {
      auto kind = expected.substr(1, expected.size() - 2);
      if (auto colon = kind.find(':'); colon != std::string::npos) {
        captured_[kind.substr(colon + 1)] =
          actual.IsString() ? actual.GetString() : json_text_of(actual);
        kind.resize(colon);
      }
      return is_of_kind(kind, actual);
    }
    if (!actual.IsString())
      return false;
    const std::string text{actual.GetString(), actual.GetStringLength()};
    return expected.starts_with('~') ? text.starts_with(expected.substr(1))
                                     : text == expected;
  }

  void compare_objects(const Value& expected, const Value& actual,
                       const std::string& path) {
    for (auto& [name, value] : expected.GetObject()) {
      const auto member_path = path + "." + name.GetString();
      if (actual.HasMember(name))
        compare(value, actual[name], member_path);
      else if (std::string_view{name.GetString()} != "...")
        report(member_path, "is missing in " + json_text_of(actual));
    }
    if (expected.HasMember("..."))
      return;
    for (auto& member : actual.GetObject())
      if (!expected.HasMember(member.name))
        report(path + "." + member.name.GetString(),
               "is unexpected in " + json_text_of(actual));
  }

  captured_values& captured_;
  std::vector<mismatch> found_;
};

std::vector<mismatch> compare_response(const exchange& step,
                                       const api_response& response,
                                       captured_values& captured) {
  std::vector<mismatch> found;
  auto compare = [&](const std::string& location, const std::string& expected,
                     const std::string& actual) {
    if (expected != actual)
      found.push_back(
        {location, "expected \"" + expected + "\", got \"" + actual + "\""});
  };
  compare("status", std::to_string(step.status),
          std::to_string(response.status));
  if (!found.empty())
    return found;
  if (step.expected.empty())
    compare("body", "", response.body);
  else
    found = comparison{captured}.of_bodies(substitute(step.expected, captured),
                                           response.body);
  for (auto& [name, value] : step.expected_headers)
    compare(name, value,
            response.headers.contains(name) ? response.headers.at(name) : "");
  return found;
}

std::string first_mismatch(const std::vector<mismatch>& found) {
  return found.empty() ? "" : found[0].location + ": " + found[0].description;
}

// A node also writes entries of its own, so it can be between committing and
// applying one at any moment.
bool reports_lag(const api_response& response) {
  rapidjson::Document body;
  if (body.Parse(response.body).HasParseError() || !body.IsObject() ||
      !body.HasMember("raft") || !body["raft"].IsObject())
    return false;
  const Value& raft = body["raft"];
  auto is_nonzero = [&](const char* name) {
    return raft.HasMember(name) && json_text_of(raft[name]) != "0";
  };
  return is_nonzero("lag") || is_nonzero("lagMs");
}

} // namespace

std::string json_text_of(const Value& value) {
  rapidjson::StringBuffer out;
  rapidjson::Writer<rapidjson::StringBuffer> writer{out};
  value.Accept(writer);
  return out.GetString();
}

wire_script read_script(const std::string& path) {
  std::ifstream in{path};
  INFO(path);
  REQUIRE(in.good());
  wire_script out;
  exchange* current = nullptr;
  bool in_response = false;
  std::string line;
  for (size_t number = 1; std::getline(in, line); ++number) {
    if (line.empty() || has_prefix(line, "#"))
      continue;
    if (has_prefix(line, "env ")) {
      auto equals = line.find('=');
      out.environment[line.substr(4, equals - 4)] = line.substr(equals + 1);
    } else if (has_prefix(line, "== ")) {
      out.cases.push_back({line.substr(3), {}});
      current = nullptr;
    } else if (has_prefix(line, "> ")) {
      REQUIRE(!out.cases.empty());
      auto rest = expanded(line.substr(2));
      if (current && !in_response) {
        current->headers += rest + "\r\n";
        continue;
      }
      current = &out.cases.back().exchanges.emplace_back();
      in_response = false;
      current->line = number;
      auto space = rest.find(' ');
      current->method = rest.substr(0, space);
      current->path = rest.substr(space + 1);
    } else if (has_prefix(line, "< ")) {
      REQUIRE(current);
      if (!in_response) {
        current->status = std::stoi(line.substr(2));
        in_response = true;
        continue;
      }
      auto colon = line.find(':');
      auto name = line.substr(2, colon - 2);
      std::transform(name.begin(), name.end(), name.begin(), ::tolower);
      current->expected_headers[name] = line.substr(colon + 2);
    } else if (in_response) {
      current->expected += line + "\n";
    } else {
      INFO("line " << number << ": " << line);
      REQUIRE(current);
      current->body += expanded(line);
    }
  }
  return out;
}

std::string substitute(const std::string& text,
                       const captured_values& captured) {
  std::string out;
  for (size_t i = 0; i < text.size();) {
    if (text[i] == '$') {
      size_t end = i + 1;
      while (end < text.size() && std::isalnum(text[end]))
        ++end;
      auto known = captured.find(text.substr(i + 1, end - i - 1));
      if (known != captured.end()) {
        out += known->second;
        i = end;
        continue;
      }
    }
    out.push_back(text[i++]);
  }
  return out;
}

std::string difference(const std::string& expected, const std::string& actual,
                       captured_values& captured) {
  return first_mismatch(comparison{captured}.of_bodies(expected, actual));
}

api_response send_request(client& api, const exchange& step,
                          const captured_values& captured) {
  const bool reads_lag =
    step.method == "GET" && (step.path == "/health" || step.path == "/metrics");
  api_response response;
  eventually([&] {
    response = api.call(step.method, substitute(step.path, captured),
                        substitute(step.body, captured),
                        substitute(step.headers, captured));
    return !reads_lag || !reports_lag(response);
  });
  return response;
}

api_response check_exchange(client& api, const exchange& step,
                            captured_values& captured) {
  auto response = send_request(api, step, captured);
  INFO("line " << step.line << ": " << step.method << " " << step.path);
  INFO("response " << response.status << " " << response.body.substr(0, 2000));
  CHECK(first_mismatch(compare_response(step, response, captured)) == "");
  return response;
}

} // namespace queen::test
