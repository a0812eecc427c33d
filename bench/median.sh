# shellcheck shell=sh
# For the scripts here: the median of one figure in the tables of several runs.
median() { # file, figure
  awk -v figure="$2" '{value = $NF; $NF = ""} $0 == figure " " {print value}' "$1" |
    sort -g | awk '{v[NR] = $1} END {print v[int((NR + 1) / 2)]}'
}
