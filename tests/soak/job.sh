#!/bin/bash
# job.sh NAME MEMORY LOAD [COMMAND...] - holds its GPUs until $SOAK/finished/NAME or NAME.PID exists.
#
# It records its life in $SOAK/ledger (see ledger.py), and locks a file for each device that CUDA
# shows it. The kernel releases a lock only when its holder is dead, so another holder's lock proves
# that two allocations overlap, unless a pause has moved that holder's memory off the GPU.
# With a COMMAND, it takes the locks and then becomes that command. The LOAD `pattern` checks its memory.
name=$1 memory=$2 load=$3 probe=
shift 3

record()
{
    echo "$1 $name ${DIVVY_ATTEMPT:-0.1} ${DIVVY_TASK_ID:-0} $$ ${*:2}" >>"$SOAK/ledger"
}

is_on_gpu() # PID, or nothing for a holder without a probe
{
    [[ -z $1 || $(divvy-sim status --json) =~ \"pid\":\ *$1[^0-9] ]]
}

has_rival() # DEVICE KIND; the name of a lock is DEVICE.KIND.PID.PROBE
{
    local file
    for file in "$SOAK/locks/$1".*; do
        [[ $file != *.$2.$$.* && $2$file != share*.share.* ]] || continue
        flock --shared --nonblock --conflict-exit-code 99 0 <"$file"
        case $? in
        0) rm -f "$file" ;;
        99) is_on_gpu "${file##*.}" && return ;;
        esac
    done 2>/dev/null
    false
}

lock_devices()
{
    local rest=$1 devices=() kind=whole lock
    [ -z "${DIVVY_GPU_MEM_BYTES:-}" ] || kind=share
    umask 0
    while [[ $rest =~ \"uuid\":\ \"([^\"]*)\"(.*) ]]; do
        devices+=("${BASH_REMATCH[1]}")
        rest=${BASH_REMATCH[2]}
        exec {lock}<>"$SOAK/locks/new.$$"
        flock "$lock" && mv "$SOAK/locks/new.$$" "$SOAK/locks/${devices[-1]}.$kind.$$.$probe"
        ! has_rival "${devices[-1]}" "$kind" || record collision "${devices[-1]}"
    done
    [[ -z $probe || ${#devices[@]} = 0 ]] || record probe "$probe"
    [[ $1 =~ \"total_bytes\":\ ([0-9]+) ]] && record sees "${BASH_REMATCH[1]}"
    record holds "${DIVVY_GPU_MEM_BYTES:-0}" "${devices[@]}"
}

fail()
{
    record error "$1"
    exit 1
}

trap 'record terminated; exit 143' TERM
record start "${DIVVY_SLICES:-}"
[ -z "${DIVVY_PARAM_memory:-}" ] || record params "$DIVVY_PARAM_memory" "$memory" "$load"
[ -z "${SOAK_RATE:-}" ] || record rate "$SOAK_RATE"
if [ $# -gt 0 ]; then
    report=$(divvy-probe --json) || fail $?
    lock_devices "$report"
    exec "$@"
fi

if [ "$memory" = none ]; then
    exec {output}< <(echo no devices && exec sleep 3600)
elif [ "$load" = pattern ]; then
    exec {output}< <(exec divvy-probe --json --mem "$memory" --pattern --seconds 3600)
else
    exec {output}< <(exec divvy-probe --json --mem "$memory" --load "$load" --kernel-us 20000 --seconds 3600)
fi
probe=$!
read -r -u "$output" report && lock_devices "$report"
until [[ -n $report && (-e $SOAK/finished/$name || -e $SOAK/finished/$name.$$) ]]; do
    read -r -t 0.1 -u "$output"
    if [ $? = 1 ]; then # the end of its output
        wait "$probe"
        fail $?
    fi
done
kill "$probe"
wait "$probe"
record finished
