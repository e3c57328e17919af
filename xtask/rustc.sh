#!/bin/sh
# The Makefile's wrapper of the compiler. It compiles test programs without optimisation, which no
# setting of Cargo can do: a library and its unit tests share one profile.

[ -z "${COSTS:-}" ] || set -- "${0%/*}/cost.sh" "$@"
case " $* " in
*" --test "*) exec "$@" -C opt-level=0 -C debug-assertions=off ;;
esac
exec "$@"
