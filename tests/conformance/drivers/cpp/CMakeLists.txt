add_executable(conformance_driver driver.cpp)
target_link_libraries(conformance_driver PRIVATE Queen::client)
