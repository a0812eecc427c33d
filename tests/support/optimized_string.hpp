// Included first in every test of a Quick build. In C++20 each unit compiles
// its own std::string, and a test's unoptimized copy would also serve the
// product's code and RocksDB.

#pragma once

#include <string>

extern template class std::basic_string<char>;
