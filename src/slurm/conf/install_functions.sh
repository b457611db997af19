# shellcheck shell=bash disable=SC2154,SC2317,SC2329  # the generated head sets the variables; `on` calls by name
set -u -o pipefail
export PATH=$PATH:/usr/sbin:/sbin:/usr/local/sbin
[ -z "$root" ] || export DIVVY_ROOT=$root

etc=/etc/slurm
records=$etc/.divvy # what this script has written on a machine
key=/etc/munge/munge.key
yaml=$root/etc/divvy/divvy.yaml
database=slurm_acct_db
state=/var/spool/slurmctld
node_files=(slurm.conf gres.conf cgroup.conf plugstack.conf job_submit.lua)
clock_tolerance=60 # seconds; MUNGE refuses a message after 300
patience=300       # seconds for a daemon to start
unused_port=47913
probe=.divvy-probe-$$-$RANDOM
declare -A content # the files, in base64
members=()         # the cluster's users, as NAME:UID:GID:HOME
probed=()          # those in whose home directory the probe is
versions='' munge_key=''

fail() {
    echo "install.sh: $*" >&2
    exit 1
}

# on HOST FUNCTION [ARGUMENT...] runs a function of this script on a server, or here if HOST is empty.
on() {
    local host=$1
    shift
    if [ -z "$host" ]; then
        ("$@" </dev/null)
        return
    fi
    {
        echo 'set -u -o pipefail'
        # shellcheck disable=SC2016  # expanded there
        echo 'export PATH=$PATH:/usr/sbin:/sbin:/usr/local/sbin'
        declare -p root controller nodes release plugin etc records key yaml node_files clock_tolerance probe \
            content members probed versions munge_key ${root:+DIVVY_ROOT}
        declare -f
        echo "$(printf '%q ' "$@") </dev/null"
    } | ssh -oBatchMode=yes -oConnectTimeout=20 "$host" bash -s
}

wait_until() { # DESCRIPTION COMMAND...
    local end=$((SECONDS + patience))
    until "${@:2}" >/dev/null 2>&1; do
        [ $SECONDS -lt $end ] || fail "$1"
        sleep 0.5
    done
}

as_member() { # NAME:UID:GID:HOME COMMAND... appends the path of the probe
    local uid gid home
    IFS=: read -r _ uid gid home <<<"$1"
    setpriv --reuid="$uid" --regid="$gid" --init-groups "${@:2}" "$home/$probe" 2>/dev/null
}

# Debian's plugstack.conf only includes a directory, which then takes Divvy's line.
path_of() {
    if [ "$1" = plugstack.conf ] && grep -qsx "include $etc/plugstack.conf.d/\*.conf" $etc/plugstack.conf; then
        echo $etc/plugstack.conf.d/divvy.conf
    else
        echo "$etc/$1"
    fi
}

checksum() { sha256sum | cut -d' ' -f1; }

has_joined() { grep -qs '^cluster: *slurm' "$yaml"; }

divvy_version() { divvy --version | head -n 1; }

# ---- checks: each prints its problems, one on a line, and changes nothing ----

check_programs() {
    local program
    for program in "$@" divvy munged sinfo setpriv systemctl; do
        command -v "$program" >/dev/null || echo "$program is not installed"
    done
    [ -z "$plugin" ] || [ -e "$plugin" ] || echo "$plugin is missing; install divvy-slurm for Slurm $release"
}

check_versions() { # DAEMON
    local found
    found=$("$1" -V 2>/dev/null) || return 0
    [[ $found = *" $release."* ]] || echo "it has $found, but the files are for Slurm $release"
    [ "$(divvy_version)" = "$versions" ] || echo "it has $(divvy_version), but $controller has $versions"
}

check_names() {
    local name
    for name in "$controller" "${nodes[@]}"; do
        getent hosts "$name" >/dev/null || echo "it cannot resolve the name $name"
    done
}

