openapi: 3.0.3
info:
  title: Divvy
  version: "1"
  description: |
    What divvyd answers on its unix socket, ROOT/run/divvy/divvyd.sock, in HTTP/1.1:

        curl --unix-socket /run/divvy/divvyd.sock http://divvy/v1/jobs

    Who calls is told by the kernel (SO_PEERCRED and SO_PEERGROUPS of the connection), never by
    the message. Users act on their own jobs; operators (root, divvyd's own user, and members of
    the group that divvy.yaml names under `operators`) on all jobs and on cards. With a private
    root only its own user and root get in, and both are operators.

    Within /v1 things are only ever added. Request fields and parameters that divvyd does not know
    are refused; clients must ignore answer fields that they do not know. Sizes are bytes, times
    are microseconds (wall clock since 1970 UTC where the name says wall, CLOCK_BOOTTIME of this
    boot where it says boot), parts of a card are ppm. What is not known is null.

    Writing requests are answered after they are on disk. A body has at most 1 MiB. A request that
    is not whole after 10 seconds is dropped, and so is a connection that is idle for as long. A
    user who is no operator has at most 128 connections. What is no HTTP at all is answered by
    libmicrohttpd, in HTML.
servers:
  - url: http://divvy
    description: the host's name does not matter on a unix socket
