# Builds for arm64 on another machine, with the libraries that ./sysroot has unpacked.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
# `install-packages tests --arm64` installs it, if it finds micromamba.
find_program(CMAKE_CXX_COMPILER aarch64-conda-linux-gnu-g++ REQUIRED
  PATHS $ENV{XDG_CACHE_HOME} $ENV{HOME}/.cache PATH_SUFFIXES queen-tools/gcc-arm64/bin)
get_filename_component(CMAKE_SYSROOT ${CMAKE_CURRENT_LIST_DIR}/../../../build/arm64-sysroot ABSOLUTE)
# This compiler does not know Debian's folders for an architecture.
set(CMAKE_LIBRARY_ARCHITECTURE aarch64-linux-gnu)
set(CMAKE_CXX_FLAGS_INIT "-idirafter =/usr/include/aarch64-linux-gnu")
set(multiarch_flags "")
foreach(folder usr/lib lib)
  set(folder ${CMAKE_SYSROOT}/${folder}/aarch64-linux-gnu)
  string(APPEND multiarch_flags " -B${folder} -Wl,-rpath-link,${folder}")
endforeach()
set(CMAKE_EXE_LINKER_FLAGS_INIT ${multiarch_flags})
set(CMAKE_SHARED_LINKER_FLAGS_INIT ${multiarch_flags})
# To GCC 15, an empty std::optional looks uninitialized.
string(APPEND CMAKE_CXX_FLAGS_INIT " -Wno-maybe-uninitialized")
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${CMAKE_SYSROOT})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE arm64)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${CMAKE_SYSROOT}/lib
  ${CMAKE_SYSROOT}/lib/aarch64-linux-gnu ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu)
