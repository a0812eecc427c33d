# The two builds of config/scripts/build-optimized. Only the broker's libraries change, because
# applications link the client library with their own compilers.
set(QUEEN_PROFILE "" CACHE STRING "generate or use")
if(NOT QUEEN_PROFILE)
  return()
elseif(QUEEN_PROFILE STREQUAL generate)
  set(flags -fprofile-generate -g0)
elseif(QUEEN_PROFILE STREQUAL use)
  # Threads lose some counts. Code that the training did not reach is optimized as usual.
  set(flags -fprofile-use -fprofile-correction -fprofile-partial-training)
else()
  message(FATAL_ERROR "QUEEN_PROFILE is \"${QUEEN_PROFILE}\", but must be generate or use")
endif()
# In both builds: it changes the control flow that the profile describes.
list(APPEND flags -flto=auto)
foreach(library queen_config queen_persistence queen_raft queen_actors queen_net)
  target_compile_options(${library} PRIVATE ${flags})
  target_link_options(${library} INTERFACE ${flags})
  # ccache would give the two builds different source paths, and the profile would not match.
  set_target_properties(${library} PROPERTIES CXX_COMPILER_LAUNCHER "")
endforeach()
