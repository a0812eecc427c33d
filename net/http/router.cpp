#include "net/http/router.hpp"

#include "net/http/url.hpp"

#include <algorithm>

namespace queen::net {

namespace {

using segments = std::vector<std::string>;

// Literals before `:`, and `*` last.
int rank(const std::string& segment) {
  if (segment.starts_with(':'))
    return 1;
  return segment.starts_with('*') ? 2 : 0;
}

bool more_specific(const segments& a, const segments& b) {
  return std::lexicographical_compare(
    a.begin(), a.end(), b.begin(), b.end(),
    [](auto& x, auto& y) { return rank(x) < rank(y); });
}

/// The low byte of the length of each of the first eight segments.
uint64_t lengths_of(const std::vector<std::string_view>& path) {
  uint64_t lengths = 0;
  for (size_t i = 0; i < std::min(path.size(), sizeof lengths); ++i)
    lengths |= uint64_t{static_cast<uint8_t>(path[i].size())} << (8 * i);
  return lengths;
}

uint64_t literal_mask_of(const segments& pattern) {
  uint64_t mask = 0;
  for (size_t i = 0; i < std::min(pattern.size(), sizeof mask); ++i)
    if (rank(pattern[i]) == 0)
      mask |= uint64_t{0xff} << (8 * i);
  return mask;
}

bool fits(const segments& pattern, const std::vector<std::string_view>& path,
          bool escaped) {
  // From the end, since most routes differ there.
  bool open = rank(pattern.back()) == 2;
  if (open ? path.size() < pattern.size() : path.size() != pattern.size())
    return false;
  for (size_t i = pattern.size(); i-- > 0;) {
    if (rank(pattern[i]) == 2 && path[i].empty())
      return false;
    // A name may be empty: a queue of no name has routes like any other.
    if (rank(pattern[i]) == 0 &&
        !(escaped ? decodes_to(path[i], pattern[i]) : path[i] == pattern[i]))
      return false;
  }
  return true;
}

} // namespace

void router::add(std::string_view method, std::string_view pattern,
                 size_t index) {
  entry added{std::string{method}, {}, index};
  const auto parts = path_segments(pattern);
  for (auto segment : parts)
    added.segments.emplace_back(segment);
  auto place = std::upper_bound(
    entries_.begin(), entries_.end(), added,
    [](auto& a, auto& b) { return more_specific(a.segments, b.segments); });
  const auto literals = literal_mask_of(added.segments);
  outlines_.insert(outlines_.begin() + (place - entries_.begin()),
                   {lengths_of(parts) & literals, literals});
  entries_.insert(place, std::move(added));
}

route_match router::match(std::string_view method,
                          std::string_view path) const {
  route_match out;
  auto parts = path_segments(path);
  bool escaped = path.contains('%');
  const auto lengths = lengths_of(parts);
  for (size_t position = 0; position < entries_.size(); ++position) {
    const auto& expected = outlines_[position];
    if (!escaped && (lengths & expected.literals) != expected.lengths)
      continue;
    const auto& route = entries_[position];
    if (!fits(route.segments, parts, escaped))
      continue;
    if (route.method != method) {
      if (!out.allow.contains(route.method))
        out.allow += (out.allow.empty() ? "" : ", ") + route.method;
      continue;
    }
    out.index = route.index;
    out.allow.clear();
    for (size_t i = 0; i < route.segments.size(); ++i) {
      if (rank(route.segments[i]) == 1)
        out.parameters.push_back(percent_decode(parts[i]));
      if (rank(route.segments[i]) == 2) // to the end of the path
        out.parameters.push_back(percent_decode(
          path.substr(static_cast<size_t>(parts[i].data() - path.data()))));
    }
    return out;
  }
  return out;
}

} // namespace queen::net
