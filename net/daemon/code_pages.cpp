#include "net/daemon/code_pages.hpp"

#include <span>

#include <link.h>
#include <sys/mman.h>

namespace queen::net {

namespace {

// MADV_COLLAPSE of Linux 6.1, which glibc 2.36 does not define.
constexpr int collapse_advice = 25;

// The linker aligns the code to a huge page; see net/CMakeLists.txt.
int advise_segments(dl_phdr_info* program, size_t /*size*/, void* /*data*/) {
  for (const auto& segment :
       std::span{program->dlpi_phdr, program->dlpi_phnum}) {
    if (segment.p_type != PT_LOAD || (segment.p_flags & PF_X) == 0)
      continue;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): ELF addresses are integers
    auto* code = reinterpret_cast<void*>(program->dlpi_addr + segment.p_vaddr);
    // The first applies to pages that are read later, the second to cached
    // ones.
    ::madvise(code, segment.p_memsz, MADV_HUGEPAGE);
    ::madvise(code, segment.p_memsz, collapse_advice);
  }
  return 1; // stops before the libraries
}

} // namespace

void advise_huge_code_pages() {
  ::dl_iterate_phdr(advise_segments, nullptr);
}

} // namespace queen::net
