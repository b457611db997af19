openapi: 3.0.3
info:
  title: Divvy
  version: "1"
  description: |
    What divvyd answers on its unix socket, ROOT/run/divvy/divvyd.sock, in HTTP/1.1:

        curl --unix-socket /run/divvy/divvyd.sock http://divvy/v1/jobs

    Programs and plugins can use libdivvy, a small C library: docs/reference/api.md.

    Who calls is told by the kernel (SO_PEERCRED and SO_PEERGROUPS of the connection), never by
    the message. Users act on their own jobs; operators (root, divvyd's own user, and members of
    the group that divvy.yaml names under `operators`) on all jobs and on cards. With a private
    root only its own user and root get in, and both are operators.

    Web pages get 403, whatever they ask: requests with the header Origin or Sec-Fetch-*, and those
    whose Host has a dot and is not 127.0.0.1. Any plain name (divvy, localhost) works, with a port
    or without.

    Within /v1 things are only ever added. Request fields and parameters that divvyd does not know
    are refused; clients must ignore answer fields that they do not know. Sizes are bytes, times
    are microseconds (wall clock since 1970 UTC where the name says wall, CLOCK_BOOTTIME of this
    boot where it says boot), parts of a card are ppm. What is not known is null.

    Writing requests are answered after they are on disk. That of a user whom Divvy has never met
    waits up to 25 seconds for the machine's user directory to tell who that is; a job that cannot be
    charged to anybody without it gets 503. A body has at most 1 MiB; a longer one gets 413 while it
    is still sent, and the connection ends. A request that is not whole after 10 seconds is dropped,
    and so is a connection that is idle for as long. A user who is not an operator has at most 128
    connections. What is no HTTP at all is answered by
    libmicrohttpd, in HTML.
servers:
  - url: http://divvy
    description: any host name without a dot does, and 127.0.0.1