check_users() {
    local member name uid gid home found
    for member in "${members[@]}"; do
        IFS=: read -r name uid gid home <<<"$member"
        found=$(getent passwd "$name" | cut -d: -f3,4)
        if [ -z "$found" ]; then
            echo "the user $name is missing; create it with UID $uid, or remove it from accounts.sh"
        elif [ "$found" != "$uid:$gid" ]; then
            echo "the user $name has the UID and GID $found, but $uid:$gid on $controller"
        fi
    done
    for member in "${probed[@]}"; do
        IFS=: read -r name _ _ home <<<"$member"
        as_member "$member" test -e ||
            echo "$home, the home directory of $name, is not shared with $controller; share it, or remove the user from accounts.sh"
    done
}

check_files() { # FILE...
    local file path sum
    for file in "$@"; do
        path=$(path_of "$file")
        [ -e "$path" ] || continue
        sum=$(checksum <"$path")
        grep -qsx "$sum $file" $records/written ||
            echo "$path was not written by this script, or was edited since; move it away"
    done
}

check_munge_key() {
    local maps
    [ -e $key ] && [ "$(base64 <$key)" != "$munge_key" ] || return 0
    for maps in /proc/[0-9]*/maps; do
        grep -qs libmunge "$maps" || continue
        [ "$(cat "${maps%maps}comm" 2>/dev/null)" = munged ] ||
            echo "its MUNGE key differs from that of $controller, and $(cat "${maps%maps}comm") uses it"
    done | sort -u
}

check_own_queue() {
    local listing
    has_joined && [ -e $records/written ] && return
    if grep -qs '^cluster:' "$yaml"; then
        echo "$yaml already has the key 'cluster'; remove it"
        return
    fi
    divvy queue >/dev/null 2>&1 || return 0 # the login node needs no divvyd
    for listing in queue:jobs service:services book:bookings lease:leases; do
        [[ $(divvy "${listing%:*}" --json) = *"\"${listing#*:}\": []"* ]] && continue
        echo "its own queue still has ${listing#*:}; let them end, or end them:"
        divvy "${listing%:*}" | sed 's/^/    /'
    done
}

check_server() { # NODE
    [ "$(id -u)" = 0 ] || echo "SSH logs in as $(id -un), not as root"
    [ "$(uname -n | cut -d. -f1)" = "$1" ] || echo "its host name is no longer $1"
    divvy status >/dev/null 2>&1 || echo "divvyd does not answer"
    check_programs slurmd
    systemctl cat divvy-slurm-sync >/dev/null 2>&1 || echo "the unit divvy-slurm-sync is missing; install divvy-slurm"
    check_versions slurmd
    check_names
    check_users
    check_files "${node_files[@]}"
    check_munge_key
    check_own_queue
}

check_clock() { # HOST
    local before there
    before=$(date +%s)
    there=$(on "$1" date +%s) || return 0
    if [ "$there" -lt $((before - clock_tolerance)) ] || [ "$there" -gt $(($(date +%s) + clock_tolerance)) ]; then
        echo "its clock differs from that of $controller by $((there - before)) seconds"
    fi
}

# Prints "PORT PID" of a process that listens as srun does, on any unprivileged port. It reads nothing.
listen() { # [FIRST-LAST]
    # shellcheck disable=SC2016  # Perl's variables
    setpriv --reuid=65534 --regid=65534 --clear-groups perl -MIO::Socket::INET -e '
        my ($first, $last) = split /-/, $ARGV[0] || "0-0";
        for my $port (reverse $first .. $last) {
            my $socket = IO::Socket::INET->new(Listen => 128, LocalPort => $port) or next;
            my $pid = fork // exit 1;
            if ($pid) { print $socket->sockport, " $pid\n"; exit }
            close STDOUT;
            sleep 600;
            exit;
        }
        exit 1' "${1:-}" 2>/dev/null
}

# Slurm's daemons may not run yet, so a refusal shows that the path is open, except at the port of `listen`.
check_port() { # NAME PORT LISTENING_PORT
    local error
    # shellcheck disable=SC2016  # expanded there
    error=$(LC_ALL=C timeout 10 bash -c ': <"/dev/tcp/$0/$1"' "$1" "$2" 2>&1) && return
    [[ $2 != "$3" && $error = *refused* ]] || echo "$1:$2"
}

