#include "actors/domain/request_structures.hpp"

#include <algorithm>
#include <array>

namespace queen::domain {

namespace {

// The structure names of all commands, separated by spaces.
constexpr std::string_view structures =
#define COMMAND(name, number, since, grows, structures) " " structures
#include "actors/domain/operations.def"
  " ";
constexpr auto structures_max = std::count(structures.begin(), // an upper bound
                                           structures.end(), ' ');

constexpr auto structure_names = [] {
  std::array<std::string_view, structures_max> out;
  auto next = out.begin();
  for (size_t from = 0; from < structures.size();) {
    auto end = std::min(structures.find(' ', from), structures.size());
    auto word = structures.substr(from, end - from);
    if (!word.empty() && std::find(out.begin(), next, word) == next)
      *next++ = word;
    from = end + 1;
  }
  return out;
}();

} // namespace

bool is_request_structure(std::string_view name) {
  return !name.empty() && std::ranges::contains(structure_names, name);
}

} // namespace queen::domain