paths:
  /metrics:
    get:
      operationId: getMetrics
      summary: What Prometheus is told (docs/admin/monitoring.md)
      parameters:
        - name: dcgm
          in: query
          description: "1: also the series of dcgm-exporter, as with dcgm_names: on in divvy.yaml"
          schema: {type: string, enum: ["0", "1"]}
      responses:
        "200":
          description: "families that begin with divvy_, and DCGM_FI_ where asked for, in Prometheus' text format 0.0.4"
          content: {text/plain: {schema: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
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
  /v1/health:
    get:
      operationId: getHealth
      summary: How the cards and their slices are, why, and what happened to them
      responses:
        "200":
          description: as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeHealth
      summary: Put cards back to work, or take them out (operators)
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/HealthOrder"}}}
      responses:
        "200":
          description: it is on disk
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/reload:
    post:
      operationId: reload
      summary: Apply a changed divvy.yaml (operators)
      description: |
        An invalid file is refused with 400. Otherwise divvyd finishes the requests in progress and
        closes all connections; new ones are served after the reload. If the file cannot be applied
        on this machine, the previous configuration stays in force, and `GET /v1/daemon` has the
        warning `config_changed` with the reason.
      responses:
        "200":
          description: the reload has started, or the file is unchanged
          content:
            application/json:
              schema:
                type: object
                required: [changed]
                properties:
                  changed: {type: boolean}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases:
    get:
      operationId: listLeases
      summary: What others than jobs have of the cards
      responses:
        "200":
          description: by number
          content:
            application/json:
              schema:
                type: object
                required: [leases]
                properties:
                  leases: {type: array, items: {$ref: "#/components/schemas/Lease"}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: makeLease
      summary: Give a card or a slice to somebody outside the queue (operators, and `lease_users` of divvy.yaml)
      description: |
        Answered when its slice is there, or refused at once. Asked again with the same `kind` and
        `id` of the holder it is the same lease; without `id` each request makes a new one, and
        one whose client leaves before the answer is given back.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LeaseOrder"}}}
      responses:
        "200":
          description: it is on disk, and its slice is there
          content: {application/json: {schema: {$ref: "#/components/schemas/Lease"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/confine:
    post:
      operationId: confineStep
      summary: Keep the caller's own Slurm step from cards that Divvy gives out, but for its own slices
      description: |
        For the start of a job that another scheduler runs: the caller must be a process of its
        step, before the user's code runs. Without a lease of that kind and id all of these cards
        are closed to it. What the scheduler itself has closed stays closed.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LeaseStep"}}}
      responses:
        "200":
          description: it holds from now on
          content:
            application/json:
              schema:
                type: object
                required: [lease, env, isolation, isolation_why]
                properties:
                  lease: {type: integer, nullable: true, description: null where this job has none}
                  env: {type: array, items: {type: string}, description: what its tasks are told}
                  isolation: {type: string, enum: [bpf, v1, none]}
                  isolation_why: {type: string, nullable: true, description: why it is none}
                  other_gpus:
                    type: array
                    description: the GPUs that Divvy leaves to the scheduler
                    items: {type: object, required: [minor, uuid], properties: {minor: {type: integer}, uuid: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/return:
    post:
      operationId: returnLease
      summary: Give back the lease of another scheduler's job; done, too, where it has none
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LeaseKey"}}}
      responses:
        "200":
          description: on disk
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/offers:
    post:
      operationId: offerParts
      summary: Tell which parts another scheduler may give to somebody at any moment (operators, and `lease_users` of divvy.yaml)
      description: |
        For a scheduler that gives out what stands on a list and asks nobody, as a kubelet does. In
        place of what the same kind told before. A slice that is offered is not destroyed. Where a
        new layout has no room for it, it is `leaving` in the inventory: take it off the list,
        then tell the shorter one. Without another request it counts for `for_ms`.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Offer"}}}
      responses:
        "200":
          description: it is on disk
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/{id}:
    get:
      operationId: getLease
      summary: One lease
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: as it is now
          content: {application/json: {schema: {$ref: "#/components/schemas/Lease"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: endLease
      summary: Give it back (operators, who made it, and who it is for); its slice stays for the next
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: on disk
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/{id}/grant:
    get:
      operationId: getGrant
      summary: What its holder is told and may open (operators, who made it, and who it is for)
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: for the start of a program or a container
          content: {application/json: {schema: {$ref: "#/components/schemas/Grant"}}}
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
          description: it is asked to stop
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
      description: |
        A long list is made once for all who ask within ten times the time that it took, a second
        at most. It is never older than the last other answer that the same user got. Of jobs
        that ended, the newest 10000 that match are listed; `older` says that there are more.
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
        - name: details
          in: query
          description: |
            Each job has all that `GET /v1/jobs/{id}` tells, but for its `script`, and for why it
            waits where 64 are in line before it. Such a page may have fewer jobs than `limit`, and
            still a next one.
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
    patch:
      operationId: changeJob
      summary: Change a job that waits, or the time limit of one that runs (its owner, and operators)
      description: |
        The job is as if it had been submitted so, and keeps its place in the queue. The number of
        an array means all of its tasks that wait. Of a running job only `limit_us` can be changed;
        only operators can give it more time than it has.
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobChange"}}}
      responses:
        "200":
          description: it is changed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/again:
    post:
      operationId: submitAgain
      summary: Submit a job once more as it was, running, waiting or ended (its owner)
      description: |
        Without its begin, deadline, dependency and hold, which were about another time.
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/JobAgain"}}}
      responses:
        "201":
          description: it is in the queue, under a new number
          content: {application/json: {schema: {$ref: "#/components/schemas/Submitted"}}}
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
  /v1/events:
    get:
      operationId: listen
      summary: Changes of cards, slices and leases (long poll)
      description: |
        Returns the events after number `after`. If there are none yet, it waits for the next one, or
        until `timeout_ms` is over. Start with `after=0`, then pass the `last` of each answer.

        divvyd keeps only the newest events, and none across a restart. `missed: true` means that
        events after `after` are no longer available: read `/v1/inventory` and `/v1/leases` again,
        then continue from `last`. The answer to `after=0` is always of this kind.

        Event numbers always increase, also across restarts. They may skip values.
      parameters:
        - name: after
          in: query
          description: "number of the last event you have; 0: none"
          schema: {type: integer, minimum: 0, default: 0}
        - name: timeout_ms
          in: query
          description: how long to wait for an event
          schema: {type: integer, minimum: 0, maximum: 60000, default: 60000}
      responses:
        "200":
          description: the new events, oldest first
          content: {application/json: {schema: {$ref: "#/components/schemas/Events"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cancel:
    post:
      operationId: cancelJobs
      summary: End many jobs in one transaction, so that none starts in the room of another
      description: |
        In the order given. Whoever may not end one of them, or is too late for it, finds it in
        `failed`; the others end.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ManyTasks"}}}
      responses:
        "200":
          description: they have been asked to end, and may still be running
          content: {application/json: {schema: {$ref: "#/components/schemas/ManyDone"}}}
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
          description: it has been asked to end, and may still be running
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
        content: {application/json: {schema: {$ref: "#/components/schemas/Requeue"}}}
      responses:
        "200":
          description: it has been asked to end, and then starts again from the queue
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/signal:
    post:
      operationId: signalJob
      summary: Send a signal to what runs of a job (its owner, and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Signal"}}}
      responses:
        "200":
          description: its supervisor has been asked to send it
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
    Requeue:
      type: object
      additionalProperties: false
      properties:
        indices: {type: string, nullable: true, maxLength: 4096, description: as in Tasks}
        hold: {type: boolean, default: false, description: it waits there until it is released}
    Signal:
      type: object
      additionalProperties: false
      required: [signal]
      properties:
        signal:
          type: string
          enum: [HUP, INT, QUIT, USR1, USR2, TERM, CONT, ALRM, URG, WINCH, KILL, STOP, TSTP]
        to:
          type: string
          nullable: true
          enum: [all, programs, shell, null]
          description: >-
            as `signal_to` of a job; null: every process except shells that have no trap for it
        step:
          type: integer
          nullable: true
          minimum: 0
          maximum: 2147483647
          description: "number of a step of srun, from 0: its processes alone"
        indices:
          type: string
          nullable: true
          maxLength: 4096
          description: as in Tasks; without it, the job or all running tasks of the array
    Submitted:
      type: object
      required: [id, note]
      properties:
        id: {type: integer, minimum: 1}
        note:
          type: string
          nullable: true
          description: a remark for the submitter, as that 10G takes a profile with 9.5 GiB
        cards:
          type: array
          items: {type: string}
          description: >-
            where the server has several kinds of card: the kind that the job has, or those of
            which it may get one; empty where all cards are alike, and for a job without a GPU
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
        cards:
          type: array
          items: {type: array, items: {type: string}}
          description: the kinds of card of each of these, as in Submitted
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
      enum: [whole, slices, auto, shared]
      description: what a card may become; shared by several jobs at the same time
    CardChange:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        pool: {$ref: "#/components/schemas/Pool"}
        mode: {$ref: "#/components/schemas/Mode"}
    HealthOrder:
      type: object
      required: [action, gpus]
      additionalProperties: false
      properties:
        action: {type: string, enum: [clear, out], description: "clear: they are well; out: they take no jobs until they are cleared"}
        gpus: {type: array, minItems: 1, items: {type: integer}}
    HealthState:
      type: string
      enum: [ok, unwatched, suspect, degraded, sick, lost]
      description: "sick and lost parts take no jobs"
    Health:
      type: object
      required: [quarantine, resets, cards]
      properties:
        quarantine: {type: boolean, description: "divvy.yaml: sick cards and slices take no jobs"}
        resets: {type: boolean, description: "divvy.yaml: an empty card that needs a reset gets one"}
        cards:
          type: array
          items:
            type: object
            required: [gpu, uuid, state, cause, since_wall_us, reason, cleared_by, takes_jobs, asks,
                       trouble, slices, events]
            properties:
              gpu: {type: integer}
              uuid: {type: string}
              state: {$ref: "#/components/schemas/HealthState"}
              cause: {type: string, nullable: true, description: "xid, ecc, remap_pending, remap_failed, recovery, hot, power, silent, gone, by_hand, unreported, fabric, sxid, retire_pending"}
              since_wall_us: {type: integer, nullable: true}
              reason: {type: string, nullable: true}
              cleared_by: {type: string, nullable: true, description: "the least that clears it"}
              takes_jobs: {type: boolean}
              asks: {type: boolean, description: "it stays in use until somebody clears it or takes it out: too many cards fell ill at once"}
              trouble: {type: string, nullable: true, description: "why it could not be reset"}
              slices:
                type: array
                items:
                  type: object
                  required: [where, state, cause, since_wall_us, reason, cleared_by]
                  properties:
                    where: {type: string, description: "gpu0/2g.20gb@4"}
                    state: {$ref: "#/components/schemas/HealthState"}
                    cause: {type: string, nullable: true}
                    since_wall_us: {type: integer, nullable: true}
                    reason: {type: string, nullable: true}
                    cleared_by: {type: string, nullable: true}
              events:
                type: array
                description: the last 50, the newest first
                items:
                  type: object
                  required: [wall_us, where, gi, kind, number, text, pid, job, user, counts,
                             over_wall_us, over]
                  properties:
                    wall_us: {type: integer}
                    where: {type: string, description: "the card, where the slice is not there any more"}
                    gi: {type: integer, nullable: true, description: "GPU instance"}
                    kind: {type: string, description: as cause}
                    number: {type: integer, description: "of an XID, of errors, or of what the driver asks for"}
                    text: {type: string}
                    pid: {type: integer, nullable: true}
                    job: {type: integer, nullable: true, description: "that ran there"}
                    user: {type: string, nullable: true}
                    counts: {type: boolean, description: "until something clears it"}
                    over_wall_us: {type: integer, nullable: true}
                    over: {type: string, nullable: true, description: "what cleared it, or who"}
    MaintenanceOrder:
      type: object
      additionalProperties: false
      required: [action]
      properties:
        action: {type: string, enum: [begin, end, plan, cancel, try, refuse, pass]}
        gpus: {type: array, maxItems: 64, nullable: true, items: {type: integer, minimum: 0}, description: "begin, plan: these; none: all. try: one that is out; refuse: one that is out, or idle and is taken out; pass: one that was cut, filled and cleared"}
        verify: {type: boolean, default: false, description: "end: cards stay out until they were tried and are put back into their pool"}
        from_wall_us: {type: integer, nullable: true, minimum: 0, maximum: 31556952000000000, description: "plan: when it begins"}
        until_wall_us: {type: integer, nullable: true, minimum: 0, maximum: 31556952000000000, description: "plan: when it ends"}
        reason: {type: string, nullable: true, maxLength: 200, description: "plan: what for; refuse: why"}
        id: {type: integer, nullable: true, minimum: 0, description: "cancel: which plan; try: a held job, which starts on that card now"}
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
              untried: {type: boolean, description: "it is well, and waits to be tried: its end was asked for with verify"}
        planned: {type: array, items: {$ref: "#/components/schemas/MaintenanceWindow"}}
        new:
          type: array
          description: an idle card of each kind that nobody has cut, filled and cleared here with this driver
          items:
            type: object
            required: [gpu, kind]
            properties:
              gpu: {type: integer}
              kind: {type: string, description: "its model and the driver"}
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
        pool: {allOf: [{$ref: "#/components/schemas/Pool"}], nullable: true, description: "only cards of this pool are touched, whatever the file names"}
        wait: {type: boolean, default: false, description: wait for cards that are in use}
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
        label: {type: string, nullable: true, description: "which layout of its file, where that has several"}
        pool: {type: string, nullable: true, description: the pool to whose cards it was limited}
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
        found:
          type: array
          description: cards with slices that another program made, which keep whole jobs away
          items:
            type: object
            required: [gpu, slices]
            properties:
              gpu: {type: integer}
              slices: {type: array, items: {type: string}, description: "addresses: gpu0/2g.20gb@4"}
        gone:
          type: array
          description: slices that another program removed within a day
          items:
            type: object
            required: [address, wall_us]
            properties:
              address: {type: string}
              wall_us: {type: integer}
        pool_warnings:
          type: object
          additionalProperties: {type: string}
          description: the `warning` of each current offer, by its `kind`
        kept:
          type: array
          description: cards of mode slices that keep a layout
          items:
            type: object
            required: [gpu, uuid, slices, restoring, changed, trouble, identities]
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
              changed: {type: boolean, description: another program changed its slices}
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
    LeaseKey:
      type: object
      required: [kind, id]
      additionalProperties: false
      properties:
        kind: {type: string, example: slurm}
        id: {type: string, example: "4711"}
    LeaseStep:
      type: object
      required: [kind, id]
      additionalProperties: false
      properties:
        kind: {type: string, example: slurm}
        id: {type: string, example: "4711"}
        parts: {type: array, maxItems: 128, items: {type: integer, minimum: 0, maximum: 127}, description: "indexes of the lease's parts that this step gets; by default all"}
    Offer:
      type: object
      required: [kind, parts]
      additionalProperties: false
      properties:
        kind: {type: string, example: kubernetes}
        parts: {type: array, maxItems: 1024, items: {type: string}, description: "UUIDs of slices and cards; for a card that is offered in shares also its UUID with `::` after it"}
        warning: {type: string, maxLength: 511, description: shown before a layout change removes an offered part}
        containers:
          type: object
          description: "for metric labels: the containers that share a lease, as NAMESPACE/POD/CONTAINER, by the ID of its holder"
          additionalProperties: {type: array, maxItems: 1024, items: {type: string}}
        for_ms: {type: integer, minimum: 1, maximum: 600000, default: 60000}
    LeaseOrder:
      type: object
      additionalProperties: false
      description: What is wanted, as `part` or as `request`; one of them.
      properties:
        holder:
          type: object
          nullable: true
          additionalProperties: false
          required: [kind]
          description: without it, a lease by hand for nobody who is named
          properties:
            kind: {type: string, maxLength: 16, pattern: "^[a-z0-9-]+$", description: "hand, slurm, kubernetes, vm; slurm and kubernetes have the cards of their pools"}
            id: {type: string, nullable: true, maxLength: 128, description: its number there}
            user: {type: string, nullable: true, maxLength: 32}
            uid: {type: integer, nullable: true, minimum: 0, description: who is charged; none is, without it}
            account: {type: string, nullable: true, maxLength: 64}
            name: {type: string, nullable: true, maxLength: 128, description: of the job or pod}
        part: {type: string, nullable: true, maxLength: 63, description: "gpu3, gpu0/2g.20gb@4"}
        request: {allOf: [{$ref: "#/components/schemas/Request"}], nullable: true}
        card: {type: string, nullable: true, maxLength: 63, description: kinds of card that will do}
        also: {type: array, maxItems: 7, items: {$ref: "#/components/schemas/Request"}, description: "Slurm slices only: further profiles, granted together with `request`; parts are listed in the order of the requests"}
        wait: {type: boolean, default: false, description: "Slurm slices only: if they are not free, the lease is returned in state `waiting` and granted in order of arrival. It is dropped when no GPU has been able to serve it for a minute"}
        expected_us: {type: integer, minimum: 0, description: "Slurm slices only: the job's time limit, used to choose the placement that a waiting lease reserves"}
        until_wall_us: {type: integer, nullable: true, minimum: 1, maximum: 31556952000000000}
        duration_us: {type: integer, nullable: true, minimum: 1, description: "instead of until_wall_us: elapsed time, which setting the clock does not change"}
        end: {type: boolean, default: false, description: its user's programs on it are ended when its time is over; only operators say so for others}
        while:
          type: object
          nullable: true
          additionalProperties: false
          description: it lasts as long as this process or cgroup; one of them
          properties:
            pid: {type: integer, nullable: true, minimum: 1}
            cgroup: {type: string, nullable: true, maxLength: 1024, description: as /proc/PID/cgroup has it}
        reason: {type: string, nullable: true, maxLength: 200}
    Lease:
      type: object
      required: [id, state, holder, reason, by, by_uid, since_wall_us, until_wall_us, charged_wall_us, end, while, part, request, card, parts]
      properties:
        id: {type: integer, minimum: 1}
        state: {type: string, enum: [preparing, held, waiting], description: "waiting: its slice went away, as with a reboot, and is made again"}
        holder:
          type: object
          required: [kind, id, user, uid, account, name]
          properties:
            kind: {type: string}
            id: {type: string, nullable: true}
            user: {type: string, nullable: true}
            uid: {type: integer, nullable: true}
            account: {type: string, nullable: true, description: who is charged}
            name: {type: string, nullable: true}
        reason: {type: string, nullable: true}
        by: {type: string, description: who asked for it}
        by_uid: {type: integer}
        since_wall_us: {type: integer}
        until_wall_us: {type: integer, nullable: true}
        duration_us: {type: integer, nullable: true, description: "if set, until_wall_us moves when the clock is set"}
        charged_wall_us: {type: integer, description: it was paid for up to then}
        overdue: {type: boolean, description: "its time is over, and something still uses it"}
        end: {type: boolean}
        used: {type: boolean, description: "a process of its holder was told of it (/v1/leases/confine)"}
        while:
          type: object
          nullable: true
          properties:
            pid: {type: integer}
            start_ticks: {type: integer}
            boot: {type: string}
            cgroup: {type: string}
        part: {type: string, nullable: true, description: what was named}
        request: {allOf: [{$ref: "#/components/schemas/Request"}], nullable: true}
        card: {type: string, nullable: true}
        parts: {type: array, items: {$ref: "#/components/schemas/Placed"}}
        also: {type: array, items: {$ref: "#/components/schemas/Request"}}
        wait: {type: boolean}
        expected_us: {type: integer, description: "0: no time limit is known"}
        trouble: {type: string, nullable: true, description: why it has no slice}
    Grant:
      type: object
      required: [env, nodes, cdi]
      properties:
        env: {type: array, items: {type: string}, description: "CUDA_VISIBLE_DEVICES=…"}
        nodes:
          type: array
          description: device nodes that it may open
          items:
            type: object
            required: [path, major, minor, write]
            properties:
              path: {type: string}
              major: {type: integer}
              minor: {type: integer}
              write: {type: boolean}
        cdi: {type: array, items: {type: string}, description: "names for a container runtime: divvy/gpu=gpu0:2g.20gb:4"}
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
    JobChange:
      type: object
      minProperties: 1
      description: |
        Keys of JobSpec, with their new values; null is what the job has when the key is not named
        at submission. These can be changed: `account`, `append`, `begin_wall_us`, `card`,
        `cpu_milli`, `deadline_wall_us`, `dependency`, `keep_invalid`, `limit_us`, `mem_bytes`,
        `name`, `nice`, `no_requeue`, `on_end`, `on_start`, `qos`, `request`, `requeue_on_fault`,
        `signal`, `signal_before_us`, `signal_to`, `tell_once`. Of `array` only how many of its tasks
        may run at a time: `%4`, or `%0` for all.
    JobAgain:
      type: object
      description: as JobChange, or empty; `array` names the tasks of an array that are wanted
    JobSpec:
      type: object
      additionalProperties: false
      required: [name, cwd, argv]
      properties:
        name: {type: string, maxLength: 128}
        account: {type: string, maxLength: 64, nullable: true, description: "null: the user's own"}
        qos: {type: string, maxLength: 32, nullable: true, description: "class of jobs; null: the default"}
        nice: {type: integer, minimum: 0, maximum: 2147483645, default: 0, description: it starts after its owner's other jobs that have less}
        request: {$ref: "#/components/schemas/Request"}
        card:
          type: string
          nullable: true
          maxLength: 63
          description: >-
            the kinds of card that it may run on: a100, or a100,h100-80gb. A job gets one model of
            a list; otherwise models are mixed only if no single one has enough GPUs.
            Null: divvy.yaml's default_card, else any
        together: {type: boolean, default: false, description: one task has all slices}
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
        bind: {type: string, nullable: true, enum: [uuid, index, none, null], description: "default: as `bind` in divvy.yaml, else uuid"}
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
        signal_to:
          type: string
          nullable: true
          enum: [all, programs, shell, null]
          default: all
          description: >-
            who gets it: every process; what the script runs (steps of srun, else all but its
            shells); or the script's own shell alone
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
        tell_once:
          type: boolean
          default: false
          description: >-
            of an array, on_start runs with its first task alone and on_end when all have ended, with
            DIVVY_ARRAY_ID, DIVVY_ARRAY_TASKS and DIVVY_ARRAY_FAILED in its environment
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
      required: [card_uuid, gpu, task, kind, whole, compute_ppm, mem_ppm, uuid]
      properties:
        card_uuid: {type: string}
        gpu: {type: integer}
        task: {type: integer}
        kind: {type: string, enum: [card, slice, share]}
        whole: {type: boolean, description: "`kind` is card"}
        compute_ppm: {type: integer}
        mem_ppm: {type: integer}
        mem_bytes: {type: integer, description: "of a share: what is promised of the card's memory"}
        uuid: {type: string, description: "of the slice, or of the whole card; \"\" until it is cut"}
        profile_id: {type: integer}
        profile: {type: string, description: "2g.20gb; of a share: shared.6gb"}
        start: {type: integer, description: first memory unit}
        units: {type: integer}
        gi: {type: integer}
        ci: {type: integer}
        ci_start: {type: integer, description: "of a compute instance that does not fill its GPU instance: first compute slice inside it"}
        ci_slices: {type: integer}
        generation: {type: integer}
        address: {type: string, description: "of a lease's part: gpu0/2g.20gb@4"}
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
        gpu_load_percent: {type: integer, nullable: true, description: "mean activity of its cards and slices; null if one of them does not report it"}
        text: {type: string}
    Clause:
      type: object
      required: [code]
      description: "a part of a reason; later versions may have more codes"
      properties:
        code:
          type: string
          enum: [told, no_room, reserved, next, kept, machine_kept, maintenance, held,
                 held_by_owner, held_by_operator, begins, dependency, dependency_any, array,
                 deadline, limit, over_limit, memory, cpus, jobs, memory_never, cpus_never,
                 memory_asked, cpus_asked, to_start, to_complete, to_fail, to_end, namesake,
                 dropped, no_card, no_card_open, unknown_card, unknown_profile, too_large,
                 few_cards, few_whole, few_alike, few_slices, mode, no_slices, share_memory, busy, busy_alike,
                 one_kind, kind, profiles, nearest, card_free, card_kept, card_fits, card_held,
                 card_health, card_closed, card_mig_on, card_mig_off, card_stuck, card_layout,
                 card_found, card_quarantine, card_reserved, card_promised, card_reset,
                 card_taken, card_shared, card_overused,
                 card_used, card_keeps, card_fixed, card_uncut, card_stays_on,
                 card_stays_off, card_foreign, card_whole, card_passed, others, more_cards,
                 job_before, card_service, job_has, room_by, no_end, no_limit, shorter,
                 starts, expected, made_room, ahead, kept_for, uses, cancelled, requeued, preempted, retried,
                 retried_later, exit_code, signal, out_of_memory, over_share, time_limit, not_started, lost,
                 interrupted, card_failed, slice_gone, program_fault, crowded_out,
                 idle, never, deadline_lost, uncut, reboot,
                 cut_busy, mig_on_busy, mig_off_busy, part_used, cut_never, sum, profile_max, overlap,
                 beside, arrangement, no_profile, ci_size, ci_whole, ci_start, ci_crowded,
                 profile_start, slice_unknown, reset_first, card_ill, card_no_mig, slices_hidden]
        gpu: {type: integer, description: "of gpuN"}
        job: {type: integer, nullable: true, description: "whose it is; null: of others"}
        array_id: {type: integer, description: "present if `job` or `holder` is an unfinished array task"}
        array_index: {type: integer, description: "the index of that task"}
        count: {type: integer, description: "jobs that go before it; tasks; or so many more that are not listed; an exit code, a signal or an XID"}
        asks: {type: integer, description: "in bytes of memory, thousandths of a CPU, or as `limit` says"}
        used: {type: integer}
        max: {type: integer}
        each: {type: integer, description: "for one task"}
        from_wall_us: {type: integer, nullable: true}
        until_wall_us: {type: integer, nullable: true, description: "null: without a time limit, or until it is released"}
        length_us: {type: integer, nullable: true}
        limit:
          type: string
          enum: [compute, memory, cards, slices, running, pending, submits, time]
          description: "what a limit counts: compute and memory in millionths of a card, time in µs"
        scope: {type: string, enum: [account, class, server, long], description: "whose limit; long: of jobs that are neither short nor attached"}
        name: {type: string, nullable: true, description: "of that account or class"}
        user: {type: string, nullable: true}
        rival: {type: string, nullable: true, description: "the limit holds while this user waits"}
        profile: {type: string, nullable: true}
        text: {type: string, nullable: true}
        request: {$ref: "#/components/schemas/Request"}
        card: {type: string, nullable: true, description: "stands beside request, as in a job"}
        together: {type: boolean, description: the same}
        holder:
          type: object
          required: [kind, user, name, pid]
          properties:
            kind: {type: string, enum: [none, job, lease, foreign, unknown]}
            job: {type: integer}
            lease: {type: integer}
            user: {type: string, nullable: true}
            name: {type: string, nullable: true}
            pid: {type: integer, nullable: true}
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
        gid: {type: integer, description: the group of whoever submitted it}
        account: {type: string, nullable: true}
        qos: {type: string, nullable: true, description: class of jobs}
        name: {type: string}
        state: {$ref: "#/components/schemas/State"}
        reason: {type: string, nullable: true, description: "why it waits or ended so, in words"}
        reason_code:
          type: string
          nullable: true
          description: "why it waits or ended so: the code of the first of reason_facts; null: it runs or has completed, or only words are known"
        reason_facts:
          type: array
          nullable: true
          description: "what `reason` says, for programs: first what is the matter, then who has what is missing, and what would help; of one that ended also what `exit` says, where `reason` is null"
          items: {$ref: "#/components/schemas/Clause"}
        asks: {type: string, description: the request in words}
        request: {$ref: "#/components/schemas/Request"}
        card:
          type: string
          nullable: true
          description: "the kinds of card that it may run on, as in a100,h100; null: any"
        together: {type: boolean, description: one task has all slices}
        nice: {type: integer, description: it starts after its owner's other jobs that have less}
        port:
          type: integer
          nullable: true
          description: "a TCP port of this machine that no other job has while this one runs, in its DIVVY_PORT; null: none"
        board:
          type: string
          nullable: true
          description: "the kind of card that it has or had; null: none, or all cards are alike"
        place: {type: array, items: {$ref: "#/components/schemas/Placed"}}
        addresses:
          type: array
          items: {type: string, nullable: true}
          description: "the place in words: gpu0/2g.20gb@4"
        attempt: {type: integer, description: "0: never started"}
        tasks: {type: integer}
        srun_tasks: {type: integer, nullable: true, description: "as submitted; Slurm's --ntasks"}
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
        needs_mem_bytes: {type: integer, nullable: true, description: "what it counts for of the machine's memory, all its tasks together; before it has a place, at least; of one that ended, what it had; null: nothing"}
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
        sharing:
          type: string
          nullable: true
          enum: ["shared, cooperative", "shared, memory held"]
          description: "while it has a share of a card: how that is shared"
        share_used_bytes:
          type: integer
          nullable: true
          description: "what it has of that card's memory; null if the driver does not tell"
        output: {type: string, nullable: true, description: owner and operators only}
        error_output: {type: string, nullable: true, description: "where standard error goes if not to output; owner and operators only"}
        outputs: {type: array, items: {type: string, nullable: true}, description: owner and operators only}
        cwd: {type: string, nullable: true, description: owner and operators only}
        argv: {type: array, nullable: true, items: {type: string}, description: owner and operators only}
        script: {type: string, nullable: true, description: owner and operators only}
    ManyTasks:
      type: object
      additionalProperties: false
      required: [jobs]
      properties:
        jobs:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            type: object
            required: [id]
            properties:
              id: {type: integer, minimum: 1}
              indices: {type: string, description: "tasks of the array that begins with this job, as in 3-9; without it all of them"}
    ManyDone:
      type: object
      required: [done, notes, failed]
      properties:
        done: {type: array, items: {type: integer}}
        notes: {type: array, items: {type: string}}
        failed:
          type: array
          items:
            type: object
            required: [id, code, message]
            properties:
              id: {type: integer}
              code: {type: integer, description: "a negative errno"}
              message: {type: string}
    JobList:
      type: object
      required: [jobs, next]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}
        next: {type: integer, nullable: true, description: "give it as `after` for the next page"}
        older: {type: boolean, description: "there are more than the newest 10000 that ended and match; only these are listed"}
    Held:
      type: object
      description: |
        Card hours: a slice counts with its share of the card (the larger of compute and memory).
        `seen` is the part of `held` in which divvyd looked at the processes there, `idle` the part
        of that without any; null where nothing was seen. `measured` is the part of `seen` and
        `outside` for which the card told how busy it was there (whole cards do, slices of Hopper and later), `busy` that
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
                  outside_card_hours: {type: number, description: "used by programs that were started without Divvy; not in `held`"}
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
        reason_facts:
          type: array
          nullable: true
          description: "what `summary` says, for programs, as in a job"
          items: {$ref: "#/components/schemas/Clause"}
        terms:
          type: array
          items:
            type: object
            required: [what, text]
            properties:
              what: {type: string}
              text: {type: string}
              facts:
                type: array
                nullable: true
                description: "what `text` says, for programs; null: only words are known"
                items: {$ref: "#/components/schemas/Clause"}
        sooner: {type: array, items: {type: string}, description: what would start it sooner}
        ahead:
          type: object
          nullable: true
          required: [own, account, others, first]
          description: "who goes before it by the order, as shares are now; null: it is in no line"
          properties:
            own: {type: integer, description: "jobs of the same user in the same account, where each user has a share"}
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
              job: {type: integer, nullable: true, description: "null: a process that does not belong to a job"}
              lease: {type: integer, description: "the lease's ID, if a lease holds it"}
              user: {type: string, nullable: true}
              name: {type: string, description: of the job or of the process}
              since_wall_us: {type: integer, nullable: true}
              until_wall_us: {type: integer, nullable: true, description: by its time limit at the latest}
              pids: {type: array, items: {type: integer}, description: "of a job first the one that it started as, then those that the driver lists"}
    Status:
      type: object
      required: [version, pid, root, private_root, started_wall_us, driver_version, driver_trouble,
                 directory_trouble, isolation, isolation_why, jobs, expected_starts, node, cards, cards_queue,
                 cards_trouble, warnings]
      properties:
        version: {type: string}
        pid: {type: integer}
        root: {type: string}
        private_root: {type: boolean}
        started_wall_us: {type: integer, nullable: true}
        driver_version: {type: string, nullable: true}
        driver_trouble: {type: string, nullable: true, description: why it does not answer}
        directory_trouble:
          type: string
          nullable: true
          description: what the machine's user directory leaves unanswered; what it said before holds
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
        warnings:
          type: array
          description: >-
            what in the configuration works and is hardly meant, as divvyd --check tells; and
            monitors that were stopped and do not start again
          items: {$ref: "#/components/schemas/Warning"}
    Warning:
      type: object
      required: [code, text]
      properties:
        code: {type: string, description: "stays as it is: time_without_unit, one_user_holds_all, class_never_preempted, rule_never_acts, card_differs, monitor_stopped, card_undecided"}
        text: {type: string, description: a sentence with what would be better}
    Hold:
      type: object
      required: [kind, name, user]
      properties:
        kind: {type: string, enum: [job, lease, foreign, unknown]}
        name: {type: string, description: "of the job; \"\" for a process"}
        user: {type: string, nullable: true}
        job: {type: integer}
        attempt: {type: integer}
        lease: {type: integer, description: "the lease's ID, if kind is lease"}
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
        in_use: {type: boolean, description: "a process that is not a job has it open, or another scheduler offers it: it serves, and is not destroyed for now"}
        adopted: {type: boolean, description: "was there before Divvy, and is never destroyed unless named"}
        health_state: {$ref: "#/components/schemas/HealthState"}
        health_cause: {type: string, nullable: true, description: "as in Health"}
        health_number: {type: integer, description: "of an XID, of errors, or of what the driver asks for"}
        health_since: {type: integer, nullable: true, description: "µs since 1970"}
        health_reason: {type: string, nullable: true}
        hold: {nullable: true, allOf: [{$ref: "#/components/schemas/Hold"}]}
        mem_total_bytes: {type: integer, nullable: true}
        mem_used_bytes: {type: integer, nullable: true}
        load_percent: {type: integer, nullable: true, description: "how much of the time something ran on it, if the card reports it (GPM: Hopper and later)"}
        load_since_boot_us: {type: integer, nullable: true, description: since when that is}
        sram_uncorrected: {type: integer, nullable: true, description: "errors in its own part of the chip that could not be corrected, since the driver was loaded or the card was reset"}
        meters: {$ref: "#/components/schemas/Meters"}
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
        load_percent: {type: integer, description: "its GPU utilization; present if the GPU has several processes and the driver reports it"}
        stranger: {type: boolean, description: "no job, lease or line of divvy.yaml accounts for it; absent when nobody has decided"}
        job: {type: integer, description: "of a stranger: the job that started it, and does not have this card or slice"}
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
      description: a GPU model; null is what the driver does not report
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
        health_state: {$ref: "#/components/schemas/HealthState"}
        health_cause: {type: string, nullable: true, description: "as in Health"}
        health_number: {type: integer, description: "of an XID, of errors, or of what the driver asks for"}
        health_since: {type: integer, nullable: true, description: "µs since 1970"}
        health_reason: {type: string, nullable: true}
        laid_out: {type: boolean, description: "its slices are those of a layout: jobs use them, and cut nothing"}
        no_turn: {type: boolean, description: "its MIG mode changes with a reboot alone; till then it serves as it is"}
        slices_fixed: {type: boolean, description: "only its MIG devices can be listed: they cannot be changed, and placements are inferred"}
        mem_unattributed: {type: boolean, description: "memory can be in use by no listed process (NUMA GPU, container, WSL2)"}
        mig_refused: {type: boolean, description: the driver denied or does not support the last MIG change}
        mode_stays: {type: boolean, description: "its MIG mode cannot change for now; in_the_way says why"}
        changing: {type: boolean, description: its layout is being changed; the slices that stay serve on}
        no_cuts: {type: boolean, description: "a new layout waits for it, or a cut failed: nothing is cut meanwhile"}
        in_the_way: {type: string, nullable: true, description: "why its mode or slices cannot be changed for now: the process that has it open, or what failed"}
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
        mode: {type: string, enum: [whole, slices, auto], description: "whole for a card in mode shared, too: `shared` tells them apart"}
        shared:
          type: object
          nullable: true
          description: "of a card in mode shared, and until the last share of it has ended; else null"
          required: [open, words, memory_held, room_bytes, promised_bytes, shares]
          properties:
            open: {type: boolean, description: "it is in mode shared, and gives new shares"}
            words: {type: string, enum: ["shared, cooperative", "shared, memory held"]}
            memory_held: {type: boolean, description: "the driver refuses a job more than it was promised"}
            room_bytes: {type: integer, description: "memory that can be promised in all"}
            promised_bytes: {type: integer}
            shares:
              type: array
              items:
                type: object
                required: [mem_bytes, hold]
                properties:
                  mem_bytes: {type: integer, description: "what this holder is promised"}
                  used_bytes: {type: integer, nullable: true, description: "what its programs have; null if the driver does not tell"}
                  hold: {nullable: true, allOf: [{$ref: "#/components/schemas/Hold"}]}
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
        signs: {$ref: "#/components/schemas/Signs"}
        meters: {$ref: "#/components/schemas/Meters"}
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
    Events:
      type: object
      required: [events, last, missed]
      properties:
        events: {type: array, items: {$ref: "#/components/schemas/Event"}}
        last: {type: integer, description: "`after` of the next request"}
        missed: {type: boolean, description: "events were lost: read the inventory and the leases again"}
    Event:
      type: object
      description: |
        Fields by kind:

        * `card` (a card changed): gpu, uuid, present, health, pool, mode, mig_now, quarantine
        * `slices` (created or removed on a card): gpu, uuid, created, removed
        * `lease`: lease, change
        * `fault` (reported by the driver or the kernel): gpu, uuid, parts, gi, ci, fault, code, pid
        * `health` (a card or slice has another state): gpu, uuid, part, health_state, health_reason
        * `layout` (a change of layouts was asked for, or is over): outcome
        * `stranger` (a process uses a card or slice that Divvy did not give it): gpu, uuid, parts,
          gi, ci, pid, uid, user, program, job, change
      required: [number, wall_us, kind]
      properties:
        number: {type: integer}
        wall_us: {type: integer, description: when it happened}
        kind: {type: string, enum: [card, slices, lease, fault, health, layout, stranger]}
        gpu: {type: integer, description: N of gpuN}
        uuid: {type: string, description: the card's}
        part: {type: string, description: "the address of the card or slice"}
        health_state: {$ref: "#/components/schemas/HealthState"}
        health_reason: {type: string, nullable: true}
        present: {type: boolean, description: the driver lists the card}
        health: {type: string, description: as in Card}
        pool: {$ref: "#/components/schemas/Pool"}
        mode: {$ref: "#/components/schemas/Mode"}
        mig_now: {type: boolean}
        quarantine: {type: string, nullable: true, description: why it takes no jobs}
        created: {type: array, items: {$ref: "#/components/schemas/EventSlice"}}
        removed: {type: array, items: {$ref: "#/components/schemas/EventSlice"}}
        change: {type: string, description: "granted, lost (its slice disappeared, and Divvy creates it again) or ended. Of a stranger: seen, warned, ended (it was sent SIGTERM) or gone"}
        lease: {$ref: "#/components/schemas/Lease"}
        outcome: {type: string, description: as in Layout}
        parts: {type: array, items: {type: string}, description: "addresses of the affected card or slices"}
        gi: {type: integer, nullable: true, description: "GPU instance; null: the whole card"}
        ci: {type: integer, nullable: true, description: "compute instance; null: all of them"}
        fault: {type: string, description: "xid, ecc, …"}
        code: {type: integer, description: XID number}
        pid: {type: integer, nullable: true, description: the process named in the report}
        uid: {type: integer, nullable: true, description: "of the owner of the process; null: not known"}
        user: {type: string, nullable: true, description: "the name of this user, or the number"}
        program: {type: string, description: as the process calls itself}
        job: {type: integer, nullable: true, description: the job that started it}
    EventSlice:
      type: object
      required: [address, uuid, generation]
      properties:
        address: {type: string}
        uuid: {type: string}
        generation: {type: integer, description: as in Slice}
    Meters:
      type: object
      description: "for monitoring; what the driver does not tell is not there. Ratios are in millionths: what was busy between the last two looks, on Hopper and later"
      properties:
        sm_mhz: {type: integer}
        mem_mhz: {type: integer}
        mem_temperature_c: {type: integer}
        mem_reserved_bytes: {type: integer, description: what the driver keeps for itself}
        mem_load_percent: {type: integer, description: of the time in which memory was read or written}
        encoder_percent: {type: integer}
        decoder_percent: {type: integer}
        energy_mj: {type: integer, description: since the driver was loaded}
        pcie_replays: {type: integer}
        graphics_ppm: {type: integer}
        sm_ppm: {type: integer}
        occupancy_ppm: {type: integer}
        tensor_ppm: {type: integer}
        dram_ppm: {type: integer}
        fp64_ppm: {type: integer}
        fp32_ppm: {type: integer}
        fp16_ppm: {type: integer}
        pcie_sent_bytes: {type: integer, description: in a second}
        pcie_received_bytes: {type: integer, description: in a second}
        ecc_corrected: {type: integer}
        ecc_corrected_lifetime: {type: integer}
        ecc_uncorrected_lifetime: {type: integer}
        retired_pages_sbe: {type: integer}
        retired_pages_dbe: {type: integer}
        nvlink_crc_flit_errors: {type: integer}
        nvlink_crc_data_errors: {type: integer}
        nvlink_replay_errors: {type: integer}
        nvlink_recovery_errors: {type: integer}
        throttle_power_ns: {type: integer}
        throttle_thermal_ns: {type: integer}
        throttle_sync_boost_ns: {type: integer}
        throttle_board_limit_ns: {type: integer}
        throttle_low_utilization_ns: {type: integer}
        throttle_reliability_ns: {type: integer}
        nvlink_bytes: {type: integer, description: "per second, both directions of all links"}
    Signs:
      type: object
      description: "what the driver says of the card's own health; null where it does not"
      required: [ecc_uncorrected, rows_correctable, rows_uncorrectable, remap_pending, remap_failed,
                 recovery, slowdown]
      properties:
        ecc_uncorrected: {type: integer, nullable: true, description: "memory errors that could not be corrected, since the driver was loaded or the card was reset"}
        rows_correctable: {type: integer, nullable: true, description: "rows of memory that were replaced after errors that could be corrected; not told while the card has slices, as the next three"}
        rows_uncorrectable: {type: integer, nullable: true, description: and after errors that could not}
        remap_pending: {type: boolean, nullable: true, description: a row is replaced with the next reset}
        remap_failed: {type: boolean, nullable: true, description: a row could not be replaced}
        recovery: {type: integer, nullable: true, description: "what the driver wants done: 0 nothing, 1 reset, 2 reboot, 3 drain peer-to-peer traffic, 4 drain and reset; from driver 570 on"}
        slowdown: {type: integer, nullable: true, description: "why its clocks are low: bits as nvmlDeviceGetCurrentClocksEventReasons has them"}
        retire_pending: {type: boolean, nullable: true, description: faulty pages are retired with the next reboot}
        fabric: {type: string, nullable: true, description: "NVLink fabric registration: pending, failed or ready"}
        unreported: {type: boolean, nullable: true, description: "neither the driver nor the kernel's log would tell divvyd of an error"}
    Inventory:
      type: object
      required: [taken_boot_us, taken_wall_us, driver_version, from_daemon, cards]
      properties:
        taken_boot_us: {type: integer}
        taken_wall_us: {type: integer}
        driver_version: {type: string}
        cuda_version: {type: string, nullable: true, description: "the newest that the driver runs, as in 12.4"}
        from_daemon: {type: boolean}
        stops_services: {type: boolean, description: "divvy.yaml names monitors that are stopped while a MIG mode is changed"}
        cards: {type: array, items: {$ref: "#/components/schemas/Card"}}