check_ports() { # NAME:PORT:LISTENING_PORT...
    local target closed
    closed=$(for target in "$@"; do
        IFS=: read -ra target <<<"$target"
        check_port "${target[@]}" &
    done | sort | paste -sd' ')
    [ -z "$closed" ] || echo "it cannot connect to $closed; allow all TCP connections between the machines"
}

setting() { settings slurm.conf | sed -n "s/^$1=//Ip" | grep -m 1 . || echo "$2"; } # KEY DEFAULT

ports_of() { # NAME
    [[ " ${nodes[*]} " != *" $1 "* ]] || setting SlurmdPort 6818
    [ "$1" = "$controller" ] || return 0
    setting SlurmctldPort 6817 | cut -d- -f1
    setting AccountingStoragePort 6819
}

# Each machine must reach Slurm's daemons on all others, and an srun that waits there. Warns on descriptor 3.
check_connections() {
    local i port listening pid range machines=("${nodes[@]}") logins=("${hosts[@]}") targets=() pids=()
    [[ " ${nodes[*]} " = *" $controller "* ]] || machines+=("$controller") logins+=('')
    range=$(setting SrunPortRange '')
    for i in "${!machines[@]}"; do
        read -r listening pid < <(on "${logins[i]}" listen "$range")
        pids+=("$pid")
        if [ -z "$pid" ] && on "${logins[i]}" true; then
            echo "Perl cannot listen on ${machines[i]}, so a firewall there may go unnoticed; srun would then hang" >&3
        fi
        for port in $(ports_of "${machines[i]}") "${listening:-${range#*-}}"; do
            targets+=("${machines[i]}:${port:-$unused_port}:${listening:-none}") # without Perl, nothing listens
        done
    done
    for i in "${!machines[@]}"; do
        # shellcheck disable=SC2046  # several targets
        on "${logins[i]}" check_ports $(printf '%s\n' "${targets[@]}" | grep -v "^${machines[i]}:") |
            sed "s/^/${machines[i]}: /"
    done
    for i in "${!machines[@]}"; do
        [ -z "${pids[i]}" ] || on "${logins[i]}" kill "${pids[i]}"
    done
}

sql() { "$(command -v mariadb || echo mysql)" --batch --skip-column-names -e "$1"; }

