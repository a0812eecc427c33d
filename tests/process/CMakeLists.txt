# Tests of whole broker processes. They form one program, and each file is a ctest
# entry, so that files run side by side: process -# "[#step_test]".
file(GLOB helpers CONFIGURE_DEPENDS *.cpp)
set(tests ${helpers})
list(FILTER helpers EXCLUDE REGEX "_test[.]cpp$")
list(FILTER tests INCLUDE REGEX "_test[.]cpp$")
list(FILTER tests EXCLUDE REGEX "/snapshot_test[.]cpp$")
add_library(process_parts STATIC ${helpers})
queen_unity_build(process_parts)
target_link_libraries(process_parts PUBLIC test_broker test_support sim_checkers
  fmt::fmt)
# Without the sanitizers of queen_options, like worse_machine.
add_library(power_recorder MODULE power/recorder.cpp)
add_library(preempter MODULE preemption/preempter.cpp)
foreach(module power_recorder preempter)
  target_compile_options(${module} PRIVATE -Wall -Wextra)
  target_include_directories(${module} PRIVATE ${PROJECT_SOURCE_DIR})
endforeach()
target_compile_definitions(process_parts PRIVATE
  POWER_RECORDER_LIBRARY="$<TARGET_FILE:power_recorder>")
add_dependencies(process_parts power_recorder)
queen_test_program(process SOURCES ${tests} LIBS process_parts)
add_dependencies(process queenctl) # the manual's examples use it
add_dependencies(process preempter)
target_compile_definitions(process PRIVATE PREEMPTER_LIBRARY="$<TARGET_FILE:preempter>")

# Catch2 3 fails by default when a filter matches no test, and rejects this option.
if(Catch2_VERSION VERSION_LESS 3)
  set(require_tests --warn NoTests)
endif()
function(queen_process_run name subject)
  queen_test_run(${name} COMMAND process "-#" ${require_tests} "[#${subject}_test]~[.]"
    LABELS process ENVIRONMENT ${ARGN})
endfunction()
# Its only case needs a program of another architecture.
list(FILTER tests EXCLUDE REGEX "/architectures_test[.]cpp$")
foreach(test ${tests})
  string(REGEX REPLACE ".*/(.*)_test[.]cpp" "\\1" subject ${test})
  queen_process_run(process_${subject} ${subject})
endforeach()
foreach(subject step crash cluster)
  queen_process_run(process_${subject}_production ${subject}
    QUEEN_TEST_PROFILE=production)
endforeach()

# These nodes run inside the test's process, because it inspects their stores.
queen_test(process_snapshot SOURCES snapshot_test.cpp LIBS queen_net test_storage
  LABELS process)
