#!/bin/sh
# Both install scripts contain these functions, which examine the copy of the set-up that is being installed.
# A script knows only its own machine, so it accepts a copy if the other copy's change has never reached that machine.

# Prints the first revision at which two copies differ, or nothing. The arguments are the number and the ancestors
# of each copy's revision. Ancestors are written as 1:id,2:id and end with the revision itself. Release 0.9 writes
# none, and leaves those of an earlier revision in place, which prove nothing.
find_fork() {
  case ,$2 in *,"$1":*) ;; *) return ;; esac
  case ,$4 in *,"$3":*) ;; *) return ;; esac
  printf '%s\n' "$2" "$4" | tr , '\n' | awk -F : '
    ($1 in ids) && ids[$1] != $0 { print $1; exit }
    { ids[$1] = $0 }'
}

describe_fork() {
  echo "This copy of the set-up and the installed one have forked: each has its own change as revision $1"
}

# $1 is the list of the installed ancestors.
describe_way_out_of_fork() {
  echo "This copy would undo the other's changes, such as a new field key or login." \
    "Go on with the copy whose revisions.json has the id ${1##*:}, and repeat this copy's changes there." \
    'If this copy is the one to keep, run this script with --replace.'
}

warn_of_modes() {
  [ -z "$(find "$@" -type f -perm -004)" ] ||
    echo "warning: all users may read the secrets in this copy of the set-up; delete it after use, or run: chmod -R go= $*" >&2
}