check_database() {
    local found
    found=$(sql "SELECT 'database $database' FROM information_schema.schemata WHERE schema_name = '$database'
                 UNION SELECT 'user slurm' FROM mysql.user WHERE user = 'slurm'" 2>&1) ||
        echo "root cannot use MariaDB; install and start it ($found)"
    [ -e $records/database ] && return
    grep -E '^(database|user) ' <<<"$found" | sed 's/.*/MariaDB already has the &, which this script did not create/'
    [ -z "$(ls -A $state 2>/dev/null)" ] || echo "$state has the state of another cluster"
}

cpu_layout() { # NODE FILE
    grep -iE "^NodeName=($1|DEFAULT) " "$2" | settings | grep -iE '^(CPUs|Boards|Sockets|SocketsPerBoard|CoresPerSocket|ThreadsPerCore)='
}

has_partition() { settings "$2" | grep -ixF "PartitionName=$1" >/dev/null; } # NAME FILE

# Slurm kills the jobs of a node or partition that leaves, and of a node whose plain GPUs or cores change.
check_running_jobs() {
    local node partition
    [ -e $records/accounts ] && scontrol ping >/dev/null 2>&1 || return 0
    for node in $(scontrol show hostnames "$(squeue -h -t running,suspended -o %N | paste -sd,)" 2>/dev/null | sort -u); do
        if ! grep -q "^NodeName=$node " slurm.conf; then
            echo "jobs run on $node, which slurm.conf no longer has; drain it first"
        elif [ "$(grep "^NodeName=$node " gres.conf)" != "$(grep "^NodeName=$node " $etc/gres.conf)" ]; then
            echo "jobs run on $node, whose GPUs change; drain it first"
        elif [ "$(cpu_layout "$node" slurm.conf)" != "$(cpu_layout "$node" $etc/slurm.conf)" ]; then
            echo "jobs run on $node, whose CPUs change; drain it first"
        fi
    done
    for partition in $(squeue -ah -o %P | tr , '\n' | sort -u); do
        if has_partition "$partition" $etc/slurm.conf && ! has_partition "$partition" slurm.conf; then
            echo "jobs run or wait in the partition $partition, which slurm.conf no longer has; let them end first"
        fi
    done
}

generation() { stat -c %.9Y install.sh; }

settings() { sed 's/#.*//' "$@" | tr -s ' \t' '\n' | sort -u; }

edited_settings() { settings ./*.conf | grep -vxFf <(settings <<<"$generated"); }

# Newly generated files must not undo what an administrator changed in the previous ones. The GPUs are exempt:
# `divvy slurm conf --diff` edits their settings too, and the new files describe them as they are now.
check_edits() {
    [ -s $records/edits ] && [ "$(cat $records/generation)" != "$(generation)" ] || return 0
    grep -vxFf <(settings ./*.conf) $records/edits |
        grep -vxE 'Gres=.*|File=/dev/nvidia.*|Features=divvy_[^,]*|include|.*/divvy-plugin.conf' |
        sed "s|^|these files lack an earlier edit; repeat it, or delete it from $records/edits: |"
}

check_controller() {
    id slurm >/dev/null 2>&1 || echo "the user slurm is missing"
    check_programs slurmctld slurmdbd sacctmgr
    check_versions slurmctld
    check_names
    check_files "${!content[@]}"
    check_database
    check_edits
    check_running_jobs
    [[ " ${nodes[*]} " = *" $controller "* ]] || check_own_queue
}

remove_probes() {
    local member
    for member in "${probed[@]}"; do
        as_member "$member" rm -f
    done
}

# Only a file proves that a directory is shared. It is the one thing that the checks write.
find_members() {
    local name member
    for name in slurm $(sed -n 's/^sacctmgr -i add user Name=\([^ ]*\).*/\1/p' accounts.sh | sort -u); do
        member=$(getent passwd "$name" | cut -d: -f1,3,4,6) || continue
        members+=("$member")
        [ "$name" != slurm ] && as_member "$member" touch && probed+=("$member")
    done
}

# A login that fails is not tried again: sshd and fail2ban lock an address out after a few failures.
check_all() {
    local i all_reached=true
    check_controller | sed "s/^[^ ]/$controller: &/"
    for i in "${!nodes[@]}"; do
        if on "${hosts[i]}" check_server "${nodes[i]}" | sed "s/^[^ ]/${nodes[i]}: &/"; then
            check_clock "${hosts[i]}" 2>/dev/null | sed "s/^/${nodes[i]}: /"
        else
            echo "${nodes[i]}: root cannot log in with SSH without a password"
            all_reached=false
        fi
    done
    ! $all_reached || check_connections 3>&2 2>/dev/null
}

# ---- changes: each can be repeated, and a record precedes what it records ----

write_file() { # FILE OWNER MODE
    local path sum
    path=$(path_of "$1")
    sum=$(base64 -d <<<"${content[$1]}" | checksum)
    install -d -m 755 $etc $records "${path%/*}" || return
    grep -qsx "$sum $1" $records/written || echo "$sum $1" >>$records/written || return
    base64 -d <<<"${content[$1]}" >$records/new && chown "$2" $records/new && chmod "$3" $records/new &&
        mv $records/new "$path"
}

quietly() { # COMMAND... prints its output only if it fails
    local output
    output=$("$@" 2>&1) && return
    echo "$output" >&2
    return 1
}

start() { quietly systemctl enable "$1" && systemctl restart "$1"; }

# The package enables slurmd, which then starts at boot once slurm.conf exists. After a failed run, Slurm would
# allocate GPUs that are still in Divvy's queue.
hold_slurmd() { has_joined || quietly systemctl disable slurmd; }

write_munge_key() {
    if [ "$(base64 2>/dev/null <$key)" != "$munge_key" ]; then
        [ ! -e $key ] || cp -p --backup=numbered $key $key.before-divvy || return
        install -o munge -g munge -m 400 /dev/null $key.new && base64 -d <<<"$munge_key" >$key.new &&
            mv $key.new $key || return
    fi
    # A running munged may still have the old key, also after an interrupted run.
    [ "$(cat $records/munge 2>/dev/null)" = "$(checksum <$key)" ] && munge -n >/dev/null 2>&1 && return
    start munge && checksum <$key >$records/munge
}

prepare_machine() {
    local file
    for file in "${node_files[@]}"; do
        write_file "$file" root 644 || return
    done
    write_munge_key
}

start_controller() {
    umask 077
    write_file slurmdbd.conf slurm 600 || return
    edited_settings >$records/edits
    generation >$records/generation
    touch $records/database &&
        sql "CREATE DATABASE IF NOT EXISTS $database;
             CREATE USER IF NOT EXISTS slurm@localhost IDENTIFIED VIA unix_socket;
             GRANT ALL ON $database.* TO slurm@localhost" &&
        install -d -o slurm -m 755 $state && start slurmdbd || return
    wait_until "slurmdbd does not answer; read journalctl -u slurmdbd" sacctmgr -n show cluster
    start slurmctld || return
    wait_until "slurmctld does not answer; read journalctl -u slurmctld" is_registered
}

is_registered() { sinfo -h && [ -n "$(sacctmgr -nP show cluster format=ControlHost)" ]; }

# Only once, so that later changes with sacctmgr stay. After a failure, some entries exist already.
create_accounts() {
    [ -e $records/accounts ] && return
    (
        sacctmgr() {
            local output
            output=$(command sacctmgr "$@" 2>&1) && return
            grep -qiE 'nothing (new )?(added|modified)|already exist' <<<"$output" && return
            echo "sacctmgr $*: $output" >&2
            exit 1
        }
        # shellcheck source=/dev/null
        . ./accounts.sh
    ) && cp accounts.sh $records/accounts
}

gpu_price() { sed -n 's/^# A GPU is \([0-9]*\) of .*/\1/p' "$1"; }

# Fails if the quotas in the database have changed their meaning.
report_accounts() {
    local commands before
    commands=$(grep -vxFf $records/accounts accounts.sh | grep '^sacctmgr')
    before=$(gpu_price $records/accounts)
    cp accounts.sh $records/accounts
    [ -z "$commands" ] || printf '%s\n' "accounts.sh runs only once, so these new lines were not applied:" "$commands"
    [ "$before" != "$(gpu_price accounts.sh)" ] || return 0
    [[ $(sacctmgr -nP show assoc && sacctmgr -nP show qos) = *@(billing|gres/unit)* ]] || return 0
    echo "A GPU now counts as $(gpu_price accounts.sh) instead of $before in billing and gres/unit. Scale these limits with sacctmgr."
    return 1
}

report_drained_nodes() {
    local node reason
    sinfo -hN -t drain -o '%N %E' | sort -u | while read -r node reason; do
        echo "$node is drained ($reason), and starts no job until: scontrol update nodename=$node state=resume"
    done
}

switch_commands() {
    has_joined && return
    install -d -m 755 "${yaml%/*}" || return
    [ -z "$(tail -c 1 "$yaml" 2>/dev/null)" ] || echo >>"$yaml"
    (umask 022 && echo 'cluster: slurm' >>"$yaml") || return
    if divvy status >/dev/null 2>&1; then # the login node needs no divvyd
        quietly divvy reload || echo "divvyd has not read $yaml again; correct it, and run divvy reload" >&2
    fi
}

join() { # "GPU..." "INDEX,...": the GPUs to give to Slurm, and the plain GPUs
    local late
    if ! has_joined; then
        late=$(check_own_queue)
        [ -z "$late" ] || fail "$late"
        # shellcheck disable=SC2086  # several GPUs
        [ -z "$1" ] || divvy pool $1 slurm || return
        [ -z "$2" ] || echo "gpus: [{gpu: [$2], mode: whole}]" | divvy layout apply - --yes >/dev/null || return
    fi
    switch_commands && install -d -m 755 /var/spool/slurmd && start slurmd && start divvy-slurm-sync
}

node_answers() { sinfo -h -n "$1" -o %T | grep -qxE 'idle|mixed|allocated|completing|drained|draining|reserved|planned|maint'; }

undrained_nodes() {
    [ -e $records/accounts ] && scontrol ping >/dev/null 2>&1 || return 0
    sinfo -hN -o %N | grep -vxFf <(sinfo -hN -t drain -o %N) # %T can hide a drain, as behind "inval"
}

# Slurm drains a node whose old slurmd has answered the new slurmctld, and never resumes it.
resume_if_recounted() { # NODE, which has registered with the new files
    [[ $(sinfo -h -n "$1" -t drain -o %E) = gres/* ]] || return 0
    scontrol update "nodename=$1" state=resume && echo "$1 was resumed; Slurm had drained it while its GPUs changed."
}

stop() { fail "$1 failed. Correct the cause, and run this script again."; }

main() {
    local i file problems undrained hosts=() status=0
    [ $# = 0 ] || fail "this script takes no arguments"
    cd "$(dirname "$0")" || exit
    [ "$(id -u)@$(uname -n | cut -d. -f1)" = "0@$controller" ] || fail "run this script as root on $controller"
    for i in "${!nodes[@]}"; do
        [ "${nodes[i]}" = "$controller" ] && hosts+=('') || hosts+=("${servers[i]}")
    done
    [ ! -e divvy-plugin.conf ] || node_files+=(divvy-plugin.conf) # from the patch that gives Divvy its first GPU
    for file in "${node_files[@]}" slurmdbd.conf; do
        content[$file]=$(base64 <"$file") || exit
    done
    versions=$(divvy_version)
    munge_key=$(base64 2>/dev/null <$key || head -c 128 /dev/urandom | base64)

    trap remove_probes EXIT
    find_members
    problems=$(check_all | awk '/^ / || !seen[$0]++')
    remove_probes
    trap - EXIT
    [ -z "$problems" ] || fail "nothing was changed, because of these problems:"$'\n'"$problems"
    [ -e $records/accounts ] || sed -n 's/^# \(Not carried over\)/\1/p' accounts.sh
    undrained=$(undrained_nodes)

    for i in "${!nodes[@]}"; do
        on "${hosts[i]}" hold_slurmd || stop "Disabling slurmd on ${nodes[i]}"
    done
    on '' prepare_machine || stop "Writing the files on $controller"
    for i in "${!nodes[@]}"; do
        on "${hosts[i]}" prepare_machine || stop "Writing the files on ${nodes[i]}"
    done
    on '' start_controller || stop "Starting the controller"
    create_accounts || stop "Creating the accounts"
    for i in "${!nodes[@]}"; do
        on "${hosts[i]}" join "${joining_gpus[i]}" "${plain_gpus[i]}" || stop "Starting Slurm on ${nodes[i]}"
    done
    switch_commands || stop "Setting 'cluster: slurm' on $controller"
    for i in "${!nodes[@]}"; do
        wait_until "${nodes[i]} is not in service; run divvy slurm check there" node_answers "${nodes[i]}"
        ! grep -qxF "${nodes[i]}" <<<"$undrained" || resume_if_recounted "${nodes[i]}" || status=1
        echo "divvy slurm check on ${nodes[i]}:"
        on "${hosts[i]}" divvy slurm check || status=1
    done
    report_accounts || status=1
    report_drained_nodes
    [ $status = 0 ] || fail "the cluster runs, but the findings above need attention"
    echo "${nodes[*]} now share one queue."
}

main "$@"
