# Parsers of bytes that others write, over many damaged inputs. What they look
# for is what the asan preset would report.

# Each target in parsers/ has a libFuzzer entry point and its own seeds. In every
# build, fuzz_<name> runs it over seeded mutations. With clang and
# -DQUEEN_LIBFUZZER=ON, libfuzzer_<name> runs it guided by coverage.
option(QUEEN_LIBFUZZER "Build coverage-guided fuzzers (needs clang)" OFF)
if(QUEEN_LIBFUZZER)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "QUEEN_LIBFUZZER needs CMAKE_CXX_COMPILER=clang++")
  endif()
  target_compile_options(queen_options INTERFACE -fsanitize=fuzzer-no-link)
  target_link_options(queen_options INTERFACE -fsanitize=fuzzer-no-link)
endif()

add_library(fuzz_seeded_driver OBJECT parsers/seeded_driver.cpp)
target_link_libraries(fuzz_seeded_driver PRIVATE catch_main)
foreach(parser json binary where cron archive)
  queen_test(fuzz_${parser} SOURCES parsers/${parser}_target.cpp
    LIBS fuzz_seeded_driver queen_net test_support LABELS fuzz)
  if(QUEEN_LIBFUZZER)
    add_executable(libfuzzer_${parser} parsers/${parser}_target.cpp
      parsers/libfuzzer_seeds.cpp)
    target_link_libraries(libfuzzer_${parser} PRIVATE queen_net test_support)
    target_link_options(libfuzzer_${parser} PRIVATE -fsanitize=fuzzer)
  endif()
endforeach()
