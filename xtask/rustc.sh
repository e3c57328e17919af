#!/bin/sh
# The Makefile's wrapper of the compiler. It compiles test programs without optimisation, which no
# setting of Cargo can do: a library and its unit tests share one profile.

[ -z "${COSTS:-}" ] || set -- "${0%/*}/cost.sh" "$@"
# Only for all unit tests of the catalog does the optimisation save more time than it takes.
[ "${CARGO_CRATE_NAME:-}" != catalog ] || [ -n "${QUORATE_ONE_TEST:-}" ] || exec "$@"
case " $* " in
*" --test "*) exec "$@" -C opt-level=0 -C debug-assertions=off ;;
esac
exec "$@"
