#include "persistence/backup/manifest.hpp"

#include "persistence/sha256.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <rapidjson/document.h>
#include <rapidjson/prettywriter.h>
#include <rapidjson/stringbuffer.h>

namespace queen::persistence {

namespace {

// Keeps the error readable when a whole directory is missing.
constexpr size_t names_listed_max = 10;
constexpr std::string_view checksum_prefix = ",\n    \"sha256\": \"";

std::string checksum_of(std::string_view text) {
  sha256 sum;
  sum.add(text);
  return sum.take();
}

error corrupt_manifest(std::string_view reason) {
  return {errc::damaged,
          fmt::format("{}: {}", backup_manifest::file_name, reason)};
}

error invalid_manifest() {
  return {errc::recovery_needed,
          fmt::format("{}: a field is missing or invalid",
                      backup_manifest::file_name)};
}

/// File names become paths, so a crafted manifest must not escape the backup.
bool is_plain(std::string_view name) {
  return !name.empty() && name.front() != '.' &&
         name.find_first_of(std::string_view{"/\0", 2}) == name.npos;
}

// Reads members of a JSON object. A missing member makes `good` false.
class reader {
public:
  explicit reader(const rapidjson::Value& object) : object_(object) {}

  std::string text(const char* name) {
    auto value = find(name);
    if (!value || !value->IsString())
      return fail<std::string>();
    return {value->GetString(), value->GetStringLength()};
  }
  uint64_t number(const char* name) {
    auto value = find(name);
    return value && value->IsUint64() ? value->GetUint64() : fail<uint64_t>();
  }
  /// Calls `visit` with a reader for each element.
  template <class Visitor>
  void list(const char* name, Visitor visit) {
    auto value = find(name);
    if (!value || !value->IsArray()) {
      good_ = false;
      return;
    }
    for (auto& element : value->GetArray()) {
      reader nested{element};
      visit(nested);
      good_ = good_ && nested.good_;
    }
  }
  bool has(const char* name) const { return find(name) != nullptr; }
  bool good() const { return good_; }

private:
  const rapidjson::Value* find(const char* name) const {
    if (!object_.IsObject())
      return nullptr;
    auto found = object_.FindMember(name);
    return found == object_.MemberEnd() ? nullptr : &found->value;
  }
  template <class T>
  T fail() {
    good_ = false;
    return T{};
  }

