/*
 * The texts that JSON, piped tables and hook variables were released with. Scripts match them, so
 * this file is frozen: reword a text in standard_texts.c, and add new texts there.
 */
#include "core/messages/texts.h"

/* NOLINTBEGIN(bugprone-suspicious-missing-comma): every row has a designator */

#define AND_MORE "{count? and {count} more}"
#define CAUSE "{previous?: }"
#define CLAIMANT "{job?#{job}|another job}"
#define BORROWED "{requested?{requested:size_up} of }borrowed memory on gpu{gpu}"
#define PERIOD "{from>now? from {from:time}}{until? until {until:time}}"
#define NEIGHBOUR "{holder.id?{holder.id}|unmanaged process {holder.pid}}"
#define HOW_IT_RUNS "{name=mps?under MPS|without the CUDA shim}"
#define HOLDER(verb) "{same_gpu?, |{next_gpu} is {holder?" verb " by |in use}}{holder}"
#define QUEUED_JOB                                                                                 \
    "{previous?, }#{job} ({user}{name? of {name}}, {text}, {request}{from>now?, about "            \
    "{from:date}})"
#define TERM(past, awaited)                                                                        \
    "{later_term?{any_term? or |, }}{same_verb?|{from?begins|waits for} }"                         \
    "{from?{length:minutes} after #{text} " past ": at {from:date}|"                               \
    "#{text} " awaited "{length? and {length:minutes} more}}" AND_MORE
#define LONG_JOBS(rest)                                                                            \
    "{user?{user}'s|all users'} jobs longer than {length:limit} may use {max:gpus} GPU"            \
    "{max=1000000?|s} in total (long_jobs)" rest
#define LONG_JOBS_USE                                                                              \
    " and use {used:gpus}; this one needs {requested:gpus}{requested>max?, so it runs after them}"
#define RECALL(action)                                                                             \
    "must return " BORROWED " for " CLAIMANT "; it will be " action                                \
    " at {until:deadline} unless it is down to {max:size_down}"