paths:
  /v1/status:
    get:
      operationId: getStatus
      summary: The daemon, the driver, and how many jobs are in which state
      responses:
        "200":
          description: the daemon as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/inventory:
    get:
      operationId: getInventory
      summary: The cards, their slices, who holds them, and what they can be cut into
      parameters:
        - name: fresh
          in: query
          schema: {type: string, enum: ["true", "false"]}
          description: true asks the driver first; else the cards are as last seen, at most some seconds ago
      responses:
        "200":
          description: all cards, by ordinal
          content: {application/json: {schema: {$ref: "#/components/schemas/Inventory"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/shares:
    get:
      operationId: getShares
      summary: The share tree, what was used, and who goes first
      responses:
        "200":
          description: each account, followed by its users and the accounts below it
          content: {application/json: {schema: {$ref: "#/components/schemas/Shares"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cards/{gpu}:
    patch:
      operationId: setCard
      summary: Pool or mode of a card (operators)
      parameters:
        - {$ref: "#/components/parameters/Gpu"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/CardChange"}}}
      responses:
        "200":
          description: it is so, and on disk
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/maintenance:
    get:
      operationId: getMaintenance
      summary: Where maintenance stands
      responses:
        "200":
          description: as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Maintenance"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeMaintenance
      summary: Begin or end maintenance, plan it, or cancel a plan (operators)
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/MaintenanceOrder"}}}
      responses:
        "200":
          description: it is on disk; ask for it until the phase is away, or none
          content: {application/json: {schema: {$ref: "#/components/schemas/Maintenance"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/layout:
    get:
      operationId: getLayout
      summary: The last change of layouts, and what cards keep
      responses:
        "200":
          description: as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Layout"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeLayout
      summary: Change what cards are cut into (operators)
      description: |
        Answered when the change is on disk; it may go on for long, and goes on when divvyd is
        killed. Ask for it again until its outcome is not open. What can never be is refused at
        once: then its outcome is refused, and the cards say why.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LayoutOrder"}}}
      responses:
        "200":
          description: the change as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Layout"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/layout/stop:
    post:
      operationId: stopLayout
      summary: Call the open change off; what was done of the plan under way is undone (operators)
      responses:
        "200":
          description: it is told to stop
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/usage:
    get:
      operationId: getUsage
      summary: What was handed out on some days, and how much of it lay idle
      parameters:
        - name: by
          in: query
          description: what a line is about
          schema: {type: string, enum: [user, account, profile, card], default: user}
        - name: from
          in: query
          description: the first day, local to the server; default today
          schema: {type: string, format: date}
        - name: to
          in: query
          description: the day after the last; default the day after `from`
          schema: {type: string, format: date}
      responses:
        "200":
          description: a line for each
          content: {application/json: {schema: {$ref: "#/components/schemas/Usage"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/history:
    get:
      operationId: listHistory
      summary: Attempts that ended, in the order in which they did, in pages
      parameters:
        - name: user
          in: query
          description: only of this user, by name
          schema: {type: string, maxLength: 32}
        - name: account
          in: query
          description: only of this account
          schema: {type: string, maxLength: 64}
        - name: from
          in: query
          description: ended at this time or later; microseconds since 1970 UTC
          schema: {type: integer, minimum: 0}
        - name: to
          in: query
          description: ended before this time
          schema: {type: integer, minimum: 0}
        - name: after
          in: query
          description: the `next` of the page before
          schema: {type: integer, minimum: 0}
        - name: limit
          in: query
          schema: {type: integer, minimum: 1, maximum: 10000, default: 10000}
      responses:
        "200":
          description: a page
          content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs:
    get:
      operationId: listJobs
      summary: Jobs by ascending number, in pages; without what only owners see
      parameters:
        - name: user
          in: query
          description: only of this user, by name
          schema: {type: string, maxLength: 32}
        - name: uid
          in: query
          description: only of this user, by number
          schema: {type: integer, minimum: 0, maximum: 4294967294}
        - name: account
          in: query
          description: only of this account
          schema: {type: string, maxLength: 64}
        - name: state
          in: query
          description: |
            States separated by commas; or active (the default), ended, all.
          schema: {type: string}
        - name: after
          in: query
          description: only larger numbers; the `next` of the page before
          schema: {type: integer, minimum: 0}
        - name: limit
          in: query
          schema: {type: integer, minimum: 1, maximum: 10000, default: 10000}
        - name: fold
          in: query
          description: tasks of an array that wait alike are answered as one job, with `indices`
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: a page
          content: {application/json: {schema: {$ref: "#/components/schemas/JobList"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: submitJob
      summary: Queue a job
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
      responses:
        "201":
          description: the job is on disk
          content: {application/json: {schema: {$ref: "#/components/schemas/Submitted"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/batch:
    post:
      operationId: submitJobs
      summary: Queue many jobs in one transaction
      description: |
        Each is checked as if it came alone, and what is wrong with one of them
        refuses all: then there are no `ids`, and `refused` tells which and why.
        A limit that the first of them use up ends it: `ids` has those before.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobBatch"}}}
      responses:
        "200":
          description: those that have a number are on disk
          content: {application/json: {schema: {$ref: "#/components/schemas/SubmittedBatch"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}:
    get:
      operationId: getJob
      summary: One job; its owner and operators see command, directory, output and script as well
      parameters:
        - {$ref: "#/components/parameters/Id"}
      responses:
        "200":
          description: the job as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/wait:
    get:
      operationId: waitForJob
      summary: One job, answered when it has come so far, or when the time is over
      parameters:
        - {$ref: "#/components/parameters/Id"}
        - name: until
          in: query
          description: starting (its supervisor was asked to start it), started (it runs), ended
          schema: {type: string, enum: [starting, started, ended], default: ended}
        - name: timeout_ms
          in: query
          description: then the job is answered as it is; look at its state, and ask again
          schema: {type: integer, minimum: 0, maximum: 60000, default: 60000}
      responses:
        "200":
          description: the job as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/why:
    get:
      operationId: whyJob
      summary: Why a job waits, or how it ended
      parameters:
        - {$ref: "#/components/parameters/Id"}
      responses:
        "200":
          description: the reasons, in words
          content: {application/json: {schema: {$ref: "#/components/schemas/Why"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/cancel:
    post:
      operationId: cancelJob
      summary: End a job, or take it out of the queue (its owner, and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: it has been told to end; it need not be over
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/hold:
    post:
      operationId: holdJob
      summary: Keep a job that waits from starting (its owner, and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: it waits until it is released
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/release:
    post:
      operationId: releaseJob
      summary: Let a job that is held start (its owner, and operators; what an operator holds, operators alone)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: it is in line again
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/requeue:
    post:
      operationId: requeueJob
      summary: End a job that runs and put it back into the queue (its owner, and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: it has been told to end, and starts anew in its turn
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
components:
  parameters:
    Id:
      name: id
      in: path
      required: true
      schema: {type: integer, minimum: 1}
    Gpu:
      name: gpu
      in: path
      required: true
      description: the card's ordinal, N of gpuN
      schema: {type: integer, minimum: 0}
  responses:
    Error:
      description: |
        400 invalid; 403 forbidden; 404 not_found; 405 method; 409 conflict, or already (it had
        ended before); 413 too_large; 429 limit; 500 internal; 503 no_space or unavailable.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
  schemas:
    Error:
      type: object
      required: [error]
      properties:
        error:
          type: object
          required: [code, message]
          properties:
            code:
              type: string
              enum: [invalid, forbidden, not_found, method, conflict, already, too_large, limit,
                     internal, no_space, unavailable]
            message: {type: string, description: "one sentence: what, why, and what would work"}
    Nothing:
      type: object
      additionalProperties: false
    Done:
      type: object
      required: [note]
      properties:
        note: {type: string, nullable: true, description: a remark for the caller}
    Tasks:
      type: object
      additionalProperties: false
      properties:
        indices:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            tasks of the array that begins with this job, as in 3-9; without it, the job or the
            whole array
    Submitted:
      type: object
      required: [id, note]
      properties:
        id: {type: integer, minimum: 1}
        note:
          type: string
          nullable: true
          description: a remark for the submitter, as that 10G takes a profile with 9.5 GiB
    JobBatch:
      type: object
      required: [jobs]
      additionalProperties: false
      properties:
        jobs:
          type: array
          minItems: 1
          maxItems: 256
          items: {$ref: "#/components/schemas/JobSpec"}
        env:
          type: array
          items: {type: string}
          description: the environment of jobs that have none of their own
    SubmittedBatch:
      type: object
      required: [ids, notes, refused]
      properties:
        ids:
          type: array
          items: {type: integer, minimum: 1}
          description: of the first jobs, in their order; all of them, when none was refused
        notes:
          type: array
          items: {type: string, nullable: true}
          description: a remark on each of these, as in Submitted
        refused:
          type: object
          nullable: true
          required: [index, code, message]
          properties:
            index: {type: integer, minimum: 0, description: which of the jobs; later ones were not tried}
            code: {type: integer, description: a negative errno}
            message: {type: string}
    State:
      type: string
      enum: [pending, preparing, starting, running, ending, completed, failed, cancelled, timeout,
             oom, preempted, lost]
    Pool:
      type: string
      enum: ["off", queue, slurm, kubernetes]
      description: who may hand a card out
    Mode:
      type: string
      enum: [whole, slices, auto]
      description: what a card may become
    CardChange:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        pool: {$ref: "#/components/schemas/Pool"}
        mode: {$ref: "#/components/schemas/Mode"}
    MaintenanceOrder:
      type: object
      additionalProperties: false
      required: [action]
      properties:
        action: {type: string, enum: [begin, end, plan, cancel]}
        gpus: {type: array, maxItems: 64, nullable: true, items: {type: integer, minimum: 0}, description: "begin, plan: these; none: all"}
        from_wall_us: {type: integer, nullable: true, minimum: 0, maximum: 31556952000000000, description: "plan: when it begins"}
        until_wall_us: {type: integer, nullable: true, minimum: 0, maximum: 31556952000000000, description: "plan: when it ends"}
        reason: {type: string, nullable: true, maxLength: 200, description: "plan: what for"}
        id: {type: integer, nullable: true, minimum: 0, description: "cancel: which plan"}
    Maintenance:
      type: object
      required: [phase, who, gpus, services_stopped, ending, trouble, holders, out, planned]
      properties:
        phase: {type: string, enum: [none, draining, stopping, waiting, away, returning, starting]}
        who: {type: string, nullable: true}
        gpus: {type: array, items: {type: integer}, description: "while they return, those that have not yet"}
        services_stopped: {type: integer, description: "so many of divvy.yaml's list"}
        ending: {type: boolean, description: its end was asked for}
        trouble: {type: string, nullable: true, description: why it does not go on}
        holders: {type: array, items: {type: string}, description: "draining: who is on the cards; waiting: who has them open"}
        out:
          type: array
          description: cards that did not come back; another end tries them again
          items:
            type: object
            required: [gpu, uuid, why]
            properties:
              gpu: {type: integer}
              uuid: {type: string}
              why: {type: string, description: and what would bring it back}
        planned: {type: array, items: {$ref: "#/components/schemas/MaintenanceWindow"}}
    MaintenanceWindow:
      type: object
      description: |
        No job starts on the cards that might still be there when it begins; when it is over they
        take jobs again.
      required: [id, from_wall_us, until_wall_us, who, reason, begun, gpus, holders]
      properties:
        id: {type: integer, minimum: 1}
        from_wall_us: {type: integer}
        until_wall_us: {type: integer}
        who: {type: string}
        reason: {type: string, nullable: true}
        begun: {type: boolean}
        gpus: {type: array, items: {type: integer}}
        holders: {type: array, items: {type: string}, description: who may still be there when it begins}
    LayoutOrder:
      type: object
      additionalProperties: false
      description: one of text, make and unmake
      properties:
        text: {type: string, nullable: true, maxLength: 524288, description: a layout file}
        file: {type: string, nullable: true, maxLength: 4096, description: "its name, for messages"}
        label: {type: string, nullable: true, maxLength: 256, description: which of its layouts}
        make: {type: string, nullable: true, maxLength: 128, description: "gpu0/2g.20gb@4, or without a place"}
        unmake: {type: string, nullable: true, maxLength: 128, description: address of a slice}
        wait: {type: boolean, default: false, description: for who is in the way}
        agreed: {type: boolean, default: false, description: "idle slices may be destroyed, MIG modes turned"}
        move_idle: {type: boolean, default: false, description: idle slices may be made again elsewhere}
    Layout:
      type: object
      required: [id, who, outcome, reason, wait, changed, step, steps_done, steps, cards, kept, reboots]
      properties:
        id: {type: integer, description: "0: there was no change yet"}
        who: {type: string, nullable: true}
        outcome:
          type: string
          nullable: true
          enum: [open, done, partly, in use, no reset, refused, failed, stopped, needs reboot]
        reason: {type: string, nullable: true}
        wait: {type: boolean}
        changed: {type: integer, description: cards that are done}
        step: {type: string, nullable: true, description: the one that is under way}
        steps_done: {type: integer}
        steps: {type: integer}
        cards:
          type: array
          items:
            type: object
            required: [gpu, uuid, verdict, why, nearest, warning]
            properties:
              gpu: {type: integer}
              uuid: {type: string}
              verdict:
                type: string
                enum: [as wanted, to do, needs reboot, busy, needs reset, unreachable, impossible, invalid]
              why: {type: string, nullable: true}
              nearest: {type: string, nullable: true, description: what would fit}
              warning: {type: string, nullable: true}
        reboots:
          type: array
          description: cards whose new MIG mode is stored and waits for a reboot of the machine
          items:
            type: object
            required: [gpu, uuid, mig, who, steps]
            properties:
              gpu: {type: integer}
              uuid: {type: string}
              mig: {type: boolean, description: the mode that is stored}
              who: {type: string, nullable: true, description: asked for it}
              steps: {type: integer, description: that follow by themselves after the reboot}
        kept:
          type: array
          description: cards of mode slices that keep a layout
          items:
            type: object
            required: [gpu, uuid, slices, restoring, trouble, identities]
            properties:
              gpu: {type: integer}
              uuid: {type: string}
              slices:
                type: array
                items:
                  type: object
                  required: [slice, profile_id, slices, uuid]
                  properties:
                    slice: {type: string, description: "2g.20gb@4"}
                    profile_id: {type: integer}
                    slices: {type: integer}
                    uuid: {type: string}
              restoring: {type: boolean}
              trouble: {type: string, nullable: true, description: why it has not got them back}
              identities:
                type: array
                description: slices whose UUID changed when they were made again
                items:
                  type: object
                  required: [address, old, new]
                  properties:
                    address: {type: string}
                    old: {type: string}
                    new: {type: string}
    Request:
      type: object
      additionalProperties: false
      required: [kind]
      properties:
        kind:
          type: string
          enum: [nothing, cards, slices, need]
          description: |
            nothing: no GPU. cards: `count` whole cards for one task. slices: `count` tasks with a
            slice of `profile` each. need: `count` tasks, each with the smallest thing that has
            `mem_bytes` and `compute_ppm`.
        count: {type: integer, minimum: 0, maximum: 128, default: 1}
        profile: {type: string, maxLength: 31, nullable: true}
        mem_bytes: {type: integer, minimum: 0, default: 0}
        compute_ppm: {type: integer, minimum: 0, maximum: 1000000, default: 0}
        or_7g: {type: boolean, default: false, description: a card's full slice is as good}
        spread: {type: boolean, default: false, description: tasks on different cards}
        exact: {type: boolean, default: false, description: not a byte less than mem_bytes}
    Shares:
      type: object
      required: [half_life_us, shares]
      properties:
        half_life_us: {type: integer, description: "after so long, what was used counts half"}
        shares: {type: array, items: {$ref: "#/components/schemas/Share"}}
    Share:
      type: object
      required: [account, parent, user, inside, depth, weight, share, used_card_us, usage,
                 level_fairness, factor, rank, running_ppm, running, waiting]
      properties:
        account: {type: string}
        parent: {type: string, nullable: true, description: "the account above; null: none"}
        user: {type: string, nullable: true, description: "null: the account itself"}
        inside: {type: string, enum: [users, fifo, las]}
        depth: {type: integer, minimum: 0}
        weight: {type: number, minimum: 0}
        share: {type: number, minimum: 0, description: part among its siblings}
        used_card_us: {type: integer, minimum: 0, description: "card·µs, decayed"}
        usage: {type: number, minimum: 0, description: part of what its siblings used}
        level_fairness: {type: number, nullable: true, description: "share / usage; null: nothing used"}
        factor: {type: number, minimum: 0, description: "1 for whoever goes first"}
        rank: {type: integer, nullable: true, description: "1 goes first; null: nobody is in it yet"}
        running_ppm: {type: integer, minimum: 0, description: of a card as charged}
        running: {type: integer, minimum: 0}
        waiting: {type: integer, minimum: 0}
    JobSpec:
      type: object
      additionalProperties: false
      required: [name, cwd, argv]
      properties:
        name: {type: string, maxLength: 128}
        account: {type: string, maxLength: 64, nullable: true, description: "null: the user's own"}
        qos: {type: string, maxLength: 32, nullable: true, description: "class of jobs; null: the default"}
        request: {$ref: "#/components/schemas/Request"}
        limit_us: {type: integer, minimum: 0, maximum: 315619200000000, default: 0, description: "0: the default limit; ten years at most"}
        argv:
          type: array
          minItems: 1
          maxItems: 4096
          items: {type: string}
          description: with a script, its path and its arguments
        env:
          type: array
          nullable: true
          maxItems: 4096
          items: {type: string}
          description: NAME=value each; 128 KiB at most
        cwd: {type: string, maxLength: 4096, description: absolute}
        output:
          type: string
          nullable: true
          maxLength: 4096
          description: "file for output and error; %j is the job's number, %t the task's"
        script: {type: string, nullable: true, maxLength: 1048576}
        container:
          type: object
          nullable: true
          required: [image]
          additionalProperties: false
          description: it runs in this container; without it, on the host
          properties:
            image: {type: string, minLength: 1, maxLength: 512}
            runtime:
              type: string
              nullable: true
              enum: [podman, apptainer, docker, null]
              description: "null: the first that the machine has; docker only where divvy.yaml allows it"
            args:
              type: array
              nullable: true
              maxItems: 256
              items: {type: string}
              description: more options for the runtime, 16 KiB at most
            env:
              type: array
              nullable: true
              items: {type: string}
              description: names of variables of env that go into the container
        bind: {type: string, nullable: true, enum: [uuid, index, none, null], default: uuid}
        mem_bytes:
          type: integer
          nullable: true
          minimum: 0
          description: a task that uses more memory ends as one; null or 0, no limit
        cpu_milli:
          type: integer
          nullable: true
          minimum: 0
          maximum: 65536000
          description: "CPU time of a task, 1000: that of one CPU; null or 0, no limit"
        signal:
          type: string
          nullable: true
          description: >-
            USR1, INT, …: sent to every process of the job some time before its limit; refused
            without a limit
        signal_before_us: {type: integer, nullable: true, minimum: 0, maximum: 315619200000000, description: "null: 60 seconds"}
        array:
          type: string
          nullable: true
          maxLength: 4096
          description: "as many jobs as it has indices: 0-99%4 (at most 4 at a time), 1,3,5-9:2"
        dependency:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            after, afterok, afternotok, afterany with jobs, as in afterok:41:42_7, or singleton;
            several with , (all) or ? (one of them)
        keep_invalid:
          type: boolean
          default: false
          description: it stays in the queue when its dependency cannot be met any more
        begin_wall_us: {type: integer, nullable: true, minimum: 0, description: it starts no earlier}
        deadline_wall_us:
          type: integer
          nullable: true
          minimum: 0
          description: it has ended by then, or is not started any more
        hold: {type: boolean, default: false, description: it waits until it is released}
        no_requeue: {type: boolean, default: false, description: it is never started a second time}
        error:
          type: string
          nullable: true
          description: file for standard error alone; null, where the output goes
        submit_dir: {type: string, nullable: true, description: "where it was submitted; null, in cwd"}
        srun_tasks:
          type: integer
          nullable: true
          minimum: 0
          maximum: 128
          description: >-
            the command runs once, in the first task, and srun in it starts so many processes by
            default; null or 0, the command runs in every task
        on_start:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            run with sh -c when the job runs, as a job of its own (of the same owner, without a
            card, a minute long at most) that finds DIVVY_EVENT, DIVVY_JOB_ID, DIVVY_STATE and
            more in its environment
        on_end: {type: string, nullable: true, maxLength: 4096, description: the same when it has ended}
        append: {type: boolean, default: false, description: the output file is not emptied first}
        keep_going: {type: boolean, default: false}
        requeue_on_fault:
          type: boolean
          default: false
          description: it goes back to the queue when a card failed under it, five attempts at most
        keep_on_hangup: {type: boolean, default: false}
        attached: {type: boolean, default: false}
        pty: {type: boolean, default: false}
    Placed:
      type: object
      required: [card_uuid, gpu, task, whole, compute_ppm, mem_ppm, uuid]
      properties:
        card_uuid: {type: string}
        gpu: {type: integer}
        task: {type: integer}
        whole: {type: boolean}
        compute_ppm: {type: integer}
        mem_ppm: {type: integer}
        uuid: {type: string, description: "of the slice, or of the whole card; \"\" until it is cut"}
        profile_id: {type: integer}
        profile: {type: string}
        start: {type: integer, description: first memory unit}
        units: {type: integer}
        gi: {type: integer}
        ci: {type: integer}
        generation: {type: integer}
    Exit:
      type: object
      required: [kind, value]
      properties:
        kind:
          type: string
          enum: [none, exited, signaled, oom, timeout, cancelled, not started, lost, interrupted]
        value: {type: integer, description: the exit code, or the signal}
        task: {type: integer, description: the first task that failed}
        ended_boot_us: {type: integer}
        ended_wall_us: {type: integer}
        mem_peak_bytes: {type: integer, nullable: true}
        cpu_us: {type: integer, nullable: true}
        gpu_mem_peak_bytes: {type: integer, nullable: true, description: "most that its processes had on its cards, looked at every 2 s"}
        gpu_load_percent: {type: integer, nullable: true, description: "mean activity of its cards and slices; null where one of them does not tell"}
        text: {type: string}
    Job:
      type: object
      required: [id, user, uid, account, name, state, reason, asks, request, place, addresses,
                 attempt, tasks, limit_us, submit_wall_us, start_wall_us, end_wall_us,
                 expected_start_wall_us, begin_wall_us, deadline_wall_us, hold, array, exit,
                 exit_status, attached, isolation]
      properties:
        id: {type: integer, minimum: 1}
        user: {type: string}
        uid: {type: integer}
        account: {type: string, nullable: true}
        qos: {type: string, nullable: true, description: class of jobs}
        name: {type: string}
        state: {$ref: "#/components/schemas/State"}
        reason: {type: string, nullable: true, description: "why it waits or ended so, in words"}
        asks: {type: string, description: the request in words}
        request: {$ref: "#/components/schemas/Request"}
        place: {type: array, items: {$ref: "#/components/schemas/Placed"}}
        addresses:
          type: array
          items: {type: string, nullable: true}
          description: "the place in words: gpu0/2g.20gb@4"
        attempt: {type: integer, description: "0: never started"}
        tasks: {type: integer}
        limit_us: {type: integer, nullable: true}
        submit_wall_us: {type: integer, nullable: true}
        start_wall_us: {type: integer, nullable: true}
        end_wall_us: {type: integer, nullable: true}
        expected_start_wall_us: {type: integer, nullable: true}
        expected_place: {type: string, nullable: true, description: "where it is expected to start: gpu0/3g.40gb@4"}
        preempted:
          type: object
          nullable: true
          required: [times, wall_us, by, user]
          description: stopped so that others could start; null if it never was
          properties:
            times: {type: integer, description: how many of its attempts; in a history that one}
            wall_us: {type: integer, nullable: true, description: when the last was}
            by: {type: integer, nullable: true, description: the job that the last made room for}
            user: {type: string, nullable: true, description: whose that was}
        begin_wall_us: {type: integer, nullable: true}
        deadline_wall_us: {type: integer, nullable: true}
        hold: {type: string, nullable: true, enum: [user, operator, null]}
        dependency: {type: string, nullable: true, description: "as submitted; only of one job"}
        array:
          type: object
          nullable: true
          required: [id, index, running_max, tasks, indices, all]
          description: the array that it is a task of
          properties:
            id: {type: integer, description: of its first task}
            index: {type: integer}
            running_max: {type: integer, nullable: true}
            tasks: {type: integer, description: "above 1: so many of which this is the first"}
            indices: {type: string, nullable: true, description: theirs}
            all: {type: string, nullable: true, description: "as submitted; only of one job"}
        exit: {nullable: true, allOf: [{$ref: "#/components/schemas/Exit"}]}
        exit_status: {type: integer, nullable: true, description: what `divvy wait` exits with}
        attached: {type: boolean}
        needs_mem_bytes: {type: integer, nullable: true, description: "what it counts for of the machine's memory, all its tasks together; before it has a place, at least; null: nothing"}
        needs_cpu_milli: {type: integer, nullable: true, description: "the same; 1000: one CPU"}
        mem_bytes: {type: integer, nullable: true, description: "limit of each task: as asked for, or what holds by its share of a card"}
        cpu_milli: {type: integer, nullable: true, description: "the same; 1000: the time of one CPU"}
        pids: {type: integer, nullable: true, description: processes and threads of each task}
        cpus: {type: string, nullable: true, description: "where its tasks may run, \"0-7,16\""}
        enforced:
          type: array
          nullable: true
          items: {type: string}
          description: "limits that hold now: memory, cpu, cpus, pids; null: it does not run"
        isolation: {type: string, nullable: true, description: "what keeps it away from other cards"}
        isolation_why: {type: string, nullable: true, description: why that is none}
        output: {type: string, nullable: true, description: owner and operators only}
        outputs: {type: array, items: {type: string, nullable: true}, description: owner and operators only}
        cwd: {type: string, nullable: true, description: owner and operators only}
        argv: {type: array, nullable: true, items: {type: string}, description: owner and operators only}
        script: {type: string, nullable: true, description: owner and operators only}
    JobList:
      type: object
      required: [jobs, next]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}
        next: {type: integer, nullable: true, description: "give it as `after` for the next page"}
    Held:
      type: object
      description: |
        Card hours: a slice counts with its share of the card (the larger of compute and memory).
        `seen` is the part of `held` in which divvyd looked at the processes there, `idle` the part
        of that without any; null where nothing was seen. `measured` is the part of `seen` for which
        the card told how busy it was there (whole cards do, slices of Hopper and later), `busy` that
        time weighted with it, so an hour at 30 % is 0.3; null where nothing was measured.
      required: [parts, asked_card_hours, held_card_hours, compute_card_hours, memory_card_hours,
                 seen_card_hours, idle_card_hours, measured_card_hours, busy_card_hours]
      properties:
        parts: {type: integer, description: slices and whole cards}
        asked_card_hours: {type: number, description: time limit times share}
        held_card_hours: {type: number}
        compute_card_hours: {type: number}
        memory_card_hours: {type: number}
        seen_card_hours: {type: number}
        idle_card_hours: {type: number, nullable: true}
        measured_card_hours: {type: number}
        busy_card_hours: {type: number, nullable: true}
    Usage:
      type: object
      required: [by, from, to, lines]
      properties:
        by: {type: string, enum: [user, account, profile, card]}
        from: {type: string, format: date}
        to: {type: string, format: date, description: not in it}
        lines:
          type: array
          items:
            allOf:
              - $ref: "#/components/schemas/Held"
              - type: object
                required: [key]
                properties:
                  key: {type: string, description: "a user, an account, 2g.20gb or whole, gpu0"}
    History:
      type: object
      required: [jobs, next]
      properties:
        jobs:
          type: array
          items:
            allOf:
              - $ref: "#/components/schemas/Job"
              - type: object
                required: [qos, usage]
                properties:
                  qos: {type: string, nullable: true}
                  usage: {$ref: "#/components/schemas/Held"}
        next: {type: integer, nullable: true, description: "give it as `after` for the next page"}
    Why:
      type: object
      required: [id, summary, terms, sooner, ahead, holders]
      properties:
        id: {type: integer}
        summary: {type: string}
        terms:
          type: array
          items:
            type: object
            required: [what, text]
            properties:
              what: {type: string}
              text: {type: string}
        sooner: {type: array, items: {type: string}, description: what would start it sooner}
        ahead:
          type: object
          nullable: true
          required: [own, account, others, first]
          description: "who goes before it by the order, as shares are now; null: it is in no line"
          properties:
            own: {type: integer, description: "jobs of the same user in the same account, where each has his share"}
            account: {type: integer, description: "others in its account"}
            others: {type: integer, description: "of other accounts"}
            first:
              type: array
              description: the first of them, in their order
              items:
                type: object
                required: [job, user, account, name, expected_start_wall_us]
                properties:
                  job: {type: integer}
                  user: {type: string}
                  account: {type: string}
                  name: {type: string}
                  expected_start_wall_us: {type: integer, nullable: true}
        holders:
          type: array
          description: who has the cards
          items:
            type: object
            required: [where, job, user, name, since_wall_us, until_wall_us, pids]
            properties:
              where: {type: string, description: "gpu0, or gpu0/2g.20gb@4"}
              job: {type: integer, nullable: true, description: "null: a process that is no job's"}
              user: {type: string, nullable: true}
              name: {type: string, description: of the job or of the process}
              since_wall_us: {type: integer, nullable: true}
              until_wall_us: {type: integer, nullable: true, description: by its time limit at the latest}
              pids: {type: array, items: {type: integer}, description: "of a job first the one that it started as, then those that the driver lists"}
    Status:
      type: object
      required: [version, pid, root, private_root, started_wall_us, driver_version, driver_trouble,
                 isolation, isolation_why, jobs, expected_starts, node, cards, cards_queue,
                 cards_trouble]
      properties:
        version: {type: string}
        pid: {type: integer}
        root: {type: string}
        private_root: {type: boolean}
        started_wall_us: {type: integer, nullable: true}
        driver_version: {type: string, nullable: true}
        driver_trouble: {type: string, nullable: true, description: why it does not answer}
        isolation: {type: string, nullable: true}
        isolation_why: {type: string, nullable: true, description: why not more}
        jobs:
          type: object
          description: how many are in each state
          additionalProperties: {type: integer}
        expected_starts:
          type: object
          description: >-
            jobs that were told an expected start and then started, and how far off the first
            word was; those that never started are not among them
          required: [count, late, mean_off_us, p90_off_us, by_size]
          properties:
            count: {type: integer}
            late: {type: integer, description: began more than 10 s later than was said}
            mean_off_us: {type: integer, nullable: true, description: "earlier and later alike; null: none yet"}
            p90_off_us: {type: integer, nullable: true, description: "nine in ten were off by at most this; null: by more than a day, or none yet"}
            by_size:
              type: array
              description: off by at most 10 s, 1 min, 5 min, 15 min, 1 h, 4 h, 1 d; and by more
              items: {type: integer}
        node:
          type: object
          description: of the machine, beside its cards; null is not counted
          required: [mem_bytes, mem_used_bytes, cpu_milli, cpu_used_milli]
          properties:
            mem_bytes: {type: integer, nullable: true, description: what jobs can be given}
            mem_used_bytes: {type: integer, nullable: true, description: "what running ones were given, used or not"}
            cpu_milli: {type: integer, nullable: true, description: "1000: one CPU"}
            cpu_used_milli: {type: integer, nullable: true}
        cards: {type: integer}
        cards_queue: {type: integer, description: in pool queue}
        cards_trouble: {type: integer, description: not healthy, or quarantined}
    Hold:
      type: object
      required: [kind, name, user]
      properties:
        kind: {type: string, enum: [job, foreign, unknown]}
        name: {type: string, description: "of the job; \"\" for a process"}
        user: {type: string, nullable: true}
        job: {type: integer}
        attempt: {type: integer}
        task: {type: integer}
        since_boot_us: {type: integer, nullable: true}
        until_boot_us: {type: integer, nullable: true, description: by its time limit at the latest}
        pid: {type: integer, nullable: true, description: "of a job: its task's first process, null before it has started; else one of the processes that no job owns"}
    Slice:
      type: object
      required: [address, profile, profile_id, gi, ci, start, units, full, uuid, mem_total_bytes,
                 mem_used_bytes]
      properties:
        address: {type: string}
        profile: {type: string}
        profile_id: {type: integer}
        gi: {type: integer}
        ci: {type: integer, nullable: true}
        start: {type: integer, description: first memory unit}
        units: {type: integer, description: memory units}
        ci_profile_id: {type: integer}
        ci_start: {type: integer, description: first compute slice inside the GPU instance}
        ci_slices: {type: integer}
        full: {type: boolean, description: the compute instance fills its GPU instance}
        uuid: {type: string}
        generation: {type: integer, description: "Divvy's own count; MIG UUIDs come back after a re-cut"}
        leaving: {type: boolean, description: "a new layout waits for it to be free: nobody new gets it"}
        adopted: {type: boolean, description: "was there before Divvy, and is never destroyed unless named"}
        hold: {nullable: true, allOf: [{$ref: "#/components/schemas/Hold"}]}
        mem_total_bytes: {type: integer, nullable: true}
        mem_used_bytes: {type: integer, nullable: true}
        load_percent: {type: integer, nullable: true, description: "how much of the time something ran on it, where the card tells (GPM: Hopper and later)"}
        load_since_boot_us: {type: integer, nullable: true, description: since when that is}
    Process:
      type: object
      required: [pid, uid, name]
      properties:
        pid: {type: integer}
        uid: {type: integer, nullable: true}
        name: {type: string}
        start_ticks: {type: integer, description: "field 22 of /proc/PID/stat; 0: not readable"}
        mem_bytes: {type: integer, nullable: true}
        gi: {type: integer, nullable: true}
        ci: {type: integer, nullable: true}
        graphics: {type: boolean}
    Profile:
      type: object
      required: [id, name, slices, units, mem_bytes, starts]
      properties:
        id: {type: integer, description: what nvidia-smi prints}
        name: {type: string}
        slices: {type: integer}
        units: {type: integer}
        mem_bytes: {type: integer, description: "usable; differs by driver"}
        starts: {type: array, items: {type: integer}, description: allowed first memory units}
        index: {type: integer, description: NVML_GPU_INSTANCE_PROFILE_*}
        sms: {type: integer}
        copy_engines: {type: integer}
        decoders: {type: integer}
        encoders: {type: integer}
        jpegs: {type: integer}
        ofas: {type: integer}
        max: {type: integer, description: at most so many on an empty card}
        order: {type: array, items: {type: integer}, description: as the driver itself picks}
        unconfirmed: {type: boolean}
        compute_instances:
          type: array
          items:
            type: object
            required: [id, index, name, slices, sms, max]
            properties:
              id: {type: integer}
              index: {type: integer}
              name: {type: string}
              slices: {type: integer}
              sms: {type: integer}
              max: {type: integer}
    Board:
      description: a GPU model; null is what the driver does not tell
      type: object
      required: [name, units, slices, mem_bytes, profiles]
      properties:
        name: {type: string}
        units: {type: integer, description: memory units}
        slices: {type: integer, description: compute slices}
        mem_bytes: {type: integer, nullable: true}
        activation:
          type: string
          enum: [none, reset, immediate, not told]
          description: how a change of the MIG mode becomes current
        key: {type: string, description: "its board file; \"\" when asked of a driver"}
        sms: {type: integer, nullable: true}
        pci_device_id: {type: integer, nullable: true}
        arch: {type: integer, nullable: true}
        cc_major: {type: integer, nullable: true}
        cc_minor: {type: integer, nullable: true}
        power_idle_mw: {type: integer, nullable: true}
        power_limit_mw: {type: integer, nullable: true}
        copy_engines: {type: integer, nullable: true}
        decoders: {type: integer, nullable: true}
        encoders: {type: integer, nullable: true}
        jpegs: {type: integer, nullable: true}
        ofas: {type: integer, nullable: true}
        reserved_bytes: {type: integer, nullable: true}
        brand: {type: integer, nullable: true}
        cores_per_sm: {type: integer, nullable: true}
        clock_idle_mhz: {type: integer, nullable: true}
        clock_max_mhz: {type: integer, nullable: true}
        clock_memory_mhz: {type: integer, nullable: true}
        temp_slowdown_c: {type: integer, nullable: true}
        temp_shutdown_c: {type: integer, nullable: true}
        pcie_gen: {type: integer, nullable: true}
        pcie_width: {type: integer, nullable: true}
        ecc: {type: boolean, nullable: true}
        fan: {type: boolean, nullable: true}
        min_driver: {type: string, nullable: true}
        unconfirmed: {type: boolean}
        profiles: {type: array, items: {$ref: "#/components/schemas/Profile"}}
    Card:
      type: object
      required: [gpu, uuid, bus_id, health, trouble, board, mig_capable, mig_now, mig_pending, pool,
                 mode]
      properties:
        gpu: {type: integer, description: N of gpuN}
        uuid: {type: string}
        bus_id: {type: string}
        health: {type: string, enum: [ok, lost, unresponsive, reset required, hidden]}
        trouble: {type: string, nullable: true}
        board: {$ref: "#/components/schemas/Board"}
        mig_capable: {type: boolean}
        mig_now: {type: boolean}
        mig_pending: {type: boolean, description: after the next reset}
        index: {type: integer, description: "NVML's at this moment; not stable"}
        minor: {type: integer, nullable: true, description: N of /dev/nvidiaN}
        xid_last: {type: integer, description: "the last XID error seen; 0: none"}
        owners_known: {type: boolean}
        quarantine: {type: string, nullable: true, description: why it takes no jobs}
        laid_out: {type: boolean, description: "its slices are those of a layout: jobs use them, and cut nothing"}
        no_turn: {type: boolean, description: "its MIG mode changes with a reboot alone; till then it serves as it is"}
        no_cuts: {type: boolean, description: "a new layout waits for it: nothing is cut meanwhile"}
        reserved: {type: string, nullable: true, description: why it takes no new jobs for a while}
        planned:
          type: array
          description: "maintenance that is planned of it: the next 4, by when they begin"
          items:
            type: object
            required: [from_wall_us, until_wall_us]
            properties:
              from_wall_us: {type: integer}
              until_wall_us: {type: integer}
        idle_since_boot_us: {type: integer, description: "0: in use, or not known"}
        hold: {nullable: true, allOf: [{$ref: "#/components/schemas/Hold"}]}
        pool: {$ref: "#/components/schemas/Pool"}
        mode: {$ref: "#/components/schemas/Mode"}
        temperature_c: {type: integer, nullable: true}
        power_mw: {type: integer, nullable: true}
        power_limit_mw: {type: integer, nullable: true}
        load_percent: {type: integer, nullable: true}
        compute_mode: {type: integer, nullable: true, description: "NVML's: 0 default, 2 prohibited, 3 exclusive process"}
        app_sm_mhz: {type: integer, nullable: true, description: application clock of the multiprocessors}
        app_mem_mhz: {type: integer, nullable: true, description: and of the memory}
        mem_total_bytes: {type: integer, nullable: true}
        mem_used_bytes: {type: integer, nullable: true}
        numa_node: {type: integer, nullable: true}
        peers:
          type: array
          description: how far the other cards are
          items:
            type: object
            required: [bus_id, nvlinks, path]
            properties:
              bus_id: {type: string}
              nvlinks: {type: integer, description: links that lead there}
              path: {type: integer, description: "nvmlGpuTopologyLevel_t: 0 is nearest"}
        slices: {type: array, nullable: true, items: {$ref: "#/components/schemas/Slice"}}
        processes: {type: array, nullable: true, items: {$ref: "#/components/schemas/Process"}}
    Inventory:
      type: object
      required: [taken_boot_us, taken_wall_us, driver_version, from_daemon, cards]
      properties:
        taken_boot_us: {type: integer}
        taken_wall_us: {type: integer}
        driver_version: {type: string}
        from_daemon: {type: boolean}
        cards: {type: array, items: {$ref: "#/components/schemas/Card"}}