  const rapidjson::Value& object_;
  bool good_ = true;
};

std::string list_of(const std::vector<std::string>& names) {
  auto listed = std::min(names.size(), names_listed_max);
  auto out = fmt::format(
    "{}",
    fmt::join(names.begin(), names.begin() + static_cast<long>(listed), ", "));
  if (listed < names.size())
    out += fmt::format(" and {} more", names.size() - listed);
  return out;
}

} // namespace

std::string backup_directory(size_t group) {
  return "group-" + std::to_string(group);
}

std::string encode(const backup_manifest& manifest) {
  rapidjson::StringBuffer out;
  rapidjson::PrettyWriter<rapidjson::StringBuffer> writer{out};
  auto text = [&writer](const char* name, const std::string& value) {
    writer.Key(name);
    writer.String(value.data(), static_cast<rapidjson::SizeType>(value.size()));
  };
  auto number = [&writer](const char* name, uint64_t value) {
    writer.Key(name);
    writer.Uint64(value);
  };
  writer.StartObject();
  text("queen", manifest.version);
  number("level", manifest.level);
  text("reader", version_reading(manifest.level));
  number("node", manifest.node);
  text("at", manifest.created_at);
  if (!manifest.cluster.empty())
    text("cluster", manifest.cluster);
  writer.Key("groups");
  writer.StartArray();
  for (size_t g = 0; g < manifest.groups.size(); ++g) {
    writer.StartObject();
    number("group", g);
    number("index", manifest.groups[g].index);
    if (manifest.groups[g].term != 0) {
      number("term", manifest.groups[g].term);
      number("stamp", static_cast<uint64_t>(manifest.groups[g].stamp));
    }
    if (const auto time = manifest.groups[g].lagged_write_at; time != 0)
      number("laggedWriteAt", static_cast<uint64_t>(time));
    writer.Key("files");
    writer.StartArray();
    for (auto& file : manifest.groups[g].files) {
      writer.StartObject();
      text("name", file.name);
      number("bytes", file.bytes);
      text("sha256", file.sha256);
      writer.EndObject();
    }
    writer.EndArray();
    writer.EndObject();
  }
  writer.EndArray();
  writer.EndObject();
  constexpr std::string_view end = "\n}";
  std::string body{out.GetString(), out.GetSize() - end.size()};
  return fmt::format("{}{}{}\"{}\n", body, checksum_prefix, checksum_of(body),
                     end);
}

result<backup_manifest> decode_manifest(std::string_view text) {
  auto manifest = TRY(decode_incomplete_manifest(text));
  if (manifest.groups.empty())
    return invalid_manifest();
  return manifest;
}

result<backup_manifest> decode_incomplete_manifest(std::string_view text) {
  auto checksum_at = text.rfind(checksum_prefix);
  if (checksum_at == text.npos)
    return corrupt_manifest("the checksum at its end is missing");
  auto stored = text.substr(checksum_at + checksum_prefix.size());
  if (!stored.starts_with(checksum_of(text.substr(0, checksum_at)) + "\""))
    return corrupt_manifest("the file is corrupt: checksum mismatch");
  rapidjson::Document root;
  root.Parse<rapidjson::kParseIterativeFlag>(text.data(), text.size());
  if (root.HasParseError())
    return corrupt_manifest("invalid JSON");
  reader fields{root};
  backup_manifest out;
  auto level = fields.number("level");
  auto reader_version = fields.text("reader");
  if (fields.good() && level > newest_level)
    return error{errc::format_newer,
                 fmt::format("the backup has format level {}, and this version "
                             "reads up to {}. Restore it with queend {} or a "
                             "later version",
                             level, newest_level, reader_version)};
  out.level = static_cast<format_level>(level);
  out.version = fields.text("queen");
  out.node = fields.number("node");
  out.created_at = fields.text("at");
  if (fields.has("cluster"))
    out.cluster = fields.text("cluster");
  bool plain = true;
  fields.list("groups", [&](reader& group_fields) {
    auto& group = out.groups.emplace_back();
    plain = plain && group_fields.number("group") == out.groups.size() - 1;
    group.index = group_fields.number("index");
    if (group_fields.has("term")) {
      group.term = group_fields.number("term");
      group.stamp = static_cast<int64_t>(group_fields.number("stamp"));
    }
    if (group_fields.has("laggedWriteAt"))
      group.lagged_write_at =
        static_cast<int64_t>(group_fields.number("laggedWriteAt"));
    group_fields.list("files", [&](reader& file_fields) {
      group.files.push_back({file_fields.text("name"),
                             file_fields.number("bytes"),
                             file_fields.text("sha256")});
      plain = plain && is_plain(group.files.back().name);
    });
  });
  if (!fields.good() || !plain || out.level < first_level)
    return invalid_manifest();
  return out;
}

result<void> check_entries(const backup_manifest& manifest,
                           const std::vector<std::string>& entries) {
  std::set<std::string> expected{backup_manifest::file_name};
  for (size_t g = 0; g < manifest.groups.size(); ++g) {
    expected.insert(backup_directory(g));
    for (auto& file : manifest.groups[g].files)
      expected.insert(backup_directory(g) + "/" + file.name);
  }
  std::set<std::string> found{entries.begin(), entries.end()};
  std::vector<std::string> missing, unexpected;
  std::set_difference(expected.begin(), expected.end(), found.begin(),
                      found.end(), std::back_inserter(missing));
  std::set_difference(found.begin(), found.end(), expected.begin(),
                      expected.end(), std::back_inserter(unexpected));
  std::string out;
  if (!missing.empty())
    out = "missing: " + list_of(missing);
  if (!unexpected.empty())
    out += (out.empty() ? "" : "; ") + std::string{"not in its manifest: "} +
           list_of(unexpected);
  if (out.empty())
    return {};
  return error{missing.empty() ? errc::recovery_needed : errc::damaged, out};
}

} // namespace queen::persistence