static const char *const reasons[REASON_CODES] = {
    /* Causes. */
    [REASON_VERBATIM] = "{previous?; }{text}",
    [REASON_NO_ROOM] = "waits for {request}",
    [REASON_RESERVED] = "waits for {request}",
    [REASON_NEXT] = "{request} can be had: starts next{count?, unless the {count} ahead in {name} "
                    "take{count=1?s} it first}",
    [REASON_GPUS_RESERVED] = "{job?{items} would do, but {items=1?is|are} kept for #{job}|what "
                             "would do is kept for others}",
    [REASON_NODE_RESERVED] = "the machine has room for it now, but that is kept for "
                             "{job?#{job}|scheduled replicas or a booking}",
    [REASON_MAINTENANCE] = "gpu{gpu} would do, but maintenance {from>now?begins there at "
                           "{from:time}|goes on there until {until:time}}",
    [REASON_HELD] = "{text?{text}|held until {until?{until:time}|it is released}}",
    [REASON_HELD_OWNER] = "held until it is released: divvy release {job}",
    [REASON_HELD_OPERATOR] = "held by an operator, who alone can release it",
    [REASON_BEGINS] = "begins at {from:date}",
    [REASON_DEPENDENCY] = "{previous?; }{text}",
    [REASON_DEPENDENCY_ANY] = "{previous?; }{text}",
    [REASON_ARRAY] = "at most {max} tasks of its array run at a time",
    [REASON_DEADLINE] =
        "waits for an earlier place than the next one, about {from:date}: for its deadline "
        "{until:date} it must start by {latest_start:date}, or is cancelled then",
    [REASON_LIMIT] = "waits for a limit: {long_jobs?" LONG_JOBS(
        "{job?, and #{job} goes first|" LONG_JOBS_USE "}") "|{rule}}",
    [REASON_OVER_LIMIT] = "{long_jobs?" LONG_JOBS(
        LONG_JOBS_USE) "|{rule}}"
                       "{limits_submits?; the next one in {retry_in:limit}|"
                       "{limits_pending?; some have to start or be cancelled first|"
                       "{limits_time? at most; say how long it needs with --time|"
                       ": it could never start{long? but as one of those, with --time of at most "
                       "{length:limit}}}}}",
    [REASON_MEMORY] = "waits for {requested:size} of the machine's memory: {free?{free:size}|none} "
                      "of {max:size} is free",
    [REASON_CPUS] = "waits for {requested:cpus} of the machine's CPUs: {free?{free:cpus}|none} of "
                    "{max:cpus} {free>1000?are|is} free",
    [REASON_JOBS] =
        "{used} job{used:s} without a GPU {used=1?is|are} running, the most at once here",
    [REASON_MEMORY_NEVER] =
        "asks for {requested:size} of memory, and this machine has {max:size} for jobs",
    [REASON_CPUS_NEVER] =
        "asks for {requested:cpus} CPUs, and this machine has {max:cpus} for jobs",
    [REASON_MEMORY_ASKED] =
        "this machine has {max:size} of memory for jobs, and this asks for {requested:size}{used? "
        "with --mem and --gpu-mem together, because the GPU uses the machine's memory|{count>1?: "
        "{count} tasks with --mem {each:size}| with --mem}}",
    [REASON_CPUS_ASKED] =
        "this machine has {max:cpus} CPU{max=1000?|s} for jobs, and this asks for "
        "{requested:cpus}{count>1?: {count} tasks with --cpus {each:cpus}| with --cpus}",
    [REASON_TO_START] = TERM("began", "to start"),
    [REASON_TO_COMPLETE] = TERM("began", "to complete"),
    [REASON_TO_FAIL] = TERM("began", "to fail"),
    [REASON_TO_END] = TERM("began", "to end"),
    [REASON_SINGLETON] = TERM("began", "of the same name to end"),
    [REASON_DROPPED] = TERM("was cancelled", "to start"),

    /* Requests that cannot be satisfied. */
    [REASON_NO_GPU] = "{text?{text}|this server has no NVIDIA card}",
    [REASON_NO_GPU_OPEN] = "no card of this server is given to jobs yet; an operator can change "
                           "that: divvy pool gpu0 queue",
    [REASON_UNKNOWN_GPU] =
        "{request.names_gpus?{request.type} is not a GPU in the queue pool; divvy gpus lists the "
        "GPUs|no card here is called {request.type}; there is {item_texts}}",
    [REASON_UNKNOWN_PROFILE] =
        "no card here has {request.profile}{request.splits_instance?; slices that share a larger "
        "one come only from a layout}.{items? {items}}.",
    [REASON_TOO_LARGE] =
        "no card here has {request}: the largest is gpu{gpu}, {text} with {max:size}{barely_more? "
        "({max:mib} MiB for programs, not {barely_more:mib})}. {request.min_bytes?With --gpus, "
        "--gpu-mem is the memory of each GPU|A task cannot use the memory of several cards through "
        "--gpu-mem; for several whole cards: --gpus}",
    [REASON_FEW_GPUS] = "this server has {max} card{max:s} for jobs, not {requested}",
    [REASON_FEW_WHOLE] =
        "{request.constrained?this server has {max} whole GPU{max:s}{request.constraints} for "
        "jobs, not {request.count}|this server gives {max} whole card{max:s}{request.type? called "
        "{request.type}} to jobs, not {request.count}; several slices cannot be used as one card}",
    [REASON_FEW_OF_ONE_TYPE] = "this server gives at most {max} whole card{max:s} of one kind to a "
                               "job, not {request.count} ({items}); a list in --card selects one "
                               "of its models; omit --card to allow a mix",
    [REASON_FEW_SLICES] =
        "this server has room for {max} x {request} at a time ({items}), not {request.count}; ask "
        "for fewer{request.spread?, or leave out --spread, which puts each task on another card}",
    [REASON_MODE] =
        "{request} could come from {items}, but only {request.whole?slices|whole cards} are given "
        "there; an operator can change that: divvy mode gpu{item_gpu} auto",
    [REASON_NO_SLICES] =
        "these cards are only a number, without slices; ask for whole cards, or name their board",
    [REASON_SHARE_MEMORY] = "gpu{gpu} is shared, and a share of it is memory: say how much you "
                            "need with --gpu-mem, as in --gpu-mem 6G; for the whole card: --gpus 1",
    [REASON_MPS_NOT_SHARED] = "--mps needs a shared GPU, and no suitable GPU is in that mode; omit "
                              "--mps, or ask an operator to run: divvy mode gpu{gpu} shared",
    [REASON_SHARE_TOO_LARGE] = "no shared GPU has {requested:size} for an --mps job: the largest, "
                               "gpu{gpu}, has {max:size}; request less memory, or omit --mps",
    [REASON_BUSY] = "waits for {request}{count? ({count} free now)}",
    [REASON_BUSY_ONE_TYPE] = "waits for {request} of one kind{count? ({count} free now)}",
    [REASON_ONE_GPU_TYPE] = ". All tasks of a job run on one kind of card",
    [REASON_GPU_TYPE] = "{count} x {text}",
    [REASON_PROFILES] = "{text}",
    [REASON_NEAREST] =
        " Nearest: --slice {profile}{count? (or say what you need: --gpu-mem {count}G)}.",

    /* The state of one GPU, and holders. */
    [REASON_GPU_FREE] = "{next_gpu} is free",
    [REASON_GPU_RESERVED_FOR_IT] = "{next_gpu} is free and kept for it",
    [REASON_GPU_FITS] = "gpu{gpu}",
    [REASON_GPU_HELD] =
        "{same_gpu?, the longest|{next_gpu}} {holder.id?{until>now?until {until:time}|{until?any "
        "moment now|without a time limit}} ({holder.id}{holder.who? {holder.who}})|has pid "
        "{holder.pid}{holder.name? {holder.name}}, which is no job}" AND_MORE,
    [REASON_GPU_HEALTH] = "{next_gpu} is {text}",
    [REASON_GPU_CLOSED] = "{next_gpu} takes no jobs ({text})",
    [REASON_GPU_MIG_ON] = "{next_gpu} waits for a reset that turns MIG on",
    [REASON_GPU_MIG_OFF] = "{next_gpu} waits for a reset that turns MIG off",
    [REASON_GPU_STUCK] = "{next_gpu} cannot be changed now ({text})",
    [REASON_GPU_LAYOUT] = ". gpu{gpu} keeps the slices of its layout; an operator can change that: "
                          "divvy layout apply",
    [REASON_GPU_FOUND] =
        ". gpu{gpu} has slices that Divvy found and keeps until an operator destroys them",
    [REASON_GPU_QUARANTINE] = "{next_gpu} is in quarantine: {text}",
    [REASON_GPU_RESERVED] = "{next_gpu} is reserved: {text}",
    [REASON_GPU_RESERVED_FOR_OTHER] = "{next_gpu} is kept for a job that waits longer",
    [REASON_GPU_RESET] = "{next_gpu} is waiting for a reset that changes its MIG mode",
    [REASON_GPU_TAKEN] = HOLDER("held"),
    [REASON_GPU_SHARED] = "{next_gpu} is shared and has promised {used:size} of {max:size}",
    [REASON_GPU_OVERUSED] = "{next_gpu} has {used:size} more memory in use than its jobs requested",
    [REASON_GPU_COMPUTE] =
        ", and {used?{used:percent} of its compute is guaranteed to other jobs{rest? "
        "({rest:percent} is reserved for jobs without a guarantee)}|{rest?{rest:percent} of its "
        "compute is reserved for jobs without a guarantee}}",
    [REASON_GPU_UNSCHEDULED] =
        ", and cannot guarantee compute while " NEIGHBOUR " runs there{holder.id? " HOW_IT_RUNS "}",
    [REASON_GPU_GUARANTEED] =
        ", and cannot run a job " HOW_IT_RUNS " while " NEIGHBOUR " has a compute guarantee there",
    [REASON_GPU_NO_MPS] = "{next_gpu} is not accepting MPS jobs ({text})",
    [REASON_GPU_USED] = HOLDER("used") "{count? …}",
    [REASON_GPU_KEEPS_LAYOUT] = "{next_gpu} is keeping the slices of its layout",
    [REASON_GPU_FIXED] = "{next_gpu} is free, but cannot be changed now: {text}",
    [REASON_GPU_RECONFIG_PAUSED] = "{next_gpu} is not to be cut now",
    [REASON_GPU_STAYS_ON] =
        "{next_gpu} is free, but its MIG mode stays on until this machine is rebooted",
    [REASON_GPU_STAYS_OFF] =
        "{next_gpu} is free, but its MIG mode stays off until this machine is rebooted",
    [REASON_GPU_FOREIGN] = "{next_gpu} is free, but has slices that Divvy did not make",
    [REASON_GPU_WHOLE] = "{next_gpu} is free, but only as a whole, and a part of a card is enough",
    [REASON_GPU_PASSED] = "{next_gpu} is free, but kept as it is for a job that goes first",
    [REASON_OTHERS] = "; …",
    [REASON_MORE_GPUS] = "; and {count} more cards",
    [REASON_JOB_BEFORE] = "{previous=job_before?,|;} #{job}{next=job_before?|" AND_MORE
                          " {previous=job_before?go|{count?go|goes}} there first}",
    [REASON_GPU_MAINTENANCE] = "; maintenance on gpu{gpu} until {until:time}",
    [REASON_JOB_HAS] = "; #{job}{user? ({user})} {previous=jobs?runs|has "
                       "{previous=memory?{used:size}|{used:cpus}}} {until>now?until "
                       "{until:time}|{until?and ends any moment now|without a time limit}}",
    [REASON_ROOM_BY] = "{until?; room by {until:time}, when #{job} ends at the latest|; #{job} has "
                       "no time limit, so nobody can say when there is room}",
    [REASON_NO_END] = ": what is in the way has no time limit",
    [REASON_NO_LIMIT] = ", and this has no time limit",
    [REASON_SHORTER] = "; with a time limit of at most {whole_minutes:duration} it could start now",

    /* The details of `divvy why`. */
    [REASON_STARTS] = "about {from:date}, in {from:left} at the latest, if running jobs keep to "
                      "their time limits and no job before it in line asks for the same, on {text}",
    [REASON_EXPECTED] = "about {from:date}, in {from:left}, if running jobs use their whole time "
                        "and nobody else goes first, on {text}",
    [REASON_MADE_ROOM] =
        "{count>1?{count} times, the last }at {from:date}{job? for #{job}{user? of {user}}}",
    [REASON_AHEAD] = QUEUED_JOB AND_MORE,
    [REASON_RESERVED_FOR] = QUEUED_JOB ", which has a reservation there that nobody may delay",
    [REASON_USES] =
        "{previous?; }{holder.id?{until?until {until>now?{until:date}|any moment now}|without a "
        "time limit}: {holder.id}{holder.user? of {holder.user}}{holder.kind=job? "
        "({holder.name})|{holder.name? ({holder.name})}}|no Divvy job: "
        "{holder.name?{holder.name}|a process}{holder.user? of {holder.user}}}{from?{from>now?|, "
        "{from:ago}}}{holder.pid?, pid {holder.pid}}",
    [REASON_NOT_ELIGIBLE] = "not in line as long as that is so",
    [REASON_ATTAINED] = "has had {length:duration} of a card: queue {count}",
    [REASON_CLOSE_GPU] =
        "end what has the card open; or, if it is a service, name it in divvy.yaml under "
        "mode_services: it is stopped for the seconds of a change then",

    /* Warnings to a running job. */
    [REASON_SHARE_WARNING] = "it has {used:size} of gpu{gpu}'s memory and was promised {max:size}; "
                             "it is ended in {until:left} unless it frees some",
    [REASON_IDLE_WARNING] = "idle for {length:duration}: {text}{until?; it {name=requeue?goes back "
                            "to the queue|is ended} in {until:left} unless it begins to use it}",

    /* Why a job ended or was requeued. */
    [REASON_CANCELLED] = "cancelled{user? by {user}}",
    [REASON_REQUEUED] = "requeued{user? by {user}}",
    [REASON_PREEMPTED] = "preempted for #{job}{user? of {user}}{text? ({text})}",
    [REASON_RETRIED] = "{max?retry {count} of {max}|tried again}",
    [REASON_RETRIED_LATER] = "waits, and is tried again every minute",
    [REASON_EXIT_CODE] = CAUSE "exit code {count}",
    [REASON_SIGNAL] = CAUSE "killed by signal {count} ({signal})",
    [REASON_OUT_OF_MEMORY] = CAUSE "it used more memory than its limit",
    [REASON_OVER_SHARE] =
        CAUSE "it had {used:size} of gpu{gpu}'s memory and was promised {max:size}",
    [REASON_TIME_LIMIT] = CAUSE "it reached its time limit{length? of {length:limit}}",
    [REASON_NOT_STARTED] =
        CAUSE "{text?{previous?|it could not be started: }{text}|it could not be started}",
    [REASON_LOST] = CAUSE "{text?{previous?|nobody saw it end: }{text}|nobody saw it end}",
    [REASON_INTERRUPTED] = CAUSE "{text?{text}|it was interrupted}",
    [REASON_GPU_FAILED] = CAUSE "gpu{gpu} failed while it was running{count? (XID {count})}",
    [REASON_SLICE_GONE] =
        CAUSE "{text?{text}|its slice} is gone: another program removed it while it was running",
    [REASON_PROGRAM_FAULT] = CAUSE "its program caused {xid}",
    [REASON_CROWDED_OUT] = CAUSE
    "gpu{gpu} may have run out of memory: #{job} was using {used:size} with a share of {max:size}",
    [REASON_SHIM_BYPASSED] = CAUSE
    "process {count} used gpu{gpu} without the CUDA shim, which this server does not allow",
    [REASON_MPS_FAULT] = CAUSE
    "a client of gpu{gpu}'s MPS server caused a GPU fault, which ends the work of all its clients",
    [REASON_MPS_FAILED] = CAUSE "gpu{gpu}'s MPS server failed: {text}",
    [REASON_IDLE] = CAUSE "it was idle for {length:duration}: {text}",
    [REASON_NEVER] = CAUSE "{text?{text}|a dependency can never be met}",
    [REASON_DEADLINE_LOST] = CAUSE "it could no longer end by its deadline ({until:date})",
    [REASON_RECONFIG_FAILED] = CAUSE "its slices could not be cut: {text}",
    [REASON_REBOOT] = CAUSE "MIG is on after a reboot of this machine: {text}",

    /* Borrowed memory. */
    [REASON_RECALL_REQUEUES] = RECALL("requeued"),
    [REASON_RECALL_ENDS] = RECALL("terminated"),
    [REASON_RECALL_MISSED] = "preempted for " CLAIMANT ": it did not return " BORROWED,
    [REASON_AWAITS_BORROWED] = "waiting for {job?#{job}|other jobs}" AND_MORE " to return " BORROWED
                               "{from?; it starts by {from:deadline}}",

    /* Layouts. */
    [REASON_RECONFIG_BUSY] = "in use: {items}; possible when that ends",
    [REASON_MIG_ON_BUSY] = "in use: {items}; MIG can be turned on when that ends",
    [REASON_MIG_OFF_BUSY] = "in use: {items}; MIG can be turned off when that ends",
    [REASON_GPU_OPENED] = "MIG can be turned {name} when no program has the card open",
    [REASON_ALLOCATION_USED] = "{text} ({holder})",
    [REASON_LAYOUT_IMPOSSIBLE] = "{text}",
    [REASON_SUM] = ": needs {requested} of {max} {name}",
    [REASON_PROFILE_MAX] = ": needs {requested} {profile}, and a card holds at most {max}",
    [REASON_OVERLAP] = ": {text} would have the same memory units",
    [REASON_BESIDE_UNKNOWN_SLICE] = ": the slice at {requested}, of a profile that this version "
                                    "does not know, is left alone, and beside it that does not fit",
    [REASON_ARRANGEMENT] = ": the sums fit, and no arrangement of them does, since each profile "
                           "begins only at its own places",
    [REASON_NO_PROFILE] = "this card has no {name}; {text}{profile?. Nearest: {profile}}",
    [REASON_CI_SIZE] = "{profile} cannot hold a compute instance of {requested} slices",
    [REASON_CI_WHOLE] = "{profile} takes all of its GPU instance and begins at .0",
    [REASON_CI_START] = "{profile} cannot begin at compute slice {requested} of its GPU instance",
    [REASON_CI_CROWDED] =
        "the compute instances of {profile}@{requested} do not fit into it together",
    [REASON_PROFILE_START] = "{profile} cannot begin at {requested}; it begins at {text}",
    [REASON_SLICE_UNKNOWN] = "it has slices of a profile that this version does not know; they are "
                             "left alone, so MIG stays on",
    [REASON_RESET_FIRST] = "{text?{text}|the driver wants a reset of it before anything else}",
    [REASON_GPU_UNHEALTHY] = "the card is {name}{text?: {text}}",
    [REASON_GPU_NO_MIG] = "{text} cannot be cut (no MIG); mode: whole is what it can be",
    [REASON_SLICES_HIDDEN] = "the driver does not list its slices",

    /* Services and bookings. */
    [REASON_KEPT_FOR_SERVICE] = "gpu{gpu} could run it, but the room is reserved for service "
                                "{name}{from>now? from {from:time}}",
    [REASON_SERVICE_GPUS] =
        "; services may use only {max} GPU{max:s} (services.gpus in divvy.yaml)",
    [REASON_SERVICE_TOO_LARGE] =
        "a replica needs {requested} GPUs, but services may use only {max}, so that jobs can still "
        "get a whole GPU; an administrator can raise services.gpus in divvy.yaml",
    [REASON_BESIDE_REPLICAS] = "; it does not fit beside the running services, so one of them must "
                               "stop, sleep or scale down first",
    [REASON_BOOKED] = "gpu{gpu} could run it, but is booked for {name}" PERIOD " (booking {count})",
    [REASON_OWN_BOOKING] = "{previous?; }it may use booking {count}" PERIOD
                           "{length? with a time limit of at most {length:limit}}",
};

