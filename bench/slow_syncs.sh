# shellcheck shell=sh
# Adds a delay of 0 to 255 ms to each sync of the programs that start afterwards.
slow_syncs() { # milliseconds, path of queen_bench, scratch directory
  unset LD_PRELOAD WORSE_MACHINE
  [ "$1" != 0 ] || return 0
  # The second 64-bit field of tests/support/machine.hpp.
  printf '%b' "\\0$(printf %o "$1")" | dd of="$3/machine" bs=1 seek=8 status=none
  LD_PRELOAD="$(realpath -e "$(dirname "$2")/../tests/support/libworse_machine.so")"
  export WORSE_MACHINE="$3/machine" LD_PRELOAD
}
