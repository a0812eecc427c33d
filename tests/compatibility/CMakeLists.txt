# The frozen data and OpenAPI document of releases. ../wire runs the wire scripts.
add_executable(replay_log replay_log.cpp)
target_link_libraries(replay_log PRIVATE queen_actors queen_options)

add_test(NAME compatibility COMMAND ${in_memory} /usr/bin/python3 -m pytest -q -rs
  -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR})
set(environment QUEEND=${sparse_queend} QUEENCTL=$<TARGET_FILE:queenctl>
  REPLAY_LOG=$<TARGET_FILE:replay_log> PYTHONDONTWRITEBYTECODE=1)
set_tests_properties(compatibility PROPERTIES LABELS wire TIMEOUT 1800 ENVIRONMENT "${environment}")