static const char *const scopes[SCOPE_LONG + 1] = {
    [SCOPE_ACCOUNT] = "{user?{user} in }{name}",
    [SCOPE_QOS] = "{user?{user} in }class {name}",
    [SCOPE_SERVER] = "{user?{user} on }this server",
    [SCOPE_LONG] =
        "everything over {length:limit} (the rest is kept for shorter and attached jobs)",
};

#define WORTH(of)                                                                                  \
    " may have the " of " of {max:gpus} card{max=1000000?|s} {rival?while {rival} waits|at a "     \
    "time}, has {used:gpus}, and this asks for {requested:gpus}"
#define COUNTED(unit)                                                                              \
    " may have {max} " unit                                                                        \
    "{max:s}{profile? {profile}} at a time, has {used}, and this asks for {requested}"

static const char *const limits[LIMIT_KINDS] = {
    [LIMIT_COMPUTE] = WORTH("compute"),
    [LIMIT_MEMORY] = WORTH("memory"),
    [LIMIT_GPUS] = COUNTED("whole card"),
    [LIMIT_SLICES] = COUNTED("slice"),
    [LIMIT_RUNNING] = " may run {max} job{max:s} at a time and runs {used}",
    [LIMIT_PENDING] = " may have {max} job{max:s} waiting and has {used}",
    [LIMIT_SUBMITS] = " may hand in {max} jobs in {length:limit} and has handed in {used}",
    [LIMIT_TIME] = " may run a job for {max:limit}",
};

