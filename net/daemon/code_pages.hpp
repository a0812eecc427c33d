// Maps the program's code with huge pages. A request runs through megabytes of
// code without a hot loop, so small pages cost it many TLB misses.

#pragma once

namespace queen::net {

/// Only advice: if the kernel or the file system has no huge pages for files,
/// the mapping stays as it is. The pages remain those of the page cache, which
/// processes share.
void advise_huge_code_pages();

} // namespace queen::net
