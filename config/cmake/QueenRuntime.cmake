# The compiler's C++ runtime is newer than Debian's, so an installation brings it in
# lib/queen. Debian's C++ libraries then use the same copy, which a static link would prevent.
set(runtime ${CMAKE_BINARY_DIR}/lib/queen)
file(MAKE_DIRECTORY ${runtime})
foreach(name libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${name}
    OUTPUT_VARIABLE library OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  if(NOT IS_ABSOLUTE "${library}")
    message(FATAL_ERROR "${CMAKE_CXX_COMPILER} does not know where its ${name} is")
  endif()
  # The compiler's own folder may also hold other versions of Debian's libraries.
  file(CREATE_LINK ${library} ${runtime}/${name} SYMBOLIC)
  install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND [[${CMAKE_STRIP}]]
    --strip-unneeded [[${library}]] -o [[${runtime}/stripped-${name}]])")
  install(FILES ${runtime}/stripped-${name} DESTINATION lib/queen RENAME ${name})
endforeach()
set(CMAKE_BUILD_RPATH ${runtime})

# queen_install_program(<target>): installs a program that finds this runtime. It has the same
# search path in the build folder, because CMake would pad another with an empty entry, which
# means the current directory.
function(queen_install_program target)
  set(path $ORIGIN/../lib/queen)
  if(QUEEN_CAF_ROOT)
    list(APPEND path ${QUEEN_CAF_ROOT}/lib)
  endif()
  set_target_properties(${target} PROPERTIES INSTALL_RPATH "${path}" BUILD_WITH_INSTALL_RPATH ON)
  install(TARGETS ${target})
endfunction()

# conda-forge configures its runtime for glibc 2.17. Without these definitions, its timed waits
# follow the wall clock, so setting that clock back would stall timers and lease renewals.
set(QUEEN_STEADY_WAITS _GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1
  _GLIBCXX_USE_PTHREAD_MUTEX_CLOCKLOCK=1 _GLIBCXX_USE_PTHREAD_RWLOCK_CLOCKLOCK=1)
add_compile_definitions(${QUEEN_STEADY_WAITS})
