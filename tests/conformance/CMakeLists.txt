# One set of scenarios for every SDK; see README.md.
add_subdirectory(drivers/cpp)

function(queen_conformance_test name tests)
  add_test(NAME conformance_${name} COMMAND /usr/bin/python3 -m pytest -q
    -p no:cacheprovider -p no:asyncio -p no:queen_sdk ${tests} ${ARGN}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(conformance_${name} PROPERTIES LABELS "sdk;conformance"
    TIMEOUT 1800 ENVIRONMENT
    "QUEEND=${sparse_queend};QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONDONTWRITEBYTECODE=1")
endfunction()

queen_conformance_test(cpp scenarios --driver=cpp
  --cpp-driver=$<TARGET_FILE:conformance_driver>)
if(QUEEN_SANITIZE)
  return()
endif()
queen_conformance_test(blocking scenarios --driver=blocking)
# Python's runtimes share one implementation. CI repeats on asyncio only the scenarios
# in which tasks and threads differ.
set(by_runtime buffers consume fork leases locks shutdown)
list(TRANSFORM by_runtime REPLACE ".+" "scenarios/\\0_test.py")
list(TRANSFORM by_runtime PREPEND --ignore= OUTPUT_VARIABLE without_runtime)
queen_conformance_test(asyncio ${by_runtime} --driver=asyncio)
queen_conformance_test(asyncio_repeats scenarios --driver=asyncio ${without_runtime})
queen_conformance_test(uvloop scenarios --driver=asyncio --uvloop
  --ignore=scenarios/contention_test.py)
queen_verify_only(conformance_asyncio_repeats conformance_uvloop)
# These mostly wait for brokers of their own, so they run beside the others.
set(outages workflows/crashes_test.py workflows/released_runs_test.py
  workflows/restore_test.py)
list(TRANSFORM outages PREPEND --ignore= OUTPUT_VARIABLE without_outages)
queen_conformance_test(workflows_python workflows --driver=asyncio
  --ignore=workflows/mixed_test.py ${without_outages})
queen_conformance_test(workflows_python_outages ${outages} --driver=asyncio)

add_test(NAME conformance_lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint)
set_tests_properties(conformance_lint PROPERTIES LABELS lint SKIP_RETURN_CODE 77)

# ../sdk/typescript builds the package only if it has found a suitable Node.
get_property(typescript_tests DIRECTORY ../sdk/typescript PROPERTY TESTS)
if(sdk_typescript_build IN_LIST typescript_tests)
  set(package ${CMAKE_BINARY_DIR}/tests/sdk/typescript/tree/net/sdk/typescript)
  queen_conformance_test(typescript scenarios --driver=typescript
    --typescript-sdk=${package})
  queen_conformance_test(workflows_typescript workflows --driver=typescript
    --typescript-sdk=${package} --ignore=workflows/mixed_test.py
    ${without_outages})
  queen_conformance_test(workflows_typescript_outages ${outages}
    workflows/mixed_test.py --driver=typescript --typescript-sdk=${package})
  queen_conformance_test(workflows_mixed workflows/mixed_test.py
    --driver=asyncio --typescript-sdk=${package})
  set_tests_properties(conformance_workflows_typescript
    conformance_workflows_typescript_outages
    conformance_workflows_mixed PROPERTIES FIXTURES_REQUIRED sdk_typescript_tree)
  # Each seed has found another fault. Choose new ones if plans.py changes.
  set(workflow_seeds 14 16 40 41 52 83 104 109 123 128 145 149 620 1576)
  foreach(language python typescript)
    queen_test_run(workflow_simulator_${language} LABELS sdk
      COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/workflows/simulator/run ${CMAKE_BINARY_DIR}
      ${language} ${workflow_seeds} --typescript-sdk=${package})
    set_tests_properties(workflow_simulator_${language} PROPERTIES
      FIXTURES_REQUIRED sdk_typescript_tree)
  endforeach()
  queen_conformance_test(parity parity_test.py --typescript-sdk=${package})
  add_test(NAME conformance_lint_typescript
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint ${package})
  set_tests_properties(conformance_typescript conformance_parity
    conformance_lint_typescript PROPERTIES FIXTURES_REQUIRED sdk_typescript_tree)
  set_tests_properties(conformance_lint_typescript PROPERTIES LABELS lint)
endif()
