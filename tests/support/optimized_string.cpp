#include "tests/support/optimized_string.hpp"

template class std::basic_string<char>;