static const char *const faults[FAULT_KINDS] = {
    [FAULT_NONE] = "nothing",
    [FAULT_XID] = "XID {number}{xid? ({xid})}",
    [FAULT_SXID] = "SXid {number} (fatal NVSwitch error)",
    [FAULT_ECC] = "{number} memory error{number:s} that could not be corrected",
    [FAULT_RECOVERY] =
        "the driver asks for {action?{action}|something that this Divvy does not know ({number})}",
    [FAULT_FABRIC] = ("its NVLink fabric registration {fabric_failed?failed|is in progress} "
                      "(check nvidia-fabricmanager)"),
    [FAULT_REMAP_PENDING] = "broken rows of its memory are replaced with the next reset",
    [FAULT_REMAP_FAILED] = "its memory is broken, and no rows are left to replace it",
    [FAULT_HOT] = "it is slowed down because it is too hot",
    [FAULT_POWER] = "it is slowed down because its power supply brakes it",
    [FAULT_UNRESPONSIVE] = "it does not answer the driver",
    [FAULT_GONE] = "the driver has lost it",
    [FAULT_MANUAL] = "an administrator took it out",
    [FAULT_UNREPORTED] = "neither the driver nor the kernel's log reports its errors",
    [FAULT_RETIRE_PENDING] = "faulty pages of its memory are retired with the next reboot",
};

