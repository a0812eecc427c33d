#include "persistence/archive/spool_marker.hpp"

#include "persistence/sha256.hpp"

#include <fmt/format.h>

#include <sstream>

namespace queen::persistence {

static std::string marker_digest(const std::string& text) {
  sha256 digest;
  digest.add(text);
  return digest.take();
}

std::string spool_marker::file_name(uint64_t node) {
  return fmt::format("node{}.tmp", node);
}

std::string spool_marker::report_name(uint64_t node, const std::string& base) {
  return fmt::format("node{}.{}.missing.tmp", node, base);
}

bool spool_marker::is_file_name(const std::string& name) {
  return name.starts_with("node") && name.ends_with(".tmp");
}

std::string spool_marker::digest_of(const archive_progress& progress) {
  return marker_digest(encode(progress));
}

std::string encode(const spool_marker& marker) {
  auto text = fmt::format(
    "progress {} {}\nshipping {} {}\n", marker.current, marker.previous,
    marker.shipping.broken_since.value_or(-1), marker.shipping.shipped_base_at);
  if (!marker.shipped_base.empty())
    text += "base " + marker.shipped_base + "\n";
  if (marker.shipping.is_base_missing)
    text += "missing\n";
  return text + "sha256 " + marker_digest(text) + "\n";
}

result<spool_marker> decode_spool_marker(const std::string& text) {
  std::istringstream in{text};
  spool_marker out;
  std::string label;
  int64_t broken_since = 0;
  in >> label >> out.current >> out.previous >> label >> broken_since >>
    out.shipping.shipped_base_at;
  if (in >> label && label == "base")
    in >> out.shipped_base >> label;
  out.shipping.is_base_missing = label == "missing";
  out.shipping.broken_since =
    broken_since < 0 ? std::nullopt : std::optional{broken_since};
  if (encode(out) != text)
    return error{errc::damaged, "the archive directory's marker is corrupt"};
  return out;
}

} // namespace queen::persistence
