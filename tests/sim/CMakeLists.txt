# The simulator: checkers know nothing of the product, the rest runs it.
# Optimized, because the linker also gives the product these copies of templates.
add_compile_options(-O1)
file(GLOB checkers CONFIGURE_DEPENDS checkers/*.cpp)
set(checker_tests ${checkers})
list(FILTER checkers EXCLUDE REGEX "_test\\.cpp$")
list(FILTER checker_tests INCLUDE REGEX "_test\\.cpp$")
add_library(sim_checkers STATIC ${checkers})
target_link_libraries(sim_checkers PUBLIC queen_options)
queen_unity_build(sim_checkers)
queen_test(sim_checkers_test SOURCES ${checker_tests} LIBS sim_checkers
  LABELS sim)

file(GLOB world CONFIGURE_DEPENDS *.cpp workloads/*.cpp)
list(FILTER world EXCLUDE REGEX "(_test|queen_sim)\\.cpp$")
add_library(sim_world STATIC ${world})
queen_unity_build(sim_world)
queen_unit(sim_world world ${world})
target_link_libraries(sim_world PUBLIC sim_checkers queen_actors test_storage)
# See held_mutexes.hpp.
target_link_options(sim_world PUBLIC
  LINKER:--wrap=pthread_mutex_lock,--wrap=pthread_mutex_trylock,--wrap=pthread_mutex_unlock)

add_executable(queen_sim queen_sim.cpp)
target_link_libraries(queen_sim PRIVATE sim_world)
if(NOT QUEEN_SANITIZE)
  target_link_libraries(sim_world PUBLIC
    "$<LINK_LIBRARY:WHOLE_ARCHIVE,${JEMALLOC_STATIC_LIBRARY}>")
endif()
queen_test_program(sim SOURCES sim_test.cpp races_test.cpp steps_test.cpp disaster_test.cpp
  gray_failures_test.cpp hops_test.cpp interrupted_recovery_test.cpp leaderless_backup_test.cpp
  proportion_test.cpp retention_race_test.cpp upgrade_test.cpp LIBS sim_world)
# With sanitizers, these together would exceed the time limit of one run.
set(remaining "~[#disaster_test]~[#proportion_test]~[.]")
foreach(tag seeds storage jobs flow cancels conflicts)
  queen_test_run(sim_${tag} COMMAND sim "[${tag}]" LABELS sim)
  string(APPEND remaining "~[${tag}]")
endforeach()
queen_test_run(sim COMMAND sim "-#" ${remaining} LABELS sim)
queen_test_run(sim_disasters COMMAND sim "-#" "[#disaster_test]~[.]" LABELS sim)
queen_test_run(sim_proportion COMMAND sim "-#" "[#proportion_test]~[.]" LABELS sim)

# A fault of mutations/ whose code has changed could not be tried any more.
find_package(Git)
if(Git_FOUND)
  file(GLOB mutations CONFIGURE_DEPENDS mutations/*.patch)
  add_test(NAME sim_mutations_apply
    COMMAND ${GIT_EXECUTABLE} apply --check -C1 --recount ${mutations}
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(sim_mutations_apply PROPERTIES LABELS sim)
endif()
