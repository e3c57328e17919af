#!/bin/sh
# The Makefile's wrapper of the compiler. It compiles test programs without optimisation, which no
# setting of Cargo can do: a library and its unit tests share one profile.
#
# A first build has nothing to reuse, and takes up to a third less if it is not incremental.
# NOT_INCREMENTAL=all or NOT_INCREMENTAL=tests asks for that. Unlike Cargo's own setting, it does not
# make the next build compile everything again.

case " $* " in
*" --test "*) kind=tests ;;
*) kind=other ;;
esac

if [ "${NOT_INCREMENTAL:-}" = all ] || [ "${NOT_INCREMENTAL:-}" = $kind ]; then
    # The profile's many small units only serve incremental builds. The last value of an option counts.
    for argument do
        shift
        case $argument in incremental=*) argument=codegen-units=1 ;; esac
        set -- "$@" "$argument"
    done
fi

[ $kind != tests ] || set -- "$@" -C opt-level=0 -C debug-assertions=off
[ -z "${COSTS:-}" ] || set -- "${0%/*}/cost.sh" "$@"
exec "$@"