static const char *const recoveries[RECOVERY_ACTIONS] = {
    [RECOVERY_NONE] = "nothing",
    [RECOVERY_RESET] = "a reset",
    [RECOVERY_REBOOT] = "a reboot of this machine",
    [RECOVERY_DRAIN_P2P] = "an end of all traffic between it and other cards",
    [RECOVERY_DRAIN_AND_RESET] = "a reset once it is empty",
    [RECOVERY_IMEX_DOMAIN] = "a recovery of its IMEX domain",
    [RECOVERY_BUS_RESET] = "a reset of its PCIe bus",
    [RECOVERY_SYSTEM_REBOOT] = "a reboot of the whole system",
};

static const char *const phrases[PHRASES] = {
    [PHRASE_WAITS] = "waits",
    [PHRASE_WAITS_FOR] = "waits for ",
    [PHRASE_WAITS_FOR_TURN] = "waits for its turn",
    [PHRASE_REQUESTS] = "asks ",
    [PHRASE_DEGRADED] = "a part of it is of no use before a reset: ",
    [PHRASE_SUSPECT] = "programs of {users} people failed on it within a day: ",
    [PHRASE_NO_DRIVER] =
        "no NVIDIA driver here: libnvidia-ml.so.1 was not found; install the driver, or try Divvy "
        "with simulated cards (package divvy-sim): divvy-sim up a100-80gb",
    [PHRASE_NO_GPU_COUNT] = "the NVIDIA driver does not count its cards: ",
    [PHRASE_LOCKED_BY_DAEMON] =
        "{uuid} belongs to another {owner}; stop that one, or put the card into pool off there",
    [PHRASE_CANNOT_LOCK] = "cannot lock a card in {path}{denied?: only an administrator may change "
                           "the cards of this machine; run this as root}",
    [PHRASE_HIDDEN_OPENERS] = "{count} process{count=1?|es} may have the card open and cannot be "
                              "checked; that needs the capability CAP_SYS_PTRACE",
    [PHRASE_OPENERS_BLOCK] =
        "MIG can be turned {mode} once nobody has the card open any more: {openers}",
    [PHRASE_REMEDY] = "this mends it",
    [PHRASE_UNMANAGED_WARNED] = "will be ended in {grace:duration}; its owner was told on "
                                "{terminals} terminal{terminals:s}",
    [PHRASE_NO_MODEL_FITS] = "no board that is known here has such slices",
    [PHRASE_UNKNOWN_MODEL] = "no board of that name or id is known",
    [PHRASE_ALL_GPUS_BUSY] = "all cards are in use",
    [PHRASE_OTHERS_WAIT] = "others wait for a card",
    [PHRASE_ITS_GPU_IS] = "its card is",
    [PHRASE_NO_REASON] = "no reason was told",
    [PHRASE_REQUEST_COLUMN] = "ASKS",
    [PHRASE_GPU_COLUMN] = "CARD",
    [PHRASE_MODEL_COLUMN] = "CARD",
    [PHRASE_GPU_H_COLUMN] = "CARD-H",
    [PHRASE_GPU_HOURS_COLUMN] = "CARD-HOURS",
    [PHRASE_RECONFIGS_COLUMN] = "CUTS",
    [PHRASE_CHECK_COLUMN] = "PROMISE",
    [PHRASE_REQUEST_ROW] = "asks",
    [PHRASE_PLACEMENT_ROW] = "place",
    [PHRASE_GPU_TYPE_ROW] = "card",
    [PHRASE_GPUS_ROW] = "cards",
    [PHRASE_QOS] = "class",
    [PHRASE_GPU] = "card",
    [PHRASE_OVER_GPU_MEMORY] = "its share of a card",
    [PHRASE_OVER_RAM] = "its memory limit",
    [PHRASE_TIME_LIMIT_END] = "its time limit",
    [PHRASE_TIMED_OUT] = "was ended by its time limit",
    [PHRASE_EXIT_UNKNOWN] = "nobody saw it end",
    [PHRASE_SPREAD] = ", on different cards",
    [PHRASE_NOT_ENFORCED] = " (not held here)",
    [PHRASE_ALLOCATED] = " promised",
    [PHRASE_MODE_PENDING] = "; takes no new job, and is {mode} when the last has gone",
    [PHRASE_WILL_RESET] = "the driver resets this card for it",
    [PHRASE_FITS_NO_MODEL] = "fits no board",
    [PHRASE_INSTANCE] = "Divvy",
    [PHRASE_JOB_COUNT] = "{count} jobs",
    [PHRASE_LEFT_OUT] = ": never ran, or used no GPU",
};

const char *const *const released_texts[TEXT_TABLES] = { reasons, scopes,     limits,
                                                         faults,  recoveries, phrases };
/* NOLINTEND(bugprone-suspicious-missing-comma) */
