# find_package(Queen) defines the target Queen::client, a static library.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(OpenSSL)
find_dependency(fmt)
include(${CMAKE_CURRENT_LIST_DIR}/QueenTargets.cmake)
