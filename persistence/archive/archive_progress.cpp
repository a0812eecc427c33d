#include "persistence/archive/archive_progress.hpp"

#include "persistence/sha256.hpp"

#include <iomanip>
#include <sstream>

namespace queen::persistence {

std::string encode(const archive_progress& progress) {
  std::ostringstream out;
  out << "cluster " << progress.cluster << "\ndirectory "
      << std::quoted(progress.directory) << "\nbase " << progress.needs_base
      << ' ' << progress.base_started_at << '\n';
  for (const auto& [index, term, stamp] : progress.archived)
    out << "group " << index << ' ' << term << ' ' << stamp << '\n';
  if (progress.clock != clock_offsets{})
    out << "clock " << progress.clock.min_us << ' ' << progress.clock.max_us
        << '\n';
  sha256 digest;
  digest.add(out.str());
  return out.str() + "sha256 " + digest.take() + "\n";
}

result<archive_progress> decode_archive_progress(const std::string& text) {
  std::istringstream in{text};
  archive_progress out;
  std::string label;
  in >> label >> out.cluster >> label >> std::quoted(out.directory) >> label >>
    out.needs_base >> out.base_started_at;
  while (in >> label && label == "group") {
    auto& position = out.archived.emplace_back();
    in >> position.index >> position.term >> position.stamp;
  }
  if (label == "clock")
    in >> out.clock.min_us >> out.clock.max_us;
  if (encode(out) != text)
    return error{errc::damaged, "the file ARCHIVE is corrupt"};
  return out;
}

} // namespace queen::persistence
