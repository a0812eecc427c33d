# One binary a folder of the product keeps builds incremental and links few.
foreach(room config persistence raft actors net)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${room}/*.cpp)
  if(sources)
    queen_test(unit_${room} SOURCES ${sources} LIBS queen_${room} LABELS unit)
  endif()
endforeach()
if(TARGET unit_net)
  target_link_libraries(unit_net PRIVATE test_support)
endif()
queen_test(unit_bench SOURCES bench/report_test.cpp
  ${PROJECT_SOURCE_DIR}/bench/report.cpp LIBS fmt::fmt LABELS unit)
