#include "raft/catch_up.hpp"

#include <utility>

namespace queen::raft {

bool catch_up::begin_read() {
  return !std::exchange(is_reading_, true);
}

void catch_up::sent(index_t index, term_t term,
                    std::optional<index_t> released) {
  before_index_ = index;
  before_term_ = term;
  released_ = released;
}

std::optional<term_t> catch_up::term_at(index_t index) const {
  return index == before_index_ ? before_term_ : std::nullopt;
}

} // namespace queen::raft
