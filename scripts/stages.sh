# shellcheck shell=bash
# scripts/stages.sh - sourced by scripts/check, to time its stages and count their results.
#
#   begin_run
#   stage 'a name' && pool NAME BUILD tests/e2e/jobs
#   finish
#
# build/check/results has one line for each result (scripts/count). A step that is not a test, such as
# the build, gets a line only if it fails.
root=$PWD
logs=$root/build/check
results=$logs/results
under=() # the command that pytest runs under
stage_name='' stage_started=0 stage_times=''
readonly MOST_RETRIES=3 COSTLIEST_FILES=20

begin_run()
{
    rm -rf "$logs" && mkdir -p "$logs" && : >"$results"
}

end_stage()
{
    [ -z "$stage_name" ] || stage_times+=$(printf '%6d  %s' $((SECONDS - stage_started)) "$stage_name")$'\n'
}

stage()
{
    end_stage
    stage_name=$1 stage_started=$SECONDS
    printf '\n== %s (at %d:%02d)\n' "$stage_name" $((SECONDS / 60)) $((SECONDS % 60))
}

# record OUTCOME NAME [REASON]
record()
{
    printf '%s\t%s\t%s\n' "$1" "$2" "${3:-}" >>"$results"
    [ "$1" = passed ] || echo "  $1: $2${3:+: $3}"
}

# judge STATUS NAME LOG: records a command that has failed, and shows the end of its log
judge()
{
    [ "$1" != 0 ] || return 0
    tail -n 40 "$3"
    record failed "$2" "see ${3#"$root"/}"
    return 1
}

# count_reports DIRECTORY: records the JUnit reports below it
count_reports()
{
    local xml
    mapfile -t xml < <(find "$1" -name '*.xml' | sort)
    scripts/count --into "$results" "${xml[@]}" || record failed "$stage_name" 'its reports cannot be counted'
}

# pool NAME BUILD ARGUMENT...: scripts/pytest-parallel with these arguments, and then the retries
pool()
{
    local reports=$logs/$1 build=$root/build/$2 xml
    shift 2
    DIVVY_BUILD=$build "${under[@]}" scripts/pytest-parallel "$reports" "$@" </dev/null
    mapfile -t xml < <(find "$reports" -name '*.xml' | sort)
    if [ ${#xml[@]} -eq 0 ]; then
        record failed "$stage_name" 'no test ran'
        return
    fi
    DIVVY_BUILD=$build "${under[@]}" scripts/again $((MOST_RETRIES - $(grep -c '^passed on retry' "$results"))) "${xml[@]}"
    count_reports "$reports"
}

# without_results FILE...: prints those of the test files from which no test has run
without_results()
{
    scripts/count --missing "$results" "$@"
}

# require_reports FILE...: each of the test files must have a result
require_reports()
{
    local file missing
    missing=$(without_results "$@") || record failed 'the check for missing reports'
    for file in $missing; do record failed "$file" 'no report'; done
}

print_times()
{
    local durations
    printf '\nseconds  stage\n%s' "$stage_times"
    mapfile -t durations < <(find "$logs" -name durations)
    [ ${#durations[@]} -gt 0 ] || return 0
    printf '\n  wall    CPU  the costliest files; see build/check/*/durations\n'
    awk '{ n = split(FILENAME, path, "/"); print $0, "(" path[n - 1] ")" }' "${durations[@]}" |
        sort -k 2,2 -n -r | head -n "$COSTLIEST_FILES"
}

# Prints the summary and exits.
finish()
{
    end_stage
    print_times
    printf '\n%d min %02d s; reports in build/check\n' $((SECONDS / 60)) $((SECONDS % 60))
    scripts/count --total "$results"
    exit
}
