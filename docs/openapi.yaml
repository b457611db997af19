openapi: 3.0.3
info:
  title: Divvy
  version: "1"
  description: |
    The HTTP/1.1 API that divvyd serves on its Unix socket, ROOT/run/divvy/divvyd.sock:

        curl --unix-socket /run/divvy/divvyd.sock http://divvy/v1/jobs

    Programs and plugins can use libdivvy, a small C library; see docs/reference/api.md.

    The caller is identified by the connection's SO_PEERCRED and SO_PEERGROUPS, never by the
    request. Users can act on their own jobs. Operators (root, the user that runs divvyd, and
    members of the `operators` group in divvy.yaml) can act on all jobs and GPUs. A private instance
    accepts only its owner and root, and both are operators.

    Requests from web pages are rejected with 403. These are requests with an Origin or Sec-Fetch-*
    header, or with a Host that contains a dot and is not 127.0.0.1. Any plain host name, such as
    divvy or localhost, is accepted with or without a port.

    With the header `Divvy-Server-Name: gpu02`, a command that an error or a note suggests has job
    IDs such as gpu02:41. `divvy` sends it for a user who works on another host.

    Changes within /v1 are additive. Unknown request fields and parameters are rejected, and clients
    must ignore unknown response fields. Sizes are in bytes and times in microseconds. Timestamps
    named `wall` count from 1970 UTC, and those named `boot` use CLOCK_BOOTTIME of the current boot.
    Fractions of a GPU are in parts per million (ppm). Unknown values are null. In names, `card` is
    a GPU, `board` is a GPU model, and `part` is a GPU, slice or share.

    Write requests return after the change is on disk. The first one from an unknown user waits up
    to 25 seconds for the user directory; a job that cannot be assigned to an account without it is
    rejected with 503. A request body is limited to 1 MiB; a larger one is rejected with 413 during
    the upload, and the connection is closed. Incomplete requests and idle connections are dropped
    after 10 seconds. A user who is not an operator can keep 128 connections. A further one is closed
    after its response, and a long poll that would have to wait on it gets 429. Input that is not HTTP
    receives an HTML response from libmicrohttpd.
servers:
  - url: http://divvy
    description: Any host name without a dot is accepted, as is 127.0.0.1
paths:
  /metrics:
    get:
      operationId: getMetrics
      summary: Get Prometheus metrics (see docs/admin/monitoring.md)
      parameters:
        - name: dcgm
          in: query
          description: With 1, include dcgm-exporter's series, as the dcgm_names setting does
          schema: {type: string, enum: ["0", "1"]}
      responses:
        "200":
          description: The divvy_ metrics, and the DCGM_FI_ metrics if enabled, in Prometheus text format 0.0.4
          content: {text/plain: {schema: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/status:
    get:
      operationId: getStatus
      summary: Get the status of the daemon and driver, and job counts by state
      responses:
        "200":
          description: The current status
          content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/inventory:
    get:
      operationId: getInventory
      summary: List GPUs with their slices, holders and MIG profiles
      parameters:
        - name: fresh
          in: query
          schema: {type: string, enum: ["true", "false"]}
          description: With true, poll the driver first. Otherwise the data can be a few seconds old
        - name: overview
          in: query
          schema: {type: boolean, default: false}
          description: Add the fields marked "overview", which say what is free and what is idle. Not with `fresh`
      responses:
        "200":
          description: All GPUs, ordered by index
          content: {application/json: {schema: {$ref: "#/components/schemas/Inventory"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/me:
    get:
      operationId: getCaller
      summary: Get the caller's name, role and accounts, and the server's name and time
      responses:
        "200":
          description: The caller, as divvyd identifies it
          content: {application/json: {schema: {$ref: "#/components/schemas/Me"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/shares:
    get:
      operationId: getShares
      summary: Get the fair-share tree with usage and ranks
      responses:
        "200":
          description: Each account, followed by its users and subaccounts
          content: {application/json: {schema: {$ref: "#/components/schemas/Shares"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cards/{gpu}:
    patch:
      operationId: setCard
      summary: Set the pool or mode of a GPU (operators)
      parameters:
        - {$ref: "#/components/parameters/Gpu"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/CardChange"}}}
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/maintenance:
    get:
      operationId: getMaintenance
      summary: Get the maintenance status
      responses:
        "200":
          description: The current state
          content: {application/json: {schema: {$ref: "#/components/schemas/Maintenance"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeMaintenance
      summary: Begin, end or plan maintenance, or cancel a plan (operators)
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/MaintenanceOrder"}}}
      responses:
        "200":
          description: The request is committed. Poll until the phase is `away` or `none`
          content: {application/json: {schema: {$ref: "#/components/schemas/Maintenance"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/health:
    get:
      operationId: getHealth
      summary: Get the health and health events of GPUs and slices
      responses:
        "200":
          description: The current state
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeHealth
      summary: Return GPUs to service or quarantine them (operators)
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/HealthOrder"}}}
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/reload:
    get:
      operationId: getReloadEffect
      summary: Count the waiting jobs that the active configuration has affected (operators)
      responses:
        "200":
          description: The counts
          content:
            application/json:
              schema:
                type: object
                required: [moved_jobs, blocked_jobs]
                properties:
                  moved_jobs: {type: integer, description: Jobs that have got another account or QOS since divvyd was started or reloaded}
                  shortened_jobs: {type: integer, description: Waiting jobs without `--time` that have got a shorter time limit since then}
                  blocked_jobs: {type: integer, description: Waiting jobs that cannot start until they or the configuration are changed}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: reload
      summary: Reload divvy.yaml (operators)
      description: |
        An invalid file is rejected with 400. Otherwise divvyd completes the requests in progress
        and closes all connections; new connections are served after the reload. If the file cannot
        be applied on this host, the previous configuration remains active, and `GET /v1/status`
        reports the warning `config_changed` with the reason.
      responses:
        "200":
          description: The reload has started, or the file is unchanged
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
      summary: List leases
      responses:
        "200":
          description: All leases, ordered by ID
          content:
            application/json:
              schema:
                type: object
                required: [leases]
                properties:
                  leases: {type: array, items: {$ref: "#/components/schemas/Lease"}}
                  unavailable: {type: string, enum: [disk, driver], description: "Present while no lease can be granted, because divvyd cannot write its database or has no response from the driver"}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: makeLease
      summary: Lease a GPU or slice outside the queue (operators and `lease_users`)
      description: |
        The request returns when the slice exists, or is rejected immediately. Repeating it with the
        same holder `kind` and `id` returns the same lease. Without `id`, each request creates a new
        lease, which is released if the client disconnects before the response.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LeaseOrder"}}}
      responses:
        "200":
          description: The lease is committed and its slice exists
          content: {application/json: {schema: {$ref: "#/components/schemas/Lease"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/confine:
    post:
      operationId: confineStep
      summary: Restrict the caller's Slurm step to its own slices on the GPUs that Divvy manages
      description: |
        Call this when a job of another scheduler starts, from a process of the step and before any
        user code runs. If there is no lease with this kind and id, access to all GPUs that Divvy
        manages is denied. Devices that the scheduler has denied remain denied.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LeaseStep"}}}
      responses:
        "200":
          description: The restriction is in effect
          content:
            application/json:
              schema:
                type: object
                required: [lease, env, isolation, isolation_why]
                properties:
                  lease: {type: integer, nullable: true, description: Null if the job has no lease}
                  env: {type: array, items: {type: string}, description: Environment variables for the step's tasks}
                  isolation: {type: string, enum: [bpf, v1, none]}
                  isolation_why: {type: string, nullable: true, description: The reason why there is no isolation}
                  library_path: {type: string, description: "Present for a share: the directory of the CUDA shim, which must come first in the tasks' LD_LIBRARY_PATH"}
                  other_gpus:
                    type: array
                    description: The GPUs that Divvy leaves to the scheduler
                    items: {type: object, required: [minor, uuid], properties: {minor: {type: integer}, uuid: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/shim:
    post:
      operationId: prepareShim
      summary: Limit a pod's container to its leased shares with the CUDA shim
      description: |
        Call this before each start of the container. divvyd creates the container's shim directory,
        with the sum of the leases on each GPU as its limit, and a CDI specification that mounts it.
        Both are removed with the leases. This does not depend on the `shim` setting. The caller must
        be allowed to release the leases.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [container, leases]
              additionalProperties: false
              properties:
                container: {type: string, maxLength: 64, pattern: "^[a-z0-9]+$", description: Chosen by the caller}
                leases: {type: array, minItems: 1, maxItems: 1024, uniqueItems: true, items: {type: integer, minimum: 1}}
      responses:
        "200":
          description: The container may start
          content:
            application/json:
              schema:
                type: object
                required: [cdi]
                properties:
                  cdi: {type: string, description: "The CDI device to add after those of the GPUs: divvy/share=CONTAINER"}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/return:
    post:
      operationId: returnLease
      summary: Release the lease of another scheduler's job; succeeds if there is none
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LeaseKey"}}}
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/defer:
    post:
      operationId: deferLease
      summary: Keep a waiting lease from being granted for 45 seconds, so that its job can be requeued before it starts
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LeaseKey"}}}
      responses:
        "200":
          description: The lease keeps its place. The deferral survives a restart of divvyd.
          content:
            application/json:
              schema:
                type: object
                required: [deferred]
                properties:
                  deferred: {type: boolean, description: "False if there is no such lease, or its job may start or has started"}
        default: {$ref: "#/components/responses/Error"}
  /v1/offers:
    post:
      operationId: offerParts
      summary: Declare the devices that another scheduler can allocate at any time (operators and `lease_users`)
      description: |
        This is for schedulers, such as the kubelet, that allocate from a device list without
        consulting Divvy. The offer replaces the previous one of the same kind and expires after
        `for_ms`. An offered slice is not destroyed. If a new layout has no room for it, the
        inventory marks it as `leaving`; remove it from the scheduler's list, and then send a new
        offer without it. An offer of kind `kubernetes` can also have a GPU's UUID with the suffix
        `::complete`. In mode `auto`, the slices of that GPU that the offer omits are then not
        `adopted`, so leases can replace them.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Offer"}}}
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/{id}:
    get:
      operationId: getLease
      summary: Get a lease
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: The current state
          content: {application/json: {schema: {$ref: "#/components/schemas/Lease"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: endLease
      summary: End a lease and keep its slice for reuse (operators, creator and holder)
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/leases/{id}/grant:
    get:
      operationId: getGrant
      summary: Get the environment and devices of a lease (operators, creator and holder)
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: The settings needed to start a program or container
          content: {application/json: {schema: {$ref: "#/components/schemas/Grant"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/bookings:
    get:
      operationId: listBookings
      summary: List bookings
      responses:
        "200":
          description: All bookings, ordered by their next start
          content: {application/json: {schema: {$ref: "#/components/schemas/Bookings"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: makeBooking
      summary: Book whole GPUs or slices (operators, and other users within `bookings` in divvy.yaml)
      description: A conflict is refused with status 409, and the message names the next free time.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/BookingRequest"}}}
      responses:
        "200":
          description: The booking is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Booking"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/bookings/{id}:
    patch:
      operationId: changeBooking
      summary: Extend, shorten or move a booking, or skip a week (operators, creator and holder)
      description: >-
        A change that adds time is checked like a new booking, and a conflict is refused with status 409.
        A refused change has no effect.
      parameters: [{$ref: "#/components/parameters/Id"}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/BookingChange"}}}
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Booking"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: cancelBooking
      summary: Cancel a booking with all its occurrences; its jobs keep running (operators, creator and holder)
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/services:
    get:
      operationId: listServices
      summary: List services
      responses:
        "200":
          description: All services, ordered by name
          content: {application/json: {schema: {$ref: "#/components/schemas/Services"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: applyService
      summary: Create or update a service (operators and `services.users`)
      description: |
        Presets are a feature of the `divvy` command, so the spec must be complete. An update replaces
        the replicas one at a time, unless only `replicas`, `at`, `drain_us`, `spread`, `listen`,
        `sleep_after_us`, `model`, the path of `keys` or `affinity` differ. The owner and root can update a
        service. An operator can post the spec that they have read, with other `replicas`, `at`,
        `drain_us`, `spread` or `sleep_after_us`. A rejected request changes nothing.
      parameters:
        - name: replace
          in: query
          description: Update the service if it exists, instead of failing with 409
          schema: {type: boolean, default: false}
        - name: gap
          in: query
          description: As in ServiceUpdate
          schema: {type: boolean, default: false}
        - name: force
          in: query
          description: As in ServiceUpdate
          schema: {type: boolean, default: false}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ServiceSpec"}}}
      responses:
        "200":
          description: The change is committed, and replicas follow in the background
          content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/services/{name}:
    get:
      operationId: getService
      summary: Get a service
      parameters: [{$ref: "#/components/parameters/ServiceName"}]
      responses:
        "200":
          description: The current state
          content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: removeService
      summary: Drain, stop and delete a service (owner and operators)
      parameters: [{$ref: "#/components/parameters/ServiceName"}]
      responses:
        "200":
          description: The service is `removing`, and disappears when its last job has ended
          content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/services/{name}/addresses:
    get:
      operationId: getServiceAddresses
      summary: Get the addresses at which a service accepts requests (owner and operators)
      parameters: [{$ref: "#/components/parameters/ServiceName"}]
      responses:
        "200":
          description: The endpoint, the links and the ready replicas
          content: {application/json: {schema: {$ref: "#/components/schemas/ServiceAddresses"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/services/{name}/scale:
    post:
      operationId: scaleService
      summary: Set the number of replicas (owner and operators)
      parameters: [{$ref: "#/components/parameters/ServiceName"}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ServiceScale"}}}
      responses:
        "200":
          description: The change is committed, and replicas follow in the background
          content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/services/{name}/restart:
    post:
      operationId: restartService
      summary: Replace the replicas one at a time, or resume a stopped service (owner and operators)
      parameters: [{$ref: "#/components/parameters/ServiceName"}]
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/ServiceUpdate"}}}
      responses:
        "200":
          description: The change is committed, and replicas follow in the background
          content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/services/{name}/undo:
    post:
      operationId: undoService
      summary: Return to the spec before the last update, but keep the API keys (owner and operators)
      parameters: [{$ref: "#/components/parameters/ServiceName"}]
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/ServiceUpdate"}}}
      responses:
        "200":
          description: The change is committed, and replicas follow in the background
          content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/services/{name}/stop:
    post:
      operationId: stopService
      summary: Drain and stop the replicas and the endpoint, and keep the service (owner and operators)
      parameters: [{$ref: "#/components/parameters/ServiceName"}]
      responses:
        "200":
          description: The change is committed, and replicas follow in the background
          content: {application/json: {schema: {$ref: "#/components/schemas/Service"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/vgpus:
    get:
      operationId: listVgpus
      summary: List the GPUs under NVIDIA's vGPU manager, with their vGPUs and types
      responses:
        "200":
          description: The current state
          content: {application/json: {schema: {$ref: "#/components/schemas/VgpuList"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeVgpus
      summary: Create, remove, apply or restore vGPUs (operators)
      description: |
        The request returns when the change has ended, which can take minutes if virtual functions or
        the MIG mode change. It is checked as a whole: if one GPU refuses, none is changed. A started
        change continues if the client disconnects or divvyd is killed, and is rolled back if a step fails.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/VgpuRequest"}}}
      responses:
        "200":
          description: The outcome, including a refusal or a failure
          content: {application/json: {schema: {$ref: "#/components/schemas/VgpuResult"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/vgpus/plan:
    post:
      operationId: planVgpus
      summary: Show what a vGPU request would change
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/VgpuRequest"}}}
      responses:
        "200":
          description: The steps, or the refusal
          content: {application/json: {schema: {$ref: "#/components/schemas/VgpuResult"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/layout:
    get:
      operationId: getLayout
      summary: Get the latest layout change and the persistent layouts
      responses:
        "200":
          description: The current state
          content: {application/json: {schema: {$ref: "#/components/schemas/Layout"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: changeLayout
      summary: Change the layout of GPUs (operators)
      description: |
        The request returns when it is committed. The change can take a long time, and resumes if
        divvyd is killed. Poll until `outcome` is no longer `open`. An infeasible layout immediately
        has the outcome `refused`, with the reasons in `cards`.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/LayoutOrder"}}}
      responses:
        "200":
          description: The current state of the change
          content: {application/json: {schema: {$ref: "#/components/schemas/Layout"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/layout/stop:
    post:
      operationId: stopLayout
      summary: Cancel the layout change in progress and roll back its current plan (operators)
      responses:
        "200":
          description: Cancellation was requested
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/usage:
    get:
      operationId: getUsage
      summary: Report allocated and idle GPU time for a range of days
      parameters:
        - name: by
          in: query
          description: The grouping key. The response says `card` for `gpu`. `directory` counts only jobs whose `cwd` the caller may see
          schema: {type: string, enum: [user, account, profile, gpu, card, directory], default: user}
        - name: from
          in: query
          description: The first day, in the server's time zone. The default is today
          schema: {type: string, format: date}
        - name: to
          in: query
          description: The day after the last day. The default is the day after `from`
          schema: {type: string, format: date}
        - name: user
          in: query
          description: Count only the usage of this user
          schema: {type: string, maxLength: 32}
        - name: account
          in: query
          description: Count only the usage of this account
          schema: {type: string, maxLength: 64}
        - name: step
          in: query
          description: Also report each day, for at most 92 days
          schema: {type: string, enum: [day]}
        - name: waits
          in: query
          description: Also report waiting times. Only by user or account
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: One line per group
          content: {application/json: {schema: {$ref: "#/components/schemas/Usage"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/usage/summary:
    get:
      operationId: getUsageSummary
      summary: Summarize the jobs of a range of days, as `divvy report` shows them
      parameters:
        - name: from
          in: query
          description: The first day, in the server's time zone. The default is today
          schema: {type: string, format: date}
        - name: to
          in: query
          description: The day after the last day. The default is the day after `from`
          schema: {type: string, format: date}
        - name: user
          in: query
          description: Count only the jobs of this user
          schema: {type: string, maxLength: 32}
        - name: account
          in: query
          description: Count only the jobs of this account
          schema: {type: string, maxLength: 64}
      responses:
        "200":
          description: The total, and a line for each user, account and GPU
          content: {application/json: {schema: {$ref: "#/components/schemas/UsageSummary"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/load:
    get:
      operationId: getLoadHistory
      summary: Get the utilization and memory use of a job or of GPUs over time
      description: |
        divvyd keeps steps of 5 seconds for an hour, of 1 minute for 25 hours, and of 15 minutes for
        35 days. The response uses the finest that reach back to the start of the range. The default
        range is the latest attempt of a job, or the last 10 minutes.

        The history is saved once a minute, and limited to about 50 MB by deleting the oldest first.
      parameters:
        - name: job
          in: query
          description: A job ID. Either this or `gpu` is required
          schema: {type: integer, minimum: 1}
        - name: gpu
          in: query
          description: A GPU index, or `all`
          schema: {type: string}
        - name: last_s
          in: query
          description: The length of the range in seconds. Not with `from`
          schema: {type: integer, minimum: 1}
        - name: from
          in: query
          description: The start of the range, in microseconds since 1970 UTC
          schema: {type: integer}
        - name: to
          in: query
          description: Its end. The default is the end of the job, or the last sample
          schema: {type: integer}
        - name: points
          in: query
          description: The most points per series. There are at most 9000 in all
          schema: {type: integer, minimum: 1, maximum: 720, default: 120}
      responses:
        "200":
          description: One series per GPU, or per attempt and allocation of the job
          content: {application/json: {schema: {$ref: "#/components/schemas/LoadHistory"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/gpu-events:
    get:
      operationId: listGpuEvents
      summary: List past faults, resets and administrative changes of GPUs, newest first
      parameters:
        - name: gpu
          in: query
          description: A GPU index, or `all`
          schema: {type: string, default: all}
        - name: limit
          in: query
          description: The most events to list
          schema: {type: integer, minimum: 1, maximum: 500, default: 50}
      responses:
        "200":
          description: The events
          content: {application/json: {schema: {$ref: "#/components/schemas/GpuEvents"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cards/{gpu}/loan:
    post:
      operationId: beginLoan
      summary: Save the state of a GPU before testing it (operators)
      description: |
        If the calling process exits before it ends the loan, divvyd restores the GPU's MIG mode,
        slices, mode and pool. A GPU has at most one loan or benchmark.
      parameters:
        - {$ref: "#/components/parameters/Gpu"}
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: endLoan
      summary: Discard the saved state of a GPU (operators)
      parameters:
        - {$ref: "#/components/parameters/Gpu"}
      responses:
        "200":
          description: The change is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/driver/release:
    post:
      operationId: releaseDriver
      summary: Stop monitoring briefly, so that the caller can change a MIG mode (operators)
      description: |
        divvyd closes the GPUs for at most a minute. Jobs keep running. The status is 409 until the
        GPUs are closed, so repeat the request.
      responses:
        "200":
          description: The GPUs are closed
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
    delete:
      operationId: reopenDriver
      summary: Resume monitoring (operators)
      responses:
        "200":
          description: Monitoring resumes
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/benchmarks:
    get:
      operationId: listBenchmarks
      summary: List the benchmarks whose GPU has not been restored yet
      responses:
        "200":
          description: The benchmarks, oldest first
          content:
            application/json:
              schema:
                type: object
                required: [benchmarks]
                properties:
                  benchmarks: {type: array, items: {$ref: "#/components/schemas/Benchmark"}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: beginBenchmark
      summary: Queue the job that holds a GPU for a benchmark (operators)
      description: |
        The job must be attached, and request one whole GPU with a `card` such as `gpu0`, which may be
        in any mode. It is cancelled when the calling process exits. When it ends, divvyd cancels its
        tenants and restores the GPU's MIG mode and slices. A GPU has at most one benchmark.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
      responses:
        "200":
          description: The job is queued. Its ID is also that of the benchmark
          content: {application/json: {schema: {$ref: "#/components/schemas/BenchmarkJob"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/benchmarks/{id}/tenants:
    post:
      operationId: addTenant
      summary: Start a job inside the GPU of the caller's running benchmark (operators)
      description: |
        The job must be attached, and request one slice, one share or the whole GPU. It starts at
        once, whatever the GPU's mode is, or is refused with 409 and the reason. It is not charged.
      parameters:
        - {name: id, in: path, required: true, schema: {type: integer, minimum: 1}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
      responses:
        "200":
          description: The job is placed
          content: {application/json: {schema: {$ref: "#/components/schemas/BenchmarkJob"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/when:
    post:
      operationId: estimateStart
      summary: Estimate when and where a job would start, without submitting it
      description: |
        The job is validated like a submission. It must have no hold, dependency or begin time. For
        an array, the estimate is for the first task. At most 4 estimates per user and 8 in total
        run at once, each for at most 20 seconds; further requests are refused.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
      responses:
        "200":
          description: The estimate, which assumes that running jobs use their whole time limits
          content: {application/json: {schema: {$ref: "#/components/schemas/StartEstimate"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/history:
    get:
      operationId: listHistory
      summary: List finished attempts in order of completion, with pagination
      description: |
        The owner and operators also get the `argv`, `cwd`, `freeze`, `git` and output files of each attempt. After 16 KiB of
        `argv`, "..." stands for the rest. With `job_id` or `sweep_of`, a row also has `exit`, `sweep_id` and `rerun_of`, and the
        last row of an expired job has the job's final state.
      parameters:
        - name: job_id
          in: query
          description: Only the attempts of this job
          schema: {type: integer, minimum: 1}
        - name: sweep_of
          in: query
          description: Only those of the array or batch file that has this ID or this job. Once it has expired, that includes its reruns
          schema: {type: integer, minimum: 1}
        - name: match
          in: query
          description: The ID of a job or sweep, or part of the job's name, user or account in any case
          schema: {type: string, maxLength: 128}
        - name: sweeps
          in: query
          description: Only the last matching attempt of each array or batch file, with `sweep`, and of each other job
          schema: {type: boolean, default: false}
        - name: user
          in: query
          description: Filter by user name
          schema: {type: string, maxLength: 32}
        - name: account
          in: query
          description: Filter by account
          schema: {type: string, maxLength: 64}
        - name: from
          in: query
          description: Earliest end time (inclusive), in microseconds since 1970 UTC
          schema: {type: integer, minimum: 0}
        - name: to
          in: query
          description: Latest end time (exclusive)
          schema: {type: integer, minimum: 0}
        - name: started_before
          in: query
          description: Latest start time (exclusive)
          schema: {type: integer, minimum: 1}
        - name: after
          in: query
          description: The `next` value of the previous page
          schema: {type: integer, minimum: 0}
        - name: limit
          in: query
          schema: {type: integer, minimum: 1, maximum: 10000, default: 10000}
        - name: order
          in: query
          description: Which attempts come first
          schema: {type: string, enum: [oldest, newest], default: oldest}
        - name: brief
          in: query
          description: List the attempts as BriefJob. A page then ends at about 200 kB
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: One page of results. With `brief`, its schema is BriefJobList
          content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/history/unmanaged:
    get:
      operationId: listUnmanagedSessions
      summary: List the GPU use outside jobs and leases, with pagination
      description: |
        A session is the time in which one user had unmanaged processes on one GPU or slice without
        a break. Sessions are recorded in every pool, updated once a minute while they last, and
        kept for `usage_retention`.
      parameters:
        - name: user
          in: query
          description: Filter by user name
          schema: {type: string, maxLength: 32}
        - name: account
          in: query
          description: Filter by account
          schema: {type: string, maxLength: 64}
        - name: from
          in: query
          description: Earliest end time (inclusive), in microseconds since 1970 UTC
          schema: {type: integer, minimum: 0}
        - name: to
          in: query
          description: Latest end time (exclusive)
          schema: {type: integer, minimum: 0}
        - name: started_before
          in: query
          description: Latest start time (exclusive)
          schema: {type: integer, minimum: 1}
        - name: after
          in: query
          description: The `next` value of the previous page
          schema: {type: integer, minimum: 0}
        - name: limit
          in: query
          description: A page has at most 1000 sessions
          schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}
      responses:
        "200":
          description: One page of results, in the order in which they were first recorded
          content: {application/json: {schema: {$ref: "#/components/schemas/UnmanagedSessions"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs:
    get:
      operationId: listJobs
      summary: List jobs by ascending ID, with pagination and without owner-only fields
      description: |
        A long list is cached for ten times as long as it took to build, up to one second. It is
        never older than the last other response to the same user. Without `after`, `from` or
        `batch_id`, the list begins with the newest 10000 matching finished jobs, and `older`
        indicates that there are more. For all jobs, begin with `after=0`.
      parameters:
        - name: user
          in: query
          description: Filter by user name
          schema: {type: string, maxLength: 32}
        - name: uid
          in: query
          description: Filter by UID
          schema: {type: integer, minimum: 0, maximum: 4294967294}
        - name: account
          in: query
          description: Filter by account
          schema: {type: string, maxLength: 64}
        - name: state
          in: query
          description: |
            Comma-separated states, or `active` (the default), `ended` or `all`.
            `waiting` stands for the pending jobs without `has_run`, and `started` for the other active jobs.
          schema: {type: string}
        - name: after
          in: query
          description: List only higher job IDs. Pass the `next` value of the previous page
          schema: {type: integer, minimum: 0}
        - name: from
          in: query
          description: Omit the jobs that ended before this time, in microseconds since 1970
          schema: {type: integer, minimum: 0}
        - name: limit
          in: query
          schema: {type: integer, minimum: 1, maximum: 10000, default: 10000}
        - name: batch_id
          in: query
          description: Only the jobs of this batch
          schema: {type: integer, minimum: 0}
        - name: fold
          in: query
          description: Combine similar pending tasks of an array into one job with `indices`
          schema: {type: boolean, default: false}
        - name: details
          in: query
          description: |
            Include all fields of `GET /v1/jobs/{id}` except `script`, and except the pending reason
            of a job that has 64 jobs ahead of it. A page can then contain fewer than `limit` jobs
            even if more follow.
          schema: {type: boolean, default: false}
        - name: order
          in: query
          description: |
            With `start`, pending jobs with an expected start come first. The other eligible jobs
            follow by priority, then held and dependent jobs by ID, then running jobs by the end of
            their time limit. `after` and `next` are positions in that order, so a job can be
            skipped or repeated if the queue changes between pages.
            Not for finished jobs or with `details`, like `brief` and `match`.
          schema: {type: string, enum: [id, start], default: id}
        - name: brief
          in: query
          description: >-
            List the jobs as BriefJob. A page then ends at about 200 kB. With more than 1000 pending
            jobs, only the first 16 eligible jobs of a page have a reason, instead of 64
          schema: {type: boolean, default: false}
        - name: sweeps
          in: query
          description: With `order=start`, only the first job of each array or batch file, with `sweep`
          schema: {type: boolean, default: false}
        - name: match
          in: query
          description: The ID of a job or sweep, or part of the job's name, user or account in any case
          schema: {type: string, maxLength: 128}
      responses:
        "200":
          description: One page of results. With `brief`, its schema is BriefJobList
          content: {application/json: {schema: {$ref: "#/components/schemas/JobList"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      operationId: submitJob
      summary: Submit a job
      parameters:
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/AfterJobId"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
      responses:
        "201":
          description: The job is committed
          content: {application/json: {schema: {$ref: "#/components/schemas/Submitted"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/batch:
    post:
      operationId: submitJobs
      summary: Submit several jobs in one transaction
      description: |
        Each job is validated as if it were submitted alone. If any job is invalid, all are
        rejected: `ids` is empty, and `refused` identifies the job and the reason. If a limit is
        reached partway, `ids` lists the jobs accepted up to that point.
      parameters:
        - {$ref: "#/components/parameters/AfterJobId"}
        - name: batch_id
          in: query
          description: Add the jobs to this batch of the caller instead of beginning a new one
          schema: {type: integer, minimum: 0}
        - name: more
          in: query
          description: Another request will add jobs within a minute, so the batch does not end with these
          schema: {type: boolean, default: false}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobBatch"}}}
      responses:
        "200":
          description: The jobs listed in `ids` are committed
          content: {application/json: {schema: {$ref: "#/components/schemas/SubmittedBatch"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/batch/again:
    post:
      operationId: submitJobsAgain
      summary: Resubmit several jobs as one batch (owner)
      parameters:
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/AfterJobId"}
        - name: batch_id
          in: query
          description: Add the jobs to this batch of the caller instead of beginning a new one
          schema: {type: integer, minimum: 0}
        - name: more
          in: query
          description: Another request will add jobs within a minute, so the batch does not end with these
          schema: {type: boolean, default: false}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [jobs]
              additionalProperties: false
              properties:
                jobs:
                  type: array
                  maxItems: 256
                  items: {type: object, description: "As JobAgain, with the `id` of the job to copy"}
      responses:
        "200":
          description: The jobs listed in `ids` are committed
          content: {application/json: {schema: {$ref: "#/components/schemas/SubmittedBatch"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}:
    get:
      operationId: getJob
      summary: Get a job; its owner and operators also see the command, directory, output and script
      parameters:
        - {$ref: "#/components/parameters/Id"}
      responses:
        "200":
          description: The current state of the job
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Error"}
    patch:
      operationId: changeJob
      summary: Modify a pending job, or the time limit or GPU share of a running job (owner and operators)
      description: |
        The job behaves as if it had been submitted with the new values, and keeps its position in
        the queue. An array ID selects all pending tasks. For a running job, `limit_us` can be
        changed. Its owner can increase it within the limits and as far as no reserved start is
        delayed; a refusal says how much is possible. A running job's GPU shares are resized by a
        change that has only `request`, with the new `mem_bytes`, and `gpu_mem_max_bytes`, or one of
        them. The response then waits until the new limit is in force.

        In another user's job, operators can change the resources, limits and scheduling. Any other
        key, such as `name`, `append`, `argv` or `on_end`, is refused with status 403.
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobChange"}}}
      responses:
        "200":
          description: The job was modified
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/again:
    post:
      operationId: submitAgain
      summary: Resubmit a pending, running or finished job (owner)
      description: |
        The begin time, deadline and hold are not copied. The note names any part of the dependency
        that is dropped because it can no longer be met.
      parameters:
        - {$ref: "#/components/parameters/Id"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/AfterJobId"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/JobAgain"}}}
      responses:
        "201":
          description: The job was queued under a new ID
          content: {application/json: {schema: {$ref: "#/components/schemas/Submitted"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/params:
    post:
      operationId: changeParams
      summary: Replace lists of the sweep that the job belongs to (owner)
      description: |
        In one transaction, the new combinations join the array under the limits of a submission, and
        the waiting tasks with a removed value are cancelled. Their clause `cancelled` has the `name`
        `dropped`, and they no longer count toward the array's success. Repeating a request changes nothing.
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [params]
              properties:
                params: {type: string, description: "One NAME=LIST on each line, for parameters that the sweep has"}
      responses:
        "200":
          description: The indexes of the affected tasks, such as 6-9; null if there are none
          content:
            application/json:
              schema:
                type: object
                required: [id, added, dropped, still_running, note]
                properties:
                  id: {type: integer, description: The ID of the array}
                  added: {type: string, nullable: true}
                  dropped: {type: string, nullable: true}
                  still_running: {type: string, nullable: true, description: "They have a removed value, and have started"}
                  note: {type: string, nullable: true}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/path:
    get:
      operationId: getJobPath
      summary: Get the PATH in which a copy of the job would look for programs (owner)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      responses:
        "200":
          description: The value is null if the job has no PATH, or runs in a container
          content:
            application/json:
              schema:
                type: object
                required: [path]
                properties:
                  path: {type: string, nullable: true}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/copy:
    post:
      operationId: copyJob
      summary: Get the submission that repeats a job on another server (owner)
      description: |
        Nothing is submitted. The copy is that of /v1/jobs/{id}/again, with its environment and
        without a dependency. If the job has a dependency and never started, the request must remove
        the dependency. The copy appends to an output file that it would otherwise truncate.
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/JobAgain"}}}
      responses:
        "200":
          description: A body for POST /v1/jobs
          content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/wait:
    get:
      operationId: waitForJob
      summary: Wait until a job reaches a state or the timeout expires
      parameters:
        - {$ref: "#/components/parameters/Id"}
        - name: until
          in: query
          description: "`starting` (its supervisor was requested), `started` (it is running) or `ended`"
          schema: {type: string, enum: [starting, started, ended], default: ended}
        - name: timeout_ms
          in: query
          description: After this time the job is returned in its current state. Check the state and repeat
          schema: {type: integer, minimum: 0, maximum: 60000, default: 60000}
      responses:
        "200":
          description: The current state of the job
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/why:
    get:
      operationId: whyJob
      summary: Explain why a job is pending or how it ended
      parameters:
        - {$ref: "#/components/parameters/Id"}
      responses:
        "200":
          description: The explanation
          content: {application/json: {schema: {$ref: "#/components/schemas/Why"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/events:
    get:
      operationId: listen
      summary: Wait for changes to GPUs, slices and leases (long poll)
      description: |
        Returns the events after sequence number `after`. If there are none, the request waits for
        the next event or until `timeout_ms` expires. Start with `after=0`, then pass the `last`
        value of each response.

        divvyd retains only the newest events, and none across a restart. `missed: true` means that
        events after `after` are no longer available: read `/v1/inventory` and `/v1/leases` again,
        then continue from `last`. The response to `after=0` is always of this kind.

        Sequence numbers always increase, even across restarts, and can skip values.

        With `topics`, the response has no events. `changed` names the topics that changed after
        `after`, and the numbers are those of a separate counter. Ask once before reading the state.

        * `jobs`: read jobs, their reasons, the status and the fair-share tree again
        * `gpus`: holders, slices, pools, health or idle states changed
        * `load`: utilization, memory use, power or temperature changed
        * `services`: read the services again
      parameters:
        - name: topics
          in: query
          description: Comma-separated topics to wait for, out of jobs, gpus, load and services
          schema: {type: string}
        - name: after
          in: query
          description: The sequence number of the last event received, or 0
          schema: {type: integer, minimum: 0, default: 0}
        - name: timeout_ms
          in: query
          description: How long to wait for an event
          schema: {type: integer, minimum: 0, maximum: 60000, default: 60000}
      responses:
        "200":
          description: The new events, oldest first
          content: {application/json: {schema: {$ref: "#/components/schemas/Events"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cancel:
    post:
      operationId: cancelJobs
      summary: Cancel several jobs in one transaction, so that none starts on resources freed by another
      description: |
        Jobs are cancelled in the given order. Jobs that the caller may not cancel or that have
        already ended are listed in `failed`; the others are still cancelled.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ManyTasks"}}}
      responses:
        "200":
          description: Cancellation was requested. The jobs may still be running
          content: {application/json: {schema: {$ref: "#/components/schemas/ManyDone"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/cancel:
    post:
      operationId: cancelJob
      summary: Cancel an unfinished job (owner and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Cancel"}}}
      responses:
        "200":
          description: Cancellation was requested. The job may still be running
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/hold:
    post:
      operationId: holdJob
      summary: Hold a job (owner and operators). One that has started is held only if the request names it, and not before its next retry or requeue
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: The job is held
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/release:
    post:
      operationId: releaseJob
      summary: Release a held job (owner and operators; only operators can release an operator's hold)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: The job is eligible to start
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/pause:
    post:
      operationId: pauseJob
      summary: Pause a job that has started, or hold one that has not (owner and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: The job is paused or held
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/resume:
    post:
      operationId: resumeJob
      summary: End a job's pause and release it (owner and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Tasks"}}}
      responses:
        "200":
          description: The job may run
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/requeue:
    post:
      operationId: requeueJob
      summary: Terminate a running job and return it to the queue (owner and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: "#/components/schemas/Requeue"}}}
      responses:
        "200":
          description: Termination was requested. The job will then be requeued
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/jobs/{id}/signal:
    post:
      operationId: signalJob
      summary: Send a signal to a running job (owner and operators)
      parameters:
        - {$ref: "#/components/parameters/Id"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Signal"}}}
      responses:
        "200":
          description: The request was passed to the job's supervisor
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default: {$ref: "#/components/responses/Error"}
components:
  parameters:
    Id:
      name: id
      in: path
      required: true
      schema: {type: integer, minimum: 1}
    AfterJobId:
      name: after
      in: query
      description: >-
        The new jobs get higher IDs than this, which is the highest that the caller has from another
        server. It is ignored above 10000000, and on a server with `first_job_id`
      schema: {type: integer, minimum: 0}
    Prefer:
      name: Prefer
      in: header
      description: >-
        With fail-fast, a job fails at once if its working directory or output is unavailable when
        it starts. Otherwise it stays pending, and is tried again for a day. An `attached` job with
        this header is cancelled if the process that submitted it exits while the job waits
      schema: {type: string, enum: [fail-fast]}
    ServiceName:
      name: name
      in: path
      required: true
      schema: {type: string, maxLength: 32}
    Gpu:
      name: gpu
      in: path
      required: true
      description: The GPU index, N in gpuN
      schema: {type: integer, minimum: 0}
  responses:
    Error:
      description: |
        400 invalid; 403 forbidden; 404 not_found; 405 method; 409 conflict, or already (the job had
        already ended); 413 too_large; 429 limit; 500 internal; 503 no_space or unavailable.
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
            message: {type: string, description: "One sentence with the error, its cause and a remedy"}
    Nothing:
      type: object
      additionalProperties: false
    Done:
      type: object
      required: [note]
      properties:
        note: {type: string, nullable: true, description: An informational message}
        jobs:
          type: array
          items: {type: integer}
          description: With `batch`, the jobs and arrays that were affected. Empty if `skip_unsuitable` left none
        refused:
          type: object
          description: With `batch`, the first failure. The other jobs were still tried
          properties:
            code: {type: integer}
            message: {type: string}
    Batch: {type: boolean, default: false, description: "Act on every unfinished job of this job's batch file, in one transaction"}
    SkipUnsuitable: {type: boolean, default: false, description: "Leave out the jobs whose state does not suit the action, such as started jobs for a hold"}
    Tasks:
      type: object
      additionalProperties: false
      properties:
        indices:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            Task indexes, such as 3-9, of the array that starts with this job. The default is the
            job or the whole array
        batch: {$ref: "#/components/schemas/Batch"}
        skip_unsuitable: {$ref: "#/components/schemas/SkipUnsuitable"}
    Cancel:
      type: object
      additionalProperties: false
      properties:
        indices: {type: string, nullable: true, maxLength: 4096, description: As in Tasks}
        waiting_only: {type: boolean, default: false, description: Refuse the jobs that have started}
        batch: {$ref: "#/components/schemas/Batch"}
        skip_unsuitable: {$ref: "#/components/schemas/SkipUnsuitable"}
    Requeue:
      type: object
      additionalProperties: false
      properties:
        indices: {type: string, nullable: true, maxLength: 4096, description: As in Tasks}
        hold: {type: boolean, default: false, description: Hold the job after it is requeued}
        batch: {$ref: "#/components/schemas/Batch"}
        skip_unsuitable: {$ref: "#/components/schemas/SkipUnsuitable"}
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
            As `signal_to` in JobSpec. Null selects every process except shells that do not trap the
            signal
        step:
          type: integer
          nullable: true
          minimum: 0
          maximum: 2147483647
          description: Signal only the processes of this srun step, counted from 0
        indices:
          type: string
          nullable: true
          maxLength: 4096
          description: As in Tasks. The default is the job or all running tasks of the array
        batch: {$ref: "#/components/schemas/Batch"}
        skip_unsuitable: {$ref: "#/components/schemas/SkipUnsuitable"}
    Submitted:
      type: object
      required: [id, note]
      properties:
        id: {type: integer, minimum: 1}
        next_job_id: {type: integer, description: "Higher than every ID that this request has created. Absent or 0 on a server with `first_job_id`"}
        note:
          type: string
          nullable: true
          description: An informational message, for example that 10G selects a profile with 9.5 GiB
        size_hint: {type: string, description: "The smallest GPU that a job may get which states neither memory nor type, as a sentence. Absent if all such GPUs have one size"}
        cards:
          type: array
          items: {type: string}
          description: >-
            The GPU type that the job has, or the types that it can receive. Empty if the server has
            only one type or the job has no GPU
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
          description: The environment of jobs that do not specify one
    SubmittedBatch:
      type: object
      required: [ids, notes, refused]
      properties:
        batch_id: {type: integer, description: The ID of the batch's first job. Absent if no job was accepted}
        next_job_id: {type: integer, description: "Higher than every ID that this request has created. Absent or 0 on a server with `first_job_id`"}
        ids:
          type: array
          items: {type: integer, minimum: 1}
          description: The IDs of the accepted jobs, in order. They are a prefix of the request
        notes:
          type: array
          items: {type: string, nullable: true}
          description: The note for each accepted job, as in Submitted
        size_hint: {type: string, description: "That of the first job that has one, as in Submitted"}
        cards:
          type: array
          items: {type: array, items: {type: string}}
          description: The GPU types of each accepted job, as in Submitted
        refused:
          type: object
          nullable: true
          required: [index, code, message]
          properties:
            index: {type: integer, minimum: 0, description: The index of the rejected job. Later jobs were not attempted}
            code: {type: integer, description: A negative errno}
            message: {type: string}
    State:
      type: string
      enum: [pending, preparing, starting, running, ending, completed, failed, cancelled, timeout,
             oom, preempted, lost]
    Pool:
      type: string
      enum: ["off", queue, slurm, kubernetes, vgpu]
      description: The scheduler that allocates the GPU. In pool `vgpu`, virtual machines use it
    Mode:
      type: string
      enum: [whole, slices, auto, shared]
      description: How the GPU can be divided. With `shared`, several jobs use it at once
    CardChange:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        pool: {type: string, enum: ["off", queue, slurm, kubernetes, vgpu]}
        mode: {$ref: "#/components/schemas/Mode"}
    HealthOrder:
      type: object
      required: [action, gpus]
      additionalProperties: false
      properties:
        action: {type: string, enum: [clear, out], description: "`clear` marks the GPUs as healthy. `out` quarantines them until they are cleared"}
        gpus: {type: array, minItems: 1, items: {type: integer}}
    HealthState:
      type: string
      enum: [ok, unwatched, suspect, degraded, sick, lost]
      description: GPUs and slices that are `sick` or `lost` accept no jobs
    Health:
      type: object
      required: [quarantine, resets, cards]
      properties:
        quarantine: {type: boolean, description: From divvy.yaml. Whether unhealthy GPUs and slices are quarantined}
        resets: {type: boolean, description: From divvy.yaml. Whether an idle GPU that needs a reset is reset automatically}
        driver_problem:
          type: string
          nullable: true
          description: Why the driver cannot be reached. If set, `cards` has the last known states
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
              cause: {type: string, nullable: true, description: "xid, ecc, remap_pending, remap_failed, recovery, hot, power, silent, gone, by_hand, unreported, fabric, sxid, retire_pending, cuda, quarantine, memory, stuck_job"}
              number: {type: integer, description: "The detail of the cause, as in an event: the XID, for example"}
              since_wall_us: {type: integer, nullable: true}
              reason: {type: string, nullable: true}
              cleared_by: {type: string, nullable: true, description: The minimum action that clears the state}
              takes_jobs: {type: boolean}
              closed: {type: string, nullable: true, description: "Why a GPU of the queue accepts no jobs, if that is no fault"}
              pool: {type: string}
              cuda:
                type: object
                nullable: true
                description: The check that CUDA starts. Null unless the GPU is in pool `queue`
                required: [result, error, cause, remedy, checked_wall_us]
                properties:
                  result: {type: string, description: "ok, failed, unknown or checking"}
                  error: {type: integer, nullable: true, description: "The error of cuInit, or of creating a context"}
                  cause: {type: string, nullable: true, description: Why it failed or is unknown}
                  remedy: {type: string, nullable: true}
                  library: {type: string, nullable: true, description: The path of the libcuda that was checked}
                  checked_wall_us: {type: integer, nullable: true, description: When the last check ended}
              pause:
                type: object
                description: Whether a paused job can leave this GPU
                required: [result, cause]
                properties:
                  result: {type: string, description: "ok, failed, unproven or unsupported"}
                  cause: {type: string, nullable: true, description: Why it is not ok}
              asks: {type: boolean, description: "Too many GPUs failed at once, so this one stays in service until an operator clears or quarantines it"}
              trouble: {type: string, nullable: true, description: The reason why the GPU could not be reset}
              slices:
                type: array
                items:
                  type: object
                  required: [where, state, cause, since_wall_us, reason, cleared_by]
                  properties:
                    where: {type: string, description: "gpu0/2g.20gb@4"}
                    state: {$ref: "#/components/schemas/HealthState"}
                    cause: {type: string, nullable: true}
                    number: {type: integer}
                    since_wall_us: {type: integer, nullable: true}
                    reason: {type: string, nullable: true}
                    cleared_by: {type: string, nullable: true}
              events:
                type: array
                description: The last 50 events, newest first
                items:
                  type: object
                  required: [wall_us, where, gi, kind, number, text, pid, job, user, counts,
                             over_wall_us, over]
                  properties:
                    wall_us: {type: integer}
                    where: {type: string, description: "The slice's address, or the GPU's if the slice no longer exists"}
                    gi: {type: integer, nullable: true, description: "GPU instance"}
                    kind: {type: string, description: Same values as `cause`}
                    number: {type: integer, description: "The XID, the error count or the driver's recovery action"}
                    text: {type: string}
                    pid: {type: integer, nullable: true}
                    job: {type: integer, nullable: true, description: The job that was running on the device}
                    job_label: {type: string, description: "That job as people know it: 62, or 60_2 for an array task"}
                    user: {type: string, nullable: true}
                    counts: {type: boolean, description: The event affects health until it is cleared}
                    over_wall_us: {type: integer, nullable: true}
                    over: {type: string, nullable: true, description: The action or user that cleared the event}
    MaintenanceOrder:
      type: object
      additionalProperties: false
      required: [action]
      properties:
        action: {type: string, enum: [begin, end, plan, cancel, try, refuse, pass]}
        gpus: {type: array, maxItems: 64, nullable: true, items: {type: integer, minimum: 0}, description: "For `begin` and `plan`, the GPUs (all by default). For `try`, one or more that are out of service. For `refuse`, one that is out of service, or an idle one to take out. For `pass`, one that passed the partitioning test"}
        verify: {type: boolean, default: false, description: "For `end`, keep GPUs out of service until they are verified and returned to their pool"}
        from_wall_us: {type: integer, nullable: true, minimum: 0, maximum: 31556952000000000, description: "For `plan`, the start of the window"}
        until_wall_us: {type: integer, nullable: true, minimum: 0, maximum: 31556952000000000, description: "For `plan`, the end of the window"}
        reason: {type: string, nullable: true, maxLength: 200, description: "For `plan`, the purpose. For `refuse`, the failure"}
        id: {type: integer, nullable: true, minimum: 0, description: "For `cancel`, the plan ID. For `try`, a held job to start on those GPUs now"}
    Maintenance:
      type: object
      required: [phase, who, gpus, services_stopped, ending, trouble, holders, out, planned]
      properties:
        phase: {type: string, enum: [none, draining, stopping, waiting, away, returning, starting]}
        who: {type: string, nullable: true}
        gpus: {type: array, items: {type: integer}, description: "The GPUs in maintenance. In phase `returning`, those that have not yet returned"}
        services_stopped: {type: integer, description: The number of configured services that are stopped}
        ending: {type: boolean, description: The end of maintenance was requested}
        trouble: {type: string, nullable: true, description: The reason why maintenance is blocked}
        holders: {type: array, items: {type: string}, description: "In phase `draining`, the holders of the GPUs. In phase `waiting`, the processes that have them open. In phase `away`, a note on processes that could not be checked"}
        drained_by_wall_us: {type: integer, nullable: true, description: "In phase `draining`, the time by which the jobs and leases end. Null if one has no limit, or an unmanaged process is waited for"}
        bookings: {type: array, items: {type: string}, description: "The bookings of the GPUs from now until a day after the drain ends, or for a week if that time is unknown"}
        out:
          type: array
          description: GPUs that did not return to service. Repeating `end` retries them
          items:
            type: object
            required: [gpu, uuid, why]
            properties:
              gpu: {type: integer}
              uuid: {type: string}
              why: {type: string, description: The cause and the remedy}
              untried: {type: boolean, description: The GPU is healthy and awaits the verification requested with `end`}
        planned: {type: array, items: {$ref: "#/components/schemas/MaintenanceWindow"}}
        new:
          type: array
          description: One idle GPU of each model that has not passed the partitioning test with this driver
          items:
            type: object
            required: [gpu, kind]
            properties:
              gpu: {type: integer}
              kind: {type: string, description: The GPU model and driver version}
    MaintenanceWindow:
      type: object
      description: |
        No job starts on the GPUs if it could still be running when the window begins. One with
        `soft_time` counts only for its default time. The GPUs return to service after the window.
      required: [id, from_wall_us, until_wall_us, who, reason, begun, gpus, holders]
      properties:
        id: {type: integer, minimum: 1}
        from_wall_us: {type: integer}
        until_wall_us: {type: integer}
        who: {type: string}
        reason: {type: string, nullable: true}
        begun: {type: boolean}
        gpus: {type: array, items: {type: integer}}
        holders: {type: array, items: {type: string}, description: "Holders that may still be present when the window begins, and bookings that overlap it"}
    Vgpu:
      type: object
      required: [id, type, vf, address, uuid, active, persistent]
      properties:
        id: {type: string, nullable: true, description: "What the hypervisor needs: `uuid`, or else `address`. Null for a vGPU that is only planned"}
        type: {type: string, example: L40S-12Q}
        vf: {type: integer, nullable: true, description: N of the GPU's virtfnN; null without SR-IOV}
        address: {type: string, nullable: true, description: The PCI address of that virtual function}
        uuid: {type: string, nullable: true, description: The UUID of the mediated device; null with vendor VFIO}
        mem_bytes: {type: integer, nullable: true}
        gi: {type: integer, nullable: true, description: The GPU instance of a MIG-backed vGPU}
        placement: {type: integer, nullable: true}
        active: {type: boolean, description: A VM is running on it}
        vm: {type: string, nullable: true, description: The VM's UUID or domain ID}
        vm_name: {type: string, nullable: true}
        guest_driver: {type: string, nullable: true}
        license: {type: string, nullable: true, description: "`licensed`, `uninitialized`, `unrestricted` (unlicensed, but not yet slowed down), `restricted` or `unlicensed`"}
        mem_used_bytes: {type: integer, nullable: true}
        load_percent: {type: integer, nullable: true}
        persistent: {type: boolean, description: It is recreated after a reboot. False if another program created it}
        user: {type: string, nullable: true, description: Whose usage it is}
        gpu: {type: integer, description: Only in a VgpuResult}
        change: {type: string, enum: [keep, remove, create], description: Only in a VgpuResult}
    VgpuType:
      type: object
      required: [name, id, mem_bytes, max, profile_id]
      properties:
        name: {type: string}
        id: {type: integer, description: Changes with the vGPU release}
        class: {type: string, nullable: true}
        mem_bytes: {type: integer}
        max: {type: integer, description: How many fit on an empty GPU}
        profile_id: {type: integer, nullable: true, description: The GPU instance profile of a MIG-backed type}
        placement_size: {type: integer}
        placements: {type: array, items: {type: integer}, description: Its positions in heterogeneous mode}
        available: {type: integer, description: Only in a VgpuList. How many more can be created}
        refusal: {type: string, nullable: true, description: Only in a VgpuList. Why none can be created}
    VgpuHost:
      type: object
      description: The state of a GPU under NVIDIA's vGPU manager. The keys from `gpu` on are only in a VgpuList
      required: [interface, vfs_total, vfs_enabled, heterogeneous, scheduler, vgpus, types]
      properties:
        interface: {type: string, nullable: true, description: "`mdev` or `vfio`; null until the virtual functions are enabled"}
        vfs_total: {type: integer, description: 0 if its vGPUs do not use SR-IOV}
        vfs_enabled: {type: integer}
        heterogeneous_capable: {type: boolean}
        heterogeneous: {type: boolean, description: Time-sliced vGPUs may differ in size}
        scheduler: {type: string, nullable: true, description: "`best-effort`, `equal-share` or `fixed-share`"}
        vms_known: {type: boolean, description: "If false, any vGPU may have a running VM, and none is removed"}
        missing: {type: integer, description: How many persistent vGPUs do not exist now}
        restore_error: {type: string, nullable: true, description: Why the last attempt to recreate them failed}
        vgpus: {type: array, items: {$ref: "#/components/schemas/Vgpu"}}
        types: {type: array, items: {$ref: "#/components/schemas/VgpuType"}}
        gpu: {type: integer}
        uuid: {type: string}
        bus_id: {type: string}
        model: {type: string}
        pci_device_id: {type: integer}
        in_pool: {type: boolean, description: It is in pool `vgpu`}
        mig: {type: boolean, description: MIG mode is enabled}
    VgpuList:
      type: object
      required: [gpus]
      properties:
        gpus: {type: array, items: {$ref: "#/components/schemas/VgpuHost"}}
    VgpuRequest:
      type: object
      additionalProperties: false
      required: [action]
      properties:
        action:
          type: string
          enum: [create, remove, apply, restore]
          description: "`create` adds vGPUs, `apply` gives each listed GPU exactly its vGPUs, `remove` removes `ids`, and `restore` recreates missing persistent vGPUs"
        gpus:
          type: array
          maxItems: 64
          description: With `remove`, it only limits the search
          items:
            type: object
            additionalProperties: false
            required: [gpu]
            properties:
              gpu: {type: integer}
              heterogeneous: {type: boolean, description: "Changing it or `scheduler` recreates the GPU's vGPUs, so no VM may be running"}
              scheduler: {type: string, nullable: true, enum: [best-effort, equal-share, fixed-share]}
              line: {type: integer, description: "In `file`, for messages"}
              vgpus:
                type: array
                maxItems: 64
                items:
                  type: object
                  additionalProperties: false
                  required: [type]
                  properties:
                    type: {type: string}
                    count: {type: integer, minimum: 0, maximum: 64, default: 1}
                    uuid: {type: string, nullable: true, description: "For one mediated device, in lower case. Vendor VFIO ignores it"}
                    line: {type: integer}
        ids: {type: array, nullable: true, items: {type: string}, description: UUIDs or addresses of virtual functions}
        file: {type: string, nullable: true, description: A file name for messages}
        uid: {type: integer, nullable: true, description: "Whose usage the new vGPUs are. Without it and `account`, they count as user and account `vgpu`"}
        groups: {type: array, maxItems: 256, items: {type: integer}, description: "That user's group IDs, which decide the default account"}
        account: {type: string, nullable: true}
    VgpuResult:
      type: object
      required: [outcome, reason, vgpus, steps]
      properties:
        outcome: {type: string, enum: [unchanged, planned, done, refused, in use, failed]}
        reason: {type: string, nullable: true, description: "For `refused`, `in use` and `failed`"}
        vgpus: {type: array, items: {$ref: "#/components/schemas/Vgpu"}}
        steps: {type: array, items: {type: string}}
    LayoutOrder:
      type: object
      additionalProperties: false
      description: Specify one of `text`, `make` and `unmake`
      properties:
        text: {type: string, nullable: true, maxLength: 524288, description: The content of a layout file}
        file: {type: string, nullable: true, maxLength: 4096, description: "The file name, for messages"}
        label: {type: string, nullable: true, maxLength: 256, description: The label of the layout to apply}
        make: {type: string, nullable: true, maxLength: 128, description: "A slice to create, such as gpu0/2g.20gb@4. The placement is optional"}
        unmake: {type: string, nullable: true, maxLength: 128, description: The address of a slice to destroy}
        pool: {allOf: [{$ref: "#/components/schemas/Pool"}], nullable: true, description: "Change only GPUs in this pool, regardless of the file"}
        wait: {type: boolean, default: false, description: Wait for GPUs that are in use}
        agreed: {type: boolean, default: false, description: Allow destroying idle slices and changing MIG modes}
        move_idle: {type: boolean, default: false, description: Allow moving idle slices}
        no_reboot: {type: boolean, default: false, description: Undo a MIG mode change that would wait for a reboot}
    Layout:
      type: object
      required: [id, who, outcome, reason, wait, changed, step, steps_done, steps, cards, kept, reboots]
      properties:
        id: {type: integer, description: "0 if there has been no change"}
        who: {type: string, nullable: true}
        outcome:
          type: string
          nullable: true
          enum: [open, done, partly, in use, no reset, refused, failed, stopped, needs reboot]
        reason: {type: string, nullable: true}
        wait: {type: boolean}
        label: {type: string, nullable: true, description: "The selected layout, if the file has several"}
        pool: {type: string, nullable: true, description: The pool to which the change is restricted}
        changed: {type: integer, description: The number of GPUs completed}
        step: {type: string, nullable: true, description: The step in progress}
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
              nearest: {type: string, nullable: true, description: A similar layout that would fit}
              warning: {type: string, nullable: true}
        reboots:
          type: array
          description: GPUs with a pending MIG mode that needs a reboot
          items:
            type: object
            required: [gpu, uuid, mig, who, steps]
            properties:
              gpu: {type: integer}
              uuid: {type: string}
              mig: {type: boolean, description: The pending MIG mode}
              who: {type: string, nullable: true, description: The user who requested the change}
              steps: {type: integer, description: The number of steps that will run automatically after the reboot}
        found:
          type: array
          description: GPUs with slices that another program created, which block whole-GPU jobs
          items:
            type: object
            required: [gpu, slices]
            properties:
              gpu: {type: integer}
              slices: {type: array, items: {type: string}, description: "Slice addresses, such as gpu0/2g.20gb@4"}
        gone:
          type: array
          description: Slices that another program destroyed in the last day
          items:
            type: object
            required: [address, wall_us]
            properties:
              address: {type: string}
              wall_us: {type: integer}
        pool_warnings:
          type: object
          additionalProperties: {type: string}
          description: The `warning` of each current offer, keyed by its `kind`
        kept:
          type: array
          description: GPUs in mode `slices` that have a persistent layout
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
              changed: {type: boolean, description: Another program changed the slices}
              trouble: {type: string, nullable: true, description: The reason why the slices have not been restored}
              identities:
                type: array
                description: Slices whose UUID changed when they were re-created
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
            `nothing`: no GPU. `cards`: `count` whole GPUs for one task. `slices`: `count` tasks,
            each with a slice of `profile`. `need`: `count` tasks, each with an allocation
            that provides at least `mem_bytes` and `compute_ppm`.
        count: {type: integer, minimum: 0, maximum: 128, default: 1}
        profile: {type: string, maxLength: 31, nullable: true}
        mem_bytes: {type: integer, minimum: 0, default: 0}
        compute_ppm: {type: integer, minimum: 0, maximum: 1000000, default: 0}
        or_7g: {type: boolean, default: false, description: Also accept a slice that spans the whole GPU}
        spread: {type: boolean, default: false, description: Place the tasks on different GPUs}
        exact: {type: boolean, default: false, description: Do not accept less than `mem_bytes`}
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
        shared_gpus: {type: boolean, default: false, description: "Divvy also manages the GPUs of pool `slurm` that are in mode `shared`"}
        parts: {type: array, maxItems: 128, items: {type: integer, minimum: 0, maximum: 127}, description: Indexes into the lease's `parts` that this step receives. The default is all}
    Offer:
      type: object
      required: [kind, parts]
      additionalProperties: false
      properties:
        kind: {type: string, example: kubernetes}
        parts: {type: array, maxItems: 1024, items: {type: string}, description: "UUIDs of slices and GPUs. For a GPU offered as shares, also its UUID followed by `::`. For one that needs an MPS server for 4 replicas, also its UUID followed by `::mps.4`"}
        warning: {type: string, maxLength: 511, description: A warning to show before a layout change removes an offered device}
        containers:
          type: object
          description: >-
            For metric labels, the containers that share a lease, as NAMESPACE/POD/CONTAINER, keyed
            by holder ID
          additionalProperties: {type: array, maxItems: 1024, items: {type: string}}
        for_ms: {type: integer, minimum: 1, maximum: 600000, default: 60000}
    LeaseOrder:
      type: object
      additionalProperties: false
      description: Specify the resource with either `part` or `request`
      properties:
        holder:
          type: object
          nullable: true
          additionalProperties: false
          required: [kind]
          description: The default is a manual lease without a named holder
          properties:
            kind: {type: string, maxLength: 16, pattern: "^[a-z0-9-]+$", description: "`hand` (manual), `slurm`, `kubernetes` or `vm`. `slurm` and `kubernetes` use the GPUs of their pools"}
            id: {type: string, nullable: true, maxLength: 128, description: The holder's ID in its own scheduler}
            user: {type: string, nullable: true, maxLength: 32}
            uid: {type: integer, nullable: true, minimum: 0, description: "The user to charge. Without it, nobody is charged"}
            groups: {type: array, maxItems: 256, items: {type: integer}, description: "The group IDs of a user other than the caller, which decide the default account. Ignored unless the caller is an operator"}
            account: {type: string, nullable: true, maxLength: 64}
            name: {type: string, nullable: true, maxLength: 128, description: The name of the job or pod}
        part: {type: string, nullable: true, maxLength: 63, description: "gpu3, gpu0/2g.20gb@4"}
        request: {allOf: [{$ref: "#/components/schemas/Request"}], nullable: true}
        card: {type: string, nullable: true, maxLength: 63, description: Acceptable GPU types}
        also: {type: array, maxItems: 7, items: {$ref: "#/components/schemas/Request"}, description: "Slurm slices only. Additional profiles, allocated together with `request`. `parts` follows the order of the requests"}
        wait: {type: boolean, default: false, description: "Slurm only. The request can also be for whole GPUs or, with a count of 1, for memory; it then gets a GPU that Divvy partitions, or one in mode `shared`. If the allocation is not free, the lease is returned in state `waiting` and granted in order of arrival. It is dropped if no GPU has been able to serve it for a minute"}
        mps_replicas: {type: integer, minimum: 2, maximum: 48, description: "A whole GPU for `kubernetes` only. divvyd keeps an MPS server for this many replicas running on it"}
        expected_us: {type: integer, minimum: 0, description: "Slurm only. The job's time limit, used to choose the placement that a waiting lease reserves"}
        until_wall_us: {type: integer, nullable: true, minimum: 1, maximum: 31556952000000000}
        duration_us: {type: integer, nullable: true, minimum: 1, description: An alternative to `until_wall_us` that is not affected by changes to the system clock}
        end: {type: boolean, default: false, description: Terminate the holder's processes on the device when the lease expires. Only operators can set this for another user}
        while:
          type: object
          nullable: true
          additionalProperties: false
          description: Tie the lease to the lifetime of either a process or a cgroup
          properties:
            pid: {type: integer, nullable: true, minimum: 1}
            cgroup: {type: string, nullable: true, maxLength: 1024, description: The path as shown in /proc/PID/cgroup}
        reason: {type: string, nullable: true, maxLength: 200}
    Lease:
      type: object
      required: [id, state, holder, reason, by, by_uid, since_wall_us, until_wall_us, charged_wall_us, end, while, part, request, card, parts]
      properties:
        id: {type: integer, minimum: 1}
        state: {type: string, enum: [preparing, held, waiting], description: "In state `waiting`, the slice is not available yet, or is being re-created, for example after a reboot"}
        holder:
          type: object
          required: [kind, id, user, uid, account, name]
          properties:
            kind: {type: string, description: "As in the request; or `vgpu` for the lease that divvyd keeps for a running VM, whose `id` is the vGPU"}
            id: {type: string, nullable: true}
            user: {type: string, nullable: true}
            uid: {type: integer, nullable: true}
            account: {type: string, nullable: true, description: The account that is charged}
            name: {type: string, nullable: true}
        reason: {type: string, nullable: true}
        by: {type: string, description: The user who created the lease}
        by_uid: {type: integer}
        since_wall_us: {type: integer}
        until_wall_us: {type: integer, nullable: true}
        duration_us: {type: integer, nullable: true, description: "If set, `until_wall_us` moves when the system clock is changed"}
        charged_wall_us: {type: integer, description: Usage has been charged up to this time}
        overdue: {type: boolean, description: The lease has expired but is still in use}
        end: {type: boolean}
        used: {type: boolean, description: A process of the holder has received the lease through /v1/leases/confine}
        while:
          type: object
          nullable: true
          properties:
            pid: {type: integer}
            start_ticks: {type: integer}
            boot: {type: string}
            cgroup: {type: string}
        part: {type: string, nullable: true, description: The GPU or slice that was requested by address}
        request: {allOf: [{$ref: "#/components/schemas/Request"}], nullable: true}
        card: {type: string, nullable: true}
        parts: {type: array, items: {$ref: "#/components/schemas/Placed"}}
        also: {type: array, items: {$ref: "#/components/schemas/Request"}}
        wait: {type: boolean}
        mps_replicas: {type: integer, description: Present if its pods use MPS}
        expected_us: {type: integer, description: "0 if the time limit is unknown"}
        trouble: {type: string, nullable: true, description: The reason why the lease has no slice}
    Grant:
      type: object
      required: [env, nodes, cdi]
      properties:
        env: {type: array, items: {type: string}, description: "CUDA_VISIBLE_DEVICES=…"}
        nodes:
          type: array
          description: Device nodes that the holder can open
          items:
            type: object
            required: [path, major, minor, write]
            properties:
              path: {type: string}
              major: {type: integer}
              minor: {type: integer}
              write: {type: boolean}
        cdi: {type: array, items: {type: string}, description: "CDI device names, such as divvy/gpu=gpu0:2g.20gb:4"}
    BookingRequest:
      type: object
      required: [count, length_us]
      properties:
        count: {type: integer, minimum: 1, maximum: 128, description: "The number of whole GPUs, or of slices with `profile`"}
        profile: {type: string, nullable: true}
        gpu_type: {type: string, nullable: true, description: "GPU types, such as a100,h100"}
        from_wall_us: {type: integer, nullable: true, description: The first start. The default is now}
        length_us: {type: integer, description: "At least a minute; at most a year, or 6 days if it is weekly"}
        weekly: {type: boolean, description: "Repeat it on that weekday at that time, in the server's time zone"}
        last_wall_us: {type: integer, nullable: true, description: "With `weekly`, no occurrence begins later"}
        release_after_us: {type: integer, nullable: true, description: "Its own time until release; 0 means never. Only operators may exceed the server's"}
        account: {type: string, nullable: true, description: "The account to charge. Without `for`, all its jobs may use the booking"}
        name: {type: string, nullable: true}
        for:
          type: object
          description: The user whose jobs may use the booking. Only operators may name another user
          required: [uid, user]
          properties:
            uid: {type: integer}
            user: {type: string}
            groups: {type: array, items: {type: integer}, description: "The user's group IDs, which decide the default account"}
    BookingChange:
      type: object
      description: What is absent stays as it is. `skip` and `unskip` exclude all other changes
      properties:
        from_wall_us: {type: integer, nullable: true, description: "The next start, and with it the weekday and time of a weekly booking"}
        length_us: {type: integer, nullable: true}
        add_us: {type: integer, nullable: true, description: "Added to the length, in place of `length_us`. May be negative"}
        once: {type: boolean, description: The start and length apply only to the occurrence that is under way or comes next}
        last_wall_us: {type: integer, nullable: true}
        release_after_us: {type: integer, nullable: true, description: As in BookingRequest}
        skip: {type: boolean, description: Leave out one occurrence of a weekly booking}
        unskip: {type: boolean, description: Book a skipped occurrence again}
        day_from_wall_us: {type: integer, nullable: true, description: "That occurrence begins at this time or later. The default is the first one"}
        day_until_wall_us: {type: integer, nullable: true, description: And before this time}
    Booking:
      type: object
      required: [id, name, uid, user, account, for_account, by_uid, by, count, profile, gpu_type, from_wall_us, until_wall_us,
                 length_us, weekly, last_wall_us, begun_wall_us, allocations, at_risk, release_after_us]
      properties:
        id: {type: integer}
        name: {type: string, nullable: true}
        uid: {type: integer, description: "The user who is charged, and whose jobs may use it unless `for_account` is set"}
        user: {type: string}
        account: {type: string}
        for_account: {type: boolean, description: All jobs of the account may use it}
        by_uid: {type: integer, description: The user who made it}
        by: {type: string}
        count: {type: integer}
        profile: {type: string, nullable: true, description: Null for whole GPUs}
        gpu_type: {type: string, nullable: true}
        from_wall_us: {type: integer, description: The start of the occurrence that is under way or comes next}
        until_wall_us: {type: integer}
        length_us: {type: integer, description: "As requested. A weekly occurrence is shorter if daylight saving time begins during it"}
        weekly: {type: string, nullable: true, description: "Such as `Tue 14:00`, in the server's time zone"}
        last_wall_us: {type: integer, nullable: true}
        skipped_wall_us: {type: array, items: {type: integer}, description: The starts of the skipped occurrences}
        resumes_wall_us: {type: integer, nullable: true, description: "If the present occurrence was changed alone, the time from which `weekly` and `length_us` apply again"}
        own_release_after_us: {type: integer, description: Absent if the server's setting applies}
        note: {type: string, nullable: true, description: "In the response to a change, its effect on running jobs. For a new booking, the effect of MIG on programs outside the queue"}
        spares_before_wall_us: {type: integer, nullable: true, description: "When a user made it, or last added time to it. It stops no job that started earlier. Null for an operator's booking"}
        begun_wall_us: {type: integer, nullable: true, description: When divvyd began the occurrence}
        allocations: {type: array, items: {$ref: "#/components/schemas/BookedAllocation"}}
        at_risk: {type: boolean, description: "Its GPUs will not be free in time as things stand, and no others are"}
        suspended: {type: string, nullable: true, description: "Why it reserves nothing: its user is gone or has lost the right to it"}
        release_after_us: {type: integer, description: "What no job has used this long after `begun_wall_us` is released. 0 means never"}
    BookedAllocation:
      type: object
      description: A GPU or the position of a slice. The keys are those of `Placed`, without instance IDs
      required: [gpu, kind, state]
      properties:
        state: {type: string, enum: [unused, used, released], description: In the present occurrence}
        card_uuid: {type: string}
        gpu: {type: integer}
        kind: {type: string, enum: [card, slice]}
        whole: {type: boolean}
        compute_ppm: {type: integer}
        mem_ppm: {type: integer}
        uuid: {type: string}
        profile: {type: string}
        profile_id: {type: integer}
        start: {type: integer}
        units: {type: integer}
        gi: {type: integer, nullable: true}
        ci: {type: integer, nullable: true}
        generation: {type: integer}
    Bookings:
      type: object
      required: [bookings]
      properties:
        bookings: {type: array, items: {$ref: "#/components/schemas/Booking"}}
    ServiceCheck:
      type: object
      additionalProperties: false
      description: An HTTP GET that passes with a 2xx status. Times are from 0.01 seconds to 30 days
      properties:
        http: {type: string, maxLength: 255, nullable: true, description: "The path. If null, readiness needs only an accepted connection, and liveness only a live process"}
        every_us: {type: integer, minimum: 10000, description: "Default: 5 seconds for readiness, 30 for liveness"}
        timeout_us: {type: integer, minimum: 10000, description: "Default: 10 seconds for readiness, 60 for liveness"}
        fails: {type: integer, minimum: 1, maximum: 1000, description: "Consecutive failures. Default: 3 for readiness, 5 for liveness"}
        within_us: {type: integer, minimum: 10000, description: "Readiness only: the time allowed for loading. Default: 30 minutes"}
    ServiceSpec:
      type: object
      additionalProperties: false
      required: [name, job]
      description: |
        The keys of a service file (divvy-service(5)), with times in microseconds and the job options
        under `job`. `divvy service apply --dry-run --json FILE` prints a file in this form.
      properties:
        name: {type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9_-]{0,31}$"}
        job:
          allOf: [{$ref: "#/components/schemas/JobSpec"}]
          description: |
            The job of each replica; its `name` is replaced by the service's. `argv` or a value in `env`
            must contain `{socket}` or `{port}`. It has one task, and no time limit, start condition,
            array, script, output file, terminal, notification command or requeue policy.
        replicas: {type: integer, minimum: 0, maximum: 12, default: 1}
        at:
          type: array
          maxItems: 16
          items:
            type: object
            additionalProperties: false
            required: [when, replicas]
            properties:
              when: {type: string, description: "A weekly time in divvyd's time zone, such as 20:00 or Mon-Fri 08:00"}
              replicas: {type: integer, minimum: 0, maximum: 12}
        ready: {$ref: "#/components/schemas/ServiceCheck"}
        alive: {$ref: "#/components/schemas/ServiceCheck"}
        drain_us: {type: integer, minimum: 0, default: 120000000, description: "The time for open requests before SIGTERM. With the default, a replica whose successor does not need its place gets an hour"}
        default_drain_stated: {type: boolean, default: false, description: The default of `drain_us` applies to such a replica too}
        spread: {type: boolean, default: true, description: Put the replicas on different GPUs where that is possible}
        listen:
          type: object
          nullable: true
          additionalProperties: false
          required: [port]
          description: The built-in endpoint
          properties:
            address: {type: string, default: 127.0.0.1, description: An IPv4 or IPv6 address}
            port: {type: integer, minimum: 1, maximum: 65535}
        sleep_after_us: {type: integer, minimum: 0, nullable: true, description: Scale to zero after this time without a request. Needs `listen`}
        model: {type: string, maxLength: 128, nullable: true, description: The name by which the endpoint routes requests to this service. Needs `listen`}
        keys: {type: string, nullable: true, description: "The absolute path of the file of API keys, which needs `listen`. If it is absent or null, an update keeps the service's keys; `none` removes them"}
        affinity: {type: boolean, default: false, description: Send a client's requests to the same replica. Needs `listen`}
        secrets:
          type: object
          maxProperties: 32
          additionalProperties: {type: string}
          description: For each variable, the absolute path of the file that has its value
        probe: {type: string, maxLength: 511, description: "A path, a space and a JSON body, which the endpoint posts to a replica that answers nobody; or `none`. Absent unless set"}
        after_start: {type: string, maxLength: 4096, nullable: true, description: "Run with `sh -c` once the server responds, before the replica is ready"}
        log: {type: string, nullable: true, description: The absolute path of the directory for log files. Null selects the job's `cwd`}
    ServiceScale:
      type: object
      additionalProperties: false
      required: [replicas]
      properties:
        replicas: {type: integer, minimum: 0, maximum: 12}
        until_wall_us: {type: integer, nullable: true, description: "When the usual number applies again. If null, the number lasts until the next entry of `at`"}
    ServiceUpdate:
      type: object
      additionalProperties: false
      properties:
        gap: {type: boolean, default: false, description: "Proceed, instead of failing with 409, if the only ready replica must stop before the new one can start"}
        force: {type: boolean, default: false, description: "Replace the old replicas even if the new ones fail requests"}
    ServiceEndpoint:
      type: object
      nullable: true
      description: The built-in endpoint; null if the service has none
      required: [address, port, job, listening, open, held, sleep_after_us, reason]
      properties:
        address: {type: string}
        port: {type: integer}
        job: {type: integer, nullable: true}
        listening: {type: boolean}
        open: {type: integer, description: Requests that a replica is serving}
        held: {type: integer, description: Requests that wait for a replica}
        waiting: {type: integer, description: The held requests that wait for their turn while the replicas are full}
        turns: {type: string, nullable: true, enum: [untried, "on", "off", null], description: "Whether users take fair turns; untried until requests overlap. Later releases may add values"}
        sleep_after_us: {type: integer, nullable: true}
        model: {type: string, nullable: true, description: The name by which requests are routed to this service}
        keys: {type: boolean, description: Requests need an API key}
        affinity: {type: boolean, description: A client's requests go to the same replica}
        reason: {type: string, nullable: true, description: Why it is not listening}
        reason_facts: {type: array, nullable: true, items: {$ref: "#/components/schemas/Clause"}, description: "The structured form of `reason`"}
    Replica:
      type: object
      required: [number, version, state, since_wall_us, job, placement, open, failures, load_us, retry_wall_us, port, socket, reason]
      properties:
        number: {type: integer, minimum: 1, description: "During an update, an old and a new replica can have the same number"}
        version: {type: integer, minimum: 1}
        state: {type: string, enum: [waiting, loading, ready, unready, draining, stopping, backoff], description: Later releases may add values}
        since_wall_us: {type: integer, nullable: true}
        job: {type: integer, nullable: true}
        placement: {type: array, items: {$ref: "#/components/schemas/Placed"}}
        open: {type: integer, description: Open connections}
        failures: {type: integer, description: Consecutive failures}
        failed_requests: {type: integer, description: "Requests that failed in a row, once the endpoint prefers other replicas for that; otherwise 0"}
        job_waiting_for_ram: {type: integer, nullable: true, description: "A job that this replica's RAM keeps waiting"}
        load_us: {type: integer, nullable: true, description: "Its loading time or, until it is ready, the service's last one"}
        retry_wall_us: {type: integer, nullable: true, description: "In back-off, its next start; while waiting, the expected one"}
        port: {type: integer, nullable: true, description: The first of its ten TCP ports; only for the owner and operators}
        socket: {type: string, nullable: true, description: Only for the owner and operators}
        reason: {type: string, nullable: true, description: "Why it waits, failed or moved; only for the owner and operators"}
        reason_facts: {type: array, nullable: true, items: {$ref: "#/components/schemas/Clause"}, description: "The structured form of `reason`"}
    Service:
      type: object
      required: [name, user, uid, account, request, state, since_wall_us, wanted, ready, version, applied_wall_us, applied_by,
                 can_undo, update_stalled, next_wall_us, next_replicas, directory, endpoint, replicas, reason, spec]
      properties:
        name: {type: string}
        user: {type: string}
        uid: {type: integer}
        account: {type: string, nullable: true}
        request: {$ref: "#/components/schemas/Request"}
        state: {type: string, enum: [ready, degraded, updating, down, sleeping, stopped, removing], description: Later releases may add values}
        since_wall_us: {type: integer, nullable: true}
        wanted: {type: integer, description: The number of replicas that it should have now}
        ready: {type: integer}
        version: {type: integer, minimum: 1}
        applied_wall_us: {type: integer, nullable: true}
        applied_by: {type: string, nullable: true}
        version_wall_us: {type: integer, nullable: true, description: When the version was made}
        previous_freeze: {type: string, nullable: true, description: "The frozen copy of the version that `undo` restores; only for the owner and operators"}
        changed_files: {type: array, items: {type: string}, description: "Only from `divvy service show --json`, for the owner: up to five files in the command that have changed since the version was made"}
        can_undo: {type: boolean}
        update_stalled: {type: boolean, description: "A replica of the new version failed, or fails requests, so the others keep the old one"}
        update_held: {type: boolean, description: "The old replicas stay because a new one fails more requests, or has had too few. `reason` has both rates, and `force` continues"}
        next_wall_us: {type: integer, nullable: true, description: The next scheduled change in the number of replicas}
        next_replicas: {type: integer, nullable: true}
        directory: {type: string, description: It has the links 1.sock to 12.sock}
        endpoint: {$ref: "#/components/schemas/ServiceEndpoint"}
        replicas: {type: array, items: {$ref: "#/components/schemas/Replica"}}
        warning: {type: string, description: "Only in the response to a change, with one warning on each line, as when replicas take whole GPUs although they ask for less"}
        reason: {type: string, nullable: true, description: "Explains the state, or warns of replicas on one GPU; only for the owner and operators"}
        reason_facts: {type: array, nullable: true, items: {$ref: "#/components/schemas/Clause"}, description: "The structured form of `reason`"}
        open_ports: {type: string, nullable: true, description: "Which of the replicas' ports other users can reach despite the API keys, and why; only for the owner and operators"}
        spec: {nullable: true, allOf: [{$ref: "#/components/schemas/ServiceSpec"}], description: "Only for the owner and operators. For operators other than root, each value in `job.env` begins with `(hidden`, and an update keeps such values"}
    Services:
      type: object
      required: [services]
      properties:
        services: {type: array, items: {$ref: "#/components/schemas/Service"}}
    ServiceAddresses:
      type: object
      required: [name, endpoint, links, replicas]
      properties:
        name: {type: string}
        endpoint: {$ref: "#/components/schemas/ServiceEndpoint"}
        links: {type: array, items: {type: string}, description: "Twelve fixed paths, which lead to ready replicas whenever there is one"}
        replicas:
          type: array
          description: The ready replicas
          items:
            type: object
            required: [number, socket, port]
            properties:
              number: {type: integer}
              socket: {type: string, nullable: true}
              port: {type: integer, nullable: true, description: The first of its ten TCP ports}
    Shares:
      type: object
      required: [half_life_us, shares]
      properties:
        half_life_us: {type: integer, description: The half-life of recorded usage}
        shares: {type: array, items: {$ref: "#/components/schemas/Share"}}
    Share:
      type: object
      required: [account, parent, user, inside, depth, weight, share, used_card_us, usage,
                 level_fairness, factor, rank, running_ppm, running, waiting]
      properties:
        account: {type: string}
        parent: {type: string, nullable: true, description: "The parent account, or null at the top level"}
        user: {type: string, nullable: true, description: Null for the account itself}
        inside: {type: string, enum: [users, fifo, las]}
        depth: {type: integer, minimum: 0}
        weight: {type: number, minimum: 0}
        share: {type: number, minimum: 0, description: Fraction of the weights among its siblings}
        used_card_us: {type: integer, minimum: 0, description: Decayed usage in GPU microseconds}
        usage: {type: number, minimum: 0, description: Fraction of the usage among its siblings}
        level_fairness: {type: number, nullable: true, description: "share / usage, or null if there is no usage"}
        factor: {type: number, minimum: 0, description: The fair-share factor; 1 for the first rank}
        rank: {type: integer, nullable: true, description: Rank 1 is scheduled first. Null if the account has no users yet}
        running_ppm: {type: integer, minimum: 0, description: "Current allocation as charged, in millionths of a GPU"}
        running: {type: integer, minimum: 0}
        waiting: {type: integer, minimum: 0}
    JobChange:
      type: object
      minProperties: 1
      description: |
        JobSpec keys with their new values. Null restores the submission default. These keys can be
        changed: `account`, `append`, `begin_wall_us`, `card`, `cpu_milli`, `deadline_wall_us`,
        `dependency`, `keep_invalid`, `limit_us`, `mem_bytes`, `name`, `nice`, `no_requeue`,
        `on_end`, `on_start`, `on_time_warning`, `qos`, `request`, `requeue_on_fault`, `resumable`, `signal`, `signal_before_us`,
        `signal_to`, `recall_signal`, `tell_once`, `retries`, `max_failures`, `gpu_mem_auto`, `gpu_mem_min_bytes`, `dedicated`, `no_mig`, `gpu_mem_max_bytes`,
        `mps`, `no_shim`. A new `request` keeps the
        last four, except that `mps` is dropped if it has no `mem_bytes`, and `gpu_mem_max_bytes`
        also if `mem_bytes` exceeds it. For `array`, only the limit on concurrent tasks can be
        changed: `%4`, or `%0` for no limit. With `"task_only": true`, an array's ID selects only its
        first task, which must be running. `"batch": true` changes every pending job of the job's batch file.

        `"next": true` puts a pending job, array or task first among its owner's jobs, or first of
        all if an operator requests it. It can be combined only with `task_only`. Changing `nice`
        undoes it.

        Only the owner can give the following keys. `argv` replaces the command or script. `environment`
        is an object whose list `set` has NAME=VALUE entries. They replace the job's variables or, with
        `"keep": true`, are added to them. Its list `named` has the names of the job's own variables, which a container also gets.
        The entries of its list `shell` are added too, except for the job's own variables.
        `snapshot` is as in JobAgain.
    JobAgain:
      type: object
      description: As JobChange, but it can be empty, and `array` selects the tasks to resubmit
      properties:
        failed:
          type: boolean
          description: >-
            Select the job or the tasks whose latest run ended without completing, unless the clause
            `cancelled` of its reason has the `name` `singly` or `dropped`. Also resubmit
            the caller's jobs that this cancelled. If only those remain, the response has the first
        dependents_of: {type: array, items: {type: integer}, description: "Also resubmit the caller's jobs that the failure of these jobs or arrays cancelled"}
        indices: {type: string, description: "With `failed`: select only among these tasks"}
        snapshot:
          type: object
          description: >-
            Set the job's field `freeze` to `to`, a snapshot that `divvy submit --freeze` has created.
            The restored dependents that had the snapshot `from` get it too
          required: [freeze, to]
          properties:
            freeze: {type: boolean, enum: [true]}
            from: {type: string}
            to: {type: string}
    JobSpec:
      type: object
      additionalProperties: false
      required: [name, cwd, argv]
      properties:
        name: {type: string, maxLength: 128}
        account: {type: string, maxLength: 64, nullable: true, description: Null selects the user's own account}
        qos: {type: string, maxLength: 32, nullable: true, description: Null selects the default QOS}
        nice: {type: integer, minimum: 0, maximum: 2147483645, default: 0, description: The job is scheduled after its owner's jobs that have a lower value}
        request: {$ref: "#/components/schemas/Request"}
        card:
          type: string
          nullable: true
          maxLength: 63
          description: >-
            Acceptable GPU types, such as a100 or a100,h100-80gb. A job receives one model from a
            list; otherwise models are mixed only if no single model has enough GPUs. Null selects
            `default_gpu_type` from divvy.yaml, or else any type. An address such as gpu2, or a UUID,
            names one GPU
        together: {type: boolean, default: false, description: One task receives all slices}
        gpu_mem_max_bytes: {type: integer, minimum: 0, default: 0, description: "The total up to which a GPU share may borrow memory. 0 means no borrowing"}
        gpu_mem_min_bytes: {type: integer, minimum: 0, default: 0, description: "With a request for whole GPUs, the least memory of each. 0 means any"}
        gpu_mem_auto: {type: boolean, default: false, description: "With a request for one GPU: divvyd replaces the request by the measured size, as for `--gpu-mem auto`"}
        no_mig: {type: boolean, default: false, description: "With whole GPUs: never a full-size slice in place of one"}
        dedicated: {type: boolean, default: false, description: "Use a slice or a whole GPU, never a GPU share"}
        retries: {type: integer, minimum: 0, maximum: 100, default: 0, description: How often the job is requeued after an end other than completed and cancelled}
        resumable: {type: boolean, default: false, description: "Its program resumes from its checkpoints, so it may be restarted on another slice. Implies `append` and `requeue_on_fault`"}
        max_failures: {type: integer, minimum: 0, maximum: 2147483647, default: 0, description: The pending jobs of its sweep are held after so many failures. 0 sets no limit}
        no_shim: {type: boolean, default: false, description: Run without the CUDA shim}
        try_shim: {type: boolean, default: false, description: "Run a GPU share with the CUDA shim even if the site has it off, as `divvy verify --shim` does"}
        mps: {type: boolean, default: false, description: "Run on a shared GPU, as a client of the owner's MPS server"}
        limit_us: {type: integer, minimum: 0, maximum: 315619200000000, default: 0, description: "The time limit, up to ten years. 0 selects the default"}
        argv:
          type: array
          minItems: 1
          maxItems: 4096
          items: {type: string}
          description: The command or, with `script`, the script's path and arguments
        env:
          type: array
          nullable: true
          maxItems: 4096
          items: {type: string}
          description: NAME=value entries, up to 128 KiB in total. DIVVY_UMASK is not passed on, but sets the umask, in octal. Its default is 0022
        cwd: {type: string, maxLength: 4096, description: An absolute path}
        output:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            The file for standard output and error. %j is the job ID and %t the task number. If a name
            with %j or %A is taken, the job uses the next free one, which `outputs` reports
        script: {type: string, nullable: true, maxLength: 1048576, description: "The text of the file `argv[0]`. If it uses its own directory and that file differs, the job fails without starting"}
        container:
          type: object
          nullable: true
          required: [image]
          additionalProperties: false
          description: The container to run in. By default, the job runs on the host
          properties:
            image: {type: string, minLength: 1, maxLength: 512}
            runtime:
              type: string
              nullable: true
              enum: [podman, apptainer, docker, null]
              description: Null selects the first installed runtime. Docker must be enabled in divvy.yaml
            args:
              type: array
              nullable: true
              maxItems: 256
              items: {type: string}
              description: Additional runtime options, up to 16 KiB
            env:
              type: array
              nullable: true
              items: {type: string}
              description: Names of the job's environment variables to pass into the container
        bind: {type: string, nullable: true, enum: [uuid, index, none, null], description: "The default is `bind` from divvy.yaml, which uses indexes wherever they are reliable"}
        mem_bytes:
          type: integer
          nullable: true
          minimum: 0
          description: The memory limit of each task. Null or 0 selects the default from `task_limits` in divvy.yaml
        cpu_milli:
          type: integer
          nullable: true
          minimum: 0
          maximum: 65536000
          description: >-
            The CPU time of each task, where 1000 is one CPU. Null or 0 selects the default from
            `task_limits`
        signal:
          type: string
          nullable: true
          description: >-
            A signal, such as USR1, to send to the job before its time limit. Rejected if the job
            has no time limit
        signal_before_us: {type: integer, nullable: true, minimum: 0, maximum: 315619200000000, description: Null means 60 seconds}
        signal_to:
          type: string
          nullable: true
          enum: [all, programs, shell, null]
          description: >-
            The recipients of `signal`: every process; the script's programs (srun steps, or else
            all processes except shells); or only the script's shell. Null selects the processes that
            handle the signal if a program does, and otherwise every process
        array:
          type: string
          nullable: true
          maxLength: 4096
          description: Array indexes, such as 1,3,5-9:2, or 0-99%4 for at most 4 tasks at a time
        dependency:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            `after`, `afterok`, `afternotok`, `afterany` or `aftercorr` with job IDs, as in afterok:41:42_7, or
            `singleton`. Join conditions with `,` (all) or `?` (any)
        keep_invalid:
          type: boolean
          default: false
          description: Keep the job in the queue if its dependency becomes impossible
        begin_wall_us: {type: integer, nullable: true, minimum: 0, description: The earliest start time}
        deadline_wall_us:
          type: integer
          nullable: true
          minimum: 0
          description: The job must end by this time, or it is not started
        hold: {type: boolean, default: false, description: Submit the job in the held state}
        no_requeue: {type: boolean, default: false, description: Never start the job a second time}
        error:
          type: string
          nullable: true
          description: The file for standard error. Null selects `output`
        freeze: {type: string, nullable: true, description: The snapshot that `divvy submit --freeze` has created for the job}
        comment: {type: string, nullable: true, maxLength: 1024, description: The text of `sbatch --comment`}
        submit_dir: {type: string, nullable: true, description: The submission directory. Null means `cwd`}
        srun_tasks:
          type: integer
          nullable: true
          minimum: 0
          maximum: 128
          description: >-
            Run the command once, in the first task, and let srun start this many processes by
            default. With null or 0, the command runs in every task
        recall_signal: {type: string, nullable: true, maxLength: 32, description: "Sent when borrowed GPU memory is recalled, as in `USR1` or `programs:USR1`"}
        on_start:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            A command to run with sh -c when the job starts. It is a separate job with the same
            owner, no GPU and a one-minute limit. Its environment includes DIVVY_EVENT, DIVVY_JOB_ID
            and DIVVY_STATE
        on_end: {type: string, nullable: true, maxLength: 4096, description: "Like `on_start`, but run after the job has ended"}
        params: {type: string, nullable: true, maxLength: 65536, description: "One `NAME=LIST` per line, as for `divvy submit --param`, in at most 8192 bytes; a copy of a changed sweep has further lines. `array` is required, and selects the combinations. A value in the code of a shell's `-c` is quoted"}
        on_sweep_end: {type: string, nullable: true, maxLength: 4096, description: "Like `on_end`, but run once when the array or batch has ended. Give it to every job of a batch"}
        on_time_warning:
          type: string
          nullable: true
          maxLength: 4096
          description: >-
            Like `on_start`, but run when the job has used 80% of its time limit, and again after an
            extension. DIVVY_EXTEND_COMMAND is a command that extends the job, or empty
        warn_at_50: {type: boolean, default: false, description: "Run `on_time_warning` at 50% of the limit. If any of these three is set, 80% is no longer implied"}
        warn_at_80: {type: boolean, default: false, description: "The same at 80%"}
        warn_at_90: {type: boolean, default: false, description: "The same at 90%"}
        tell_once:
          type: boolean
          default: false
          description: >-
            For an array, run `on_start` only for the first task and `on_end` after all tasks have
            ended, with DIVVY_ARRAY_ID, DIVVY_ARRAY_TASKS and DIVVY_ARRAY_FAILED in the environment.
            Run `on_time_warning` only for the first task to reach each percentage
        append: {type: boolean, default: false, description: Append to an existing output file instead of truncating it or taking another name}
        keep_going: {type: boolean, default: false}
        requeue_on_fault:
          type: boolean
          default: false
          description: Requeue the job if its GPU or the server fails, a neighbor crowds it out, or it is stopped past the default time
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
        whole: {type: boolean, description: True if `kind` is `card`}
        compute_ppm: {type: integer}
        mem_ppm: {type: integer}
        mem_bytes: {type: integer, description: "For a share, its memory limit"}
        mem_max_bytes: {type: integer, description: "The total up to which the share may borrow memory. Absent if it may not"}
        guarantee_ppm: {type: integer, description: "The share's guaranteed fraction of GPU time. Absent without a guarantee"}
        shim: {type: boolean, description: "The share runs with the CUDA shim. Absent means false"}
        batch: {type: boolean, description: "The share counts as at least a third of the GPU's time. Absent means false"}
        mps: {type: boolean, description: "The share runs under MPS. Absent means false"}
        mps_ppm: {type: integer, description: "Under MPS, the upper limit on the share's compute. Absent without a limit"}
        uuid: {type: string, description: The UUID of the slice or whole GPU. Empty until the slice is created}
        profile_id: {type: integer}
        profile: {type: string, description: "A MIG profile such as 2g.20gb, or a share such as shared.6gb"}
        start: {type: integer, description: The first memory unit}
        units: {type: integer}
        gi: {type: integer, description: "The GPU instance. A job reports null until its slice is created"}
        ci: {type: integer, description: "The compute instance. A job reports null until its slice is created"}
        ci_start: {type: integer, description: "For a compute instance that is smaller than its GPU instance, its first compute slice"}
        ci_slices: {type: integer}
        generation: {type: integer}
        address: {type: string, description: "For a lease, the address, such as gpu0/2g.20gb@4"}
    Exit:
      type: object
      required: [kind, value]
      properties:
        kind:
          type: string
          enum: [none, exited, signaled, oom, timeout, cancelled, not started, lost, interrupted]
        value: {type: integer, description: The exit code or signal number}
        task: {type: integer, description: The first task that failed}
        ended_boot_us: {type: integer}
        ended_wall_us: {type: integer}
        mem_peak_bytes: {type: integer, nullable: true}
        cpu_us: {type: integer, nullable: true}
        cpu_throttled_us: {type: integer, nullable: true, description: The final value of the job's field of that name}
        gpu_mem_peak_bytes: {type: integer, nullable: true, description: "Peak GPU memory of the job's processes, sampled every 2 seconds"}
        gpu_load_percent: {type: integer, nullable: true, description: Mean utilization of the job's allocations. Null if any of them does not report it}
        text: {type: string}
    Clause:
      type: object
      required: [code]
      description: One component of a reason. Later versions can add codes
      properties:
        code:
          type: string
          enum: [told, no_room, reserved, next, kept, machine_kept, maintenance, held,
                 held_by_owner, held_by_operator, paused, retry_delayed, begins, dependency, dependency_any, array,
                 deadline, limit, over_limit, memory, cpus, jobs, memory_never, cpus_never,
                 not_allowed, replica_ram,
                 headroom, counts_as, may_end_sooner, start_failed, overtime_warning, overtime,
                 memory_asked, cpus_asked, to_start, to_complete, to_fail, to_end, namesake,
                 dropped, no_card, no_card_open, unknown_card, unknown_profile, too_large,
                 few_cards, few_whole, few_alike, few_slices, mode, share_memory, busy, busy_alike,
                 one_kind, kind, profiles, nearest, card_free, card_kept, card_fits, card_held,
                 card_health, card_closed, card_mig_on, card_mig_off, card_stuck, card_layout,
                 card_found, card_quarantine, card_reserved, card_promised, card_reset,
                 card_taken, card_shared, card_overused, card_compute, card_unscheduled,
                 card_guaranteed, card_no_mps, mps_not_shared, share_too_large,
                 card_used, card_keeps, card_fixed, card_uncut, card_stays_on,
                 card_stays_off, card_foreign, card_whole, card_passed, others, more_cards,
                 job_before, card_service, job_has, room_by, no_end, no_limit, shorter,
                 starts, expected, made_room, ahead, kept_for, uses, cancelled, requeued, preempted, retried,
                 preempted_twice, protected, awaits_moves, moving, moved_up, moved_down, move_out_of_memory,
                 paused_for, pause_memory, pause_stays, pause_no_room, pause_continues, pause_expired, pause_failed,
                 retried_later, exit_code, signal, out_of_memory, over_share, time_limit, not_started, lost,
                 interrupted, card_failed, slice_gone, shim_bypassed, program_fault, crowded_out,
                 card_one_user, auto_too_small,
                 mps_fault, mps_failed, mps_full, card_mps_full, card_exclusive, recall_failed,
                 card_batch_full,
                 idle, never, deadline_lost, uncut, reboot,
                 recall_requeues, recall_ends, recall_missed, awaits_borrowed,
                 cut_busy, mig_on_busy, mig_off_busy, part_used, cut_never, sum, profile_max, overlap,
                 beside, arrangement, no_profile, ci_size, ci_whole, ci_start, ci_crowded,
                 profile_start, slice_unknown, reset_first, card_ill, card_no_mig, slices_hidden,
                 kept_for_service, service_gpus, service_too_large, beside_replicas,
                 booked, own_booking, other_booking, recurring,
                 because, also, continued, limit_grows, latest_end, replica_state, replica_starting,
                 queue_paused, others_yield, yield_needs_request, loaded_memory, check_fails,
                 last_output, place_kept, request_restarts, replica_yields, replica_silent,
                 replica_fails, replica_on_cpu, restarted, has_to_move, moved, move_unhealthy,
                 move_lost, move_maintenance, move_quarantine, move_pool, move_layout,
                 move_over_limit, move_no_room, move_to_spread, not_ready, hung, hung_silent,
                 hung_idle, fails_probe, files_removed, job_ended, ram_peak, while_loading,
                 no_replica_starts, endpoint_silent, endpoint_closed, requests_fail, stays_awake,
                 cannot_wake, slow_start, update_stopped, update_waits, failed_more, failure_rate,
                 affinity, fail_together, spread_moving, spread_paused, spread_no_gpu,
                 spread_last_gpu, spread_quota, spread_busy, takes_turns, fault, event_health,
                 event_cleared, event_reset, event_not_reset, event_pool, event_mode,
                 event_configured, event_not_restored, event_quarantine, event_maintenance,
                 event_returned,
                 not_eligible, attained, close_gpu, share_warning, idle_warning, gpu_opened]
        gpu: {type: integer, description: "The GPU index, N in gpuN"}
        job: {type: integer, nullable: true, description: The job that the clause refers to. Null if it refers to other holders}
        array_id: {type: integer, description: Present if `job` or `holder` is an unfinished array task}
        array_index: {type: integer, description: The index of that task}
        count: {type: integer, description: "Depending on `code`, the number of jobs ahead, of tasks or of omitted items, or an exit code, signal or XID. In `limit`, 1 if the job is larger than the limit. In `machine_kept`, the ID of the booking, or 0"}
        asks: {type: integer, description: "The requested amount, in bytes of memory, thousandths of a CPU, or the unit of `limit`"}
        used: {type: integer}
        max: {type: integer}
        each: {type: integer, description: The amount per task}
        from_wall_us: {type: integer, nullable: true}
        until_wall_us: {type: integer, nullable: true, description: "Null if there is no time limit, or until the resource is released"}
        length_us: {type: integer, nullable: true}
        limit:
          type: string
          enum: [compute, memory, cards, slices, running, pending, submits, time]
          description: >-
            The limited resource. Compute and memory are in millionths of a GPU, and time is in
            microseconds
        scope: {type: string, enum: [account, class, server, long], description: "The scope of the limit. `class` is a QOS, and `long` covers jobs that are neither short nor interactive"}
        name: {type: string, nullable: true, description: "The name of the account or QOS. In `profiles`, a GPU model that lacks MIG. In `machine_kept`, the service or the booking's holder. In `job_before` and `room_by`, `limit` if the jobs wait under a limit"}
        user: {type: string, nullable: true}
        profile: {type: string, nullable: true}
        text: {type: string, nullable: true}
        request: {$ref: "#/components/schemas/Request"}
        card: {type: string, nullable: true, description: "Accompanies `request`, as in Job"}
        together: {type: boolean, description: "Accompanies `request`, as in Job"}
        gpu_mem_min_bytes: {type: integer, description: "Accompanies `request`, as in Job"}
        gpu_mem_auto: {type: boolean, description: "Accompanies `request`, as in Job"}
        dedicated: {type: boolean, description: "Accompanies `request`, as in Job"}
        no_shim: {type: boolean, description: "Accompanies `request`, as in Job"}
        mps: {type: boolean, description: "Accompanies `request`, as in Job"}
        gpu_mem_max_bytes: {type: integer, description: "Accompanies `request`, as in Job"}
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
        gid: {type: integer, description: The GID of the submitting process}
        account: {type: string, nullable: true}
        qos: {type: string, nullable: true, description: The job's QOS}
        name: {type: string}
        state: {$ref: "#/components/schemas/State"}
        reason: {type: string, nullable: true, description: A human-readable explanation of why the job is pending or how it ended}
        reason_code:
          type: string
          nullable: true
          description: >-
            The code of the first element of `reason_facts`. Null if the job is running or has
            completed, or if the reason is known only as text
        reason_facts:
          type: array
          nullable: true
          description: >-
            The structured form of `reason`. The cause comes first, followed by the holders of the
            missing resources and by suggestions. For a finished job with a null `reason`, it
            describes `exit`. For a running job it can be a warning
          items: {$ref: "#/components/schemas/Clause"}
        asks: {type: string, description: A human-readable form of `request`}
        request: {$ref: "#/components/schemas/Request"}
        card:
          type: string
          nullable: true
          description: Acceptable GPU types, such as a100,h100. Null means any
        together: {type: boolean, description: One task receives all slices}
        gpu_mem_max_bytes: {type: integer, nullable: true, description: The total up to which a GPU share may borrow memory}
        gpu_mem_min_bytes: {type: integer, description: The least memory of each whole GPU. Absent if any will do}
        gpu_mem_auto: {type: boolean, description: "divvyd sets `request` from measurements. Absent if not"}
        gpu_mem_uneven: {type: boolean, description: "With `gpu_mem_auto`: the tasks of its array differ in size or ran out of memory, so those that wait get whole GPUs. Absent if not"}
        gpu_load_joint: {type: boolean, description: "The `gpu_load_percent` of its latest attempt, and its series in /v1/load, include the user's other MPS clients. Absent if not"}
        gpu_mem_maybe_short: {type: boolean, description: "With `gpu_mem_auto`: it completed on part of a GPU, which may have been too small. Absent if not"}
        suggested_request: {type: string, description: "For a completed job with `gpu_mem_auto`, the options for next time, such as `--gpu-mem 7G`. Absent if the peak is unknown; lists may omit it"}
        no_mig: {type: boolean, description: The job never gets a full-size slice in place of a GPU. Absent if it may}
        dedicated: {type: boolean, description: The job never gets a GPU share. Absent if it may}
        retries: {type: integer, description: How often the job is requeued after an end other than completed and cancelled. Absent if never}
        output_start_bytes: {type: integer, description: "The offset at which the latest attempt began to write to the output file of its first task. Only for the owner and operators. Absent if 0"}
        error_start_bytes: {type: integer, description: "The same for the file `error`"}
        batch_id: {type: integer, description: The ID of the first job of its batch. Absent if it was submitted alone}
        params: {type: object, additionalProperties: {type: string}, description: "The task's parameter values, or the whole lists for folded tasks. Only for the owner and operators"}
        unused_params: {type: array, items: {type: string}, description: The parameters that a correction has removed from its command. Absent if none}
        arguments: {type: string, description: "The start of the command's arguments, for display. Only for the owner and operators, and for the first 256 jobs of batches in a list"}
        resumable: {type: boolean, description: It may be restarted on another slice. Absent for other jobs}
        moves: {type: integer, description: How often it has moved to another slice. Absent if never}
        moved_wall_us: {type: integer, format: int64, description: When it last moved. Absent if never}
        moved_from: {type: string, description: Its slice before that move. Absent if it never moved}
        moved_for: {type: integer, description: The waiting job that this move served. Absent after a move up}
        moved_down: {type: boolean, description: A move has left it with less GPU memory than before. Absent otherwise}
        earlier_run_us: {type: integer, format: int64, description: "The part of `limit_us` that had passed before this attempt, because it moved. Absent otherwise"}
        max_failures: {type: integer, description: It is held after so many failures in its sweep. Absent without a limit}
        copy_of: {type: integer, description: The job or array that it was resubmitted from. Absent if none}
        rerun:
          type: object
          description: >-
            The latest run of a job that did not complete and was resubmitted. It counts in the job's
            place in a sweep's summary. Absent if there is none
          required: [id, state]
          properties:
            id: {type: integer}
            state: {type: string, description: As the state of a job}
        runs: {type: integer, description: "How often the job and its reruns have started. Present if it has a rerun, or has or awaits a second attempt"}
        sweep: {$ref: "#/components/schemas/SweepRow"}
        ended_gpu_hours: {type: number, description: "The GPU hours of the ended runs of this job and its reruns. Present with runs, and if the job has run and ended"}
        ended_runs_us: {type: integer, description: The total length of those runs that have ended. Present with runs}
        paused: {type: boolean, description: "It is paused, during a run or between two. Off its GPU it is `running` without a placement, and `expected_start_wall_us` says when it should continue. Absent otherwise"}
        has_run: {type: boolean, description: "An earlier attempt has started its program, so it does not count as waiting even while it is `pending`. Absent otherwise"}
        moving: {type: boolean, description: It has left its slice in a move and has not yet started on the next. Absent otherwise}
        past_run_us: {type: integer, format: int64, description: The run time of its earlier attempts. Absent if it has none}
        off_gpu_us: {type: integer, format: int64, description: "The time of this attempt in ended pauses in which it had left its GPU, which is no run time. Absent if there is none"}
        left_gpu_wall_us: {type: integer, format: int64, description: "From when this attempt gains no run time, as in such a pause. Absent otherwise"}
        retried: {type: integer, description: How many of those retries it has used. Absent if none}
        no_shim: {type: boolean, description: The job runs without the CUDA shim}
        try_shim: {type: boolean, description: The job runs with the CUDA shim even if the site has it off}
        mps: {type: boolean, description: "The job runs as a client of its owner's MPS server"}
        nice: {type: integer, description: The job is scheduled after its owner's jobs that have a lower value}
        port:
          type: integer
          nullable: true
          description: The job's DIVVY_PORT, a TCP port that no other running job is assigned. Null if there is none
        service: {type: string, description: The service that the job is a replica or the endpoint of. Absent for other jobs}
        replica: {type: integer, description: "The number of that replica, from 1. Absent for an endpoint and for other jobs"}
        benchmark: {type: boolean, description: The job holds a GPU for a benchmark. Absent for other jobs}
        notification: {type: boolean, description: "The job runs a notification command of another job, such as `on_end`. Absent for other jobs"}
        tenant: {type: boolean, description: "The job runs inside the GPU of a benchmark, and is not charged. Absent for other jobs"}
        next_wall_us: {type: integer, format: int64, description: "When the job was put first with `next`. Absent for other jobs"}
        next_of_all: {type: boolean, description: "An operator put it first, so it also precedes the jobs of other users. Absent for other jobs"}
        booking: {type: integer, description: The booking in which its latest attempt started. Absent for other jobs}
        size_reason: {type: string, description: "Why its latest attempt got its size, if the request left that open: `least_memory`, `any_gpu`, `smallest_slice`, `share`, `undivided`, `outside_work`, `no_part_free`, `smaller_gpu`, `whole_gpu`, `half_gpu`, `equal_part`, `half_of_free`, `no_larger_slice` or `resumable`. Later releases can add values"}
        counts_as_ppm: {type: integer, description: "The millionths of a GPU that its CPUs or RAM count as. Absent unless that exceeds its GPUs"}
        default_limit: {type: boolean, description: "It was submitted without a time limit, so it can be stopped after a booking in which it starts. Absent for other jobs"}
        soft_time: {type: boolean, description: "It has no time limit of its own, and got the longest possible one. Absent for other jobs"}
        nominal_us: {type: integer, description: "The length by which the job is admitted and classed as short or long. Absent if that is `limit_us`."}
        bound_us: {type: integer, description: "How far `limit_us` can grow while other jobs slow down this job on a shared GPU. Absent for other jobs"}
        extended_us: {type: integer, description: "The part of `limit_us` that was added in this attempt, for time lost to other jobs on a shared GPU. Absent if none"}
        changed_by: {type: string, description: "The last user other than its owner who changed, held, released or requeued it. Absent if there is none"}
        held_by_max_failures: {type: boolean, description: "It was held because its sweep reached `max_failures`, and has not been released or held on request. Absent for other jobs"}
        runs_again: {type: boolean, description: "It is `ending`, and is expected to return to the queue. Absent for other jobs"}
        held_by_restore: {type: boolean, description: "It was held because a backup was restored, and has not been released. Absent for other jobs"}
        soft_mem: {type: boolean, description: "It is running, and `mem_bytes` applies only while the host is short of RAM and the job exceeds `needs_mem_bytes`. Absent for other jobs"}
        board:
          type: string
          nullable: true
          description: The model of the job's GPUs. Null if it has no GPU or the server has only one model
        place: {type: array, items: {$ref: "#/components/schemas/Placed"}}
        addresses:
          type: array
          items: {type: string, nullable: true}
          description: The addresses of `place`, such as gpu0/2g.20gb@4
        attempt: {type: integer, description: "0 if the job has never started"}
        tasks: {type: integer}
        srun_tasks: {type: integer, nullable: true, description: As submitted. It corresponds to Slurm's --ntasks}
        limit_us: {type: integer, nullable: true}
        submit_wall_us: {type: integer, nullable: true}
        start_wall_us: {type: integer, nullable: true}
        end_wall_us: {type: integer, nullable: true}
        expected_start_wall_us: {type: integer, nullable: true}
        expected_place: {type: string, nullable: true, description: "The expected placement, such as gpu0/3g.40gb@4"}
        preempted:
          type: object
          nullable: true
          required: [times, wall_us, by, user]
          description: Null if the job was never preempted
          properties:
            times: {type: integer, description: "The number of preempted attempts. In History, it refers only to that attempt"}
            wall_us: {type: integer, nullable: true, description: The time of the last preemption}
            by: {type: integer, nullable: true, description: The job that caused the last preemption}
            user: {type: string, nullable: true, description: The owner of that job}
        begin_wall_us: {type: integer, nullable: true}
        eligible_wall_us:
          type: integer
          description: |
            When its latest hold, dependency, begin time or array throttle ended. Absent while one
            of these defers the job, and if none ever did: it was then eligible at its submission.
        deadline_wall_us: {type: integer, nullable: true}
        hold: {type: string, nullable: true, enum: [user, operator, null]}
        dependency: {type: string, nullable: true, description: As submitted. Present only when a single job is requested}
        array:
          type: object
          nullable: true
          required: [id, index, running_max, tasks, indices, all]
          description: The array to which the job belongs
          properties:
            id: {type: integer, description: The job ID of the first task}
            index: {type: integer}
            running_max: {type: integer, nullable: true}
            tasks: {type: integer, description: "The number of tasks that this entry represents, starting with this one"}
            indices: {type: string, nullable: true, description: The indexes of those tasks}
            all: {type: string, nullable: true, description: "As submitted, with the tasks that were added. Present only when a single job is requested"}
            added:
              type: array
              description: "With `all`, if tasks were added. The job IDs are consecutive from each of these positions in `all`, counted from 0"
              items:
                type: object
                required: [position, id]
                properties:
                  position: {type: integer}
                  id: {type: integer}
        exit: {nullable: true, allOf: [{$ref: "#/components/schemas/Exit"}]}
        exit_status: {type: integer, nullable: true, description: The exit status of `divvy wait`}
        attached: {type: boolean}
        needs_mem_bytes: {type: integer, nullable: true, description: "The host memory accounted to all tasks of the job. It is a lower bound before placement, can grow while a job with `soft_mem` runs, and is the final value for a finished job. Null if there is none"}
        needs_cpu_milli: {type: integer, nullable: true, description: "Like `needs_mem_bytes`, for CPU time. 1000 is one CPU"}
        mem_bytes: {type: integer, nullable: true, description: "The memory limit of each task, as requested or derived from its GPUs"}
        cpu_milli: {type: integer, nullable: true, description: "Like `mem_bytes`, for CPU time. 1000 is one CPU. Null if the job has only a weight"}
        cpu_weight_milli: {type: integer, nullable: true, description: "The CPU weight of each task of a running job, which divides busy CPUs among jobs. 1000 is one CPU"}
        cpu_throttled_us: {type: integer, nullable: true, description: "The sum of the 100 ms periods in which a task used up its CPU quota, for the task with the most. Null without a quota, and for a running job in a list"}
        pids: {type: integer, nullable: true, description: The limit on processes and threads of each task}
        cpus: {type: string, nullable: true, description: "The CPUs on which the tasks can run, such as 0-7,16"}
        enforced:
          type: array
          nullable: true
          items: {type: string}
          description: The limits being enforced, out of memory, cpu, cpus and pids. Null if the job is not running, except that a single job's limits are always known to be unenforced on a host without cgroups
        isolation: {type: string, nullable: true, description: The mechanism that blocks access to other GPUs}
        isolation_why: {type: string, nullable: true, description: The reason why there is no isolation}
        sharing:
          type: string
          nullable: true
          enum: ["shared, cooperative", "shared, shim", "shared, memory held"]
          description: How the GPU is shared, while the job holds a share
        share_used_bytes:
          type: integer
          nullable: true
          description: The job's memory usage on the shared GPU. Null if the driver does not report it
        share_load_percent: {type: integer, description: "The utilization that the job now causes on the shared GPU. Absent if it is not known"}
        share_load_joint: {type: boolean, description: "That utilization is of all the user's MPS clients on the GPU together. Absent if not"}
        share_borrowed_bytes: {type: integer, description: "The part of that usage which is borrowed. Present only while a share may borrow"}
        no_requeue: {type: boolean, description: "Present only if true, and not in lists of the queue"}
        recall_signal: {type: string, description: "As submitted. Present only if the job has one, and not in lists of the queue"}
        share_ceiling_bytes: {type: integer, description: "The total that the share may use at present, at most `gpu_mem_max_bytes`. Present only while a share may borrow"}
        output: {type: string, nullable: true, description: Visible only to the owner and operators}
        freeze: {type: string, description: "The snapshot of a job with `--freeze`. Visible only to the owner and operators"}
        comment: {type: string, description: "The text of `sbatch --comment`. Visible only to the owner and operators"}
        error_output: {type: string, nullable: true, description: "The file for standard error, if it differs from `output`. Visible only to the owner and operators"}
        outputs: {type: array, items: {type: string, nullable: true}, description: Visible only to the owner and operators}
        cwd: {type: string, nullable: true, description: Visible only to the owner and operators}
        argv: {type: array, nullable: true, items: {type: string}, description: Visible only to the owner and operators}
        script: {type: string, nullable: true, description: Visible only to the owner and operators}
        git:
          type: object
          description: "The state of the repository when the attempt started, or when a frozen job was submitted. Absent without one. Only for the owner and operators, and only in getJob, the history and lists with `details`"
          required: [commit, modified]
          properties:
            commit: {type: string}
            modified: {type: boolean, nullable: true, description: Whether tracked files differed from the commit. Null if it is not known}
        result:
          type: object
          description: "The lines that were recorded when the job ended. Only for the owner and root, and only in getJob, the history and lists with `details`"
          properties:
            last_line: {type: string}
            log_error: {type: string, description: The line that says why it failed}
        notes:
          type: array
          maxItems: 32
          description: "Divvy's advice about the latest attempt. Absent if there is none, and in lists without `details`. Visible only to the owner and operators"
          items:
            type: object
            required: [text]
            properties:
              text: {type: string, description: "A sentence for people, which may be reworded in any release"}
              topic: {type: string, description: "A later note on the same topic replaces this one. `log_error` and `host_crash` say that the job's files may be incomplete."}
              unused_params: {type: array, items: {type: string}, description: "With the topic `command`: those of the command that the task ran"}
              detail: {type: boolean, description: "Present and true if `divvy wait` does not print it"}
    ManyTasks:
      type: object
      additionalProperties: false
      required: [jobs]
      properties:
        by_filter: {type: boolean, default: false, description: "The user did not name these jobs, so no task counts as cancelled singly"}
        waiting_only: {type: boolean, default: false, description: Refuse the jobs that have started}
        jobs:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            type: object
            required: [id]
            properties:
              id: {type: integer, minimum: 1}
              indices: {type: string, description: "Task indexes, such as 3-9, of the array that starts with this job. The default is the job or the whole array"}
              batch: {$ref: "#/components/schemas/Batch"}
    ManyDone:
      type: object
      required: [done, notes, failed]
      properties:
        done: {type: array, items: {type: integer}}
        count: {type: integer, description: "The number of jobs that were changed, with each task of an array"}
        notes: {type: array, items: {type: string}}
        failed:
          type: array
          items:
            type: object
            required: [id, code, message]
            properties:
              id: {type: integer}
              code: {type: integer, description: A negative errno}
              message: {type: string}
    JobList:
      type: object
      required: [jobs, next]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}
        next: {type: integer, nullable: true, description: Pass this as `after` to get the next page}
        older: {type: boolean, description: "On the first page: more than 10000 finished jobs match, and the list begins with the newest"}
        total: {type: integer, description: "With order=start, the jobs that match on all pages"}
        rows: {type: integer, description: "With order=start, the entries on all pages, after folding"}
        blocked: {type: integer, description: "With order=start, the matching pending jobs that are held, dependent or not due yet"}
    BriefJobList:
      type: object
      required: [jobs, next]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/BriefJob"}}
        next: {type: integer, nullable: true, description: Pass this as `after` to get the next page}
        total: {type: integer, description: "With order=start, the jobs that match on all pages"}
        rows: {type: integer, description: "With order=start, the entries on all pages, after folding"}
        blocked: {type: integer, description: "With order=start, the matching pending jobs that are held, dependent or not due yet"}
    BriefJob:
      type: object
      description: Some fields of Job. Those that would be null or false are omitted
      required: [id, user, uid, name, state, asks, request, addresses, attempt, tasks]
      properties:
        params: {type: object, additionalProperties: {type: string}, description: "The task's parameter values, or the whole lists for folded tasks. Only for the owner and operators"}
        unused_params: {type: array, items: {type: string}, description: The parameters that a correction has removed from its command. Absent if none}
        arguments: {type: string, description: "The start of the command's arguments, for display. Only for the owner and operators, and for the first 256 jobs of batches in a list"}
        id: {type: integer}
        uid: {type: integer}
        attempt: {type: integer}
        tasks: {type: integer}
        replica: {type: integer}
        limit_us: {type: integer}
        submit_wall_us: {type: integer}
        start_wall_us: {type: integer}
        end_wall_us: {type: integer}
        begin_wall_us: {type: integer}
        expected_start_wall_us: {type: integer}
        exit_status: {type: integer}
        user: {type: string}
        account: {type: string}
        qos: {type: string}
        name: {type: string}
        reason: {type: string}
        reason_code: {type: string}
        asks: {type: string}
        card: {type: string}
        expected_place: {type: string}
        hold: {type: string}
        service: {type: string}
        attached: {type: boolean}
        paused: {type: boolean}
        has_run: {type: boolean}
        moving: {type: boolean}
        runs_again: {type: boolean}
        earlier_run_us: {type: integer}
        past_run_us: {type: integer}
        off_gpu_us: {type: integer}
        left_gpu_wall_us: {type: integer}
        array: {$ref: "#/components/schemas/Job/properties/array"}
        state: {$ref: "#/components/schemas/State"}
        reason_facts: {type: array, maxItems: 2, items: {$ref: "#/components/schemas/Clause"}, description: "The first clauses, except those about free GPUs"}
        request: {$ref: "#/components/schemas/Request"}
        addresses: {type: array, items: {type: string, nullable: true}}
        exit: {$ref: "#/components/schemas/Exit"}
        usage: {$ref: "#/components/schemas/Held"}
        gpu_load_percent: {type: integer, description: Only in the history}
        gpu_load_joint: {type: boolean}
        gpu_mem_peak_bytes: {type: integer, description: Only in the history}
        sweep: {$ref: "#/components/schemas/SweepRow"}
    SweepRow:
      type: object
      description: With `sweeps`, the array or batch file that a row stands for. The history gives only `id`
      required: [id]
      properties:
        id: {type: integer}
        tasks: {type: integer, description: "The number of its unfinished jobs, whatever the filter is"}
        counts: {type: object, additionalProperties: {type: integer}, description: The same by state}
        words: {type: object, additionalProperties: {type: integer}, description: "The same by the word that `divvy queue` shows, such as held or paused"}
        state_word: {type: string, description: Such a word for the whole sweep}
        started: {type: array, items: {type: integer}, description: The IDs of those that are not pending}
    Me:
      type: object
      required: [user, uid, operator, accounts, default_account, host, now_wall_us, utc_offset_s]
      properties:
        user: {type: string}
        uid: {type: integer}
        operator: {type: boolean}
        accounts: {type: array, items: {type: string}, description: "The accounts that the caller belongs to, the default first"}
        default_account: {type: string, nullable: true, description: Null if the caller may not submit jobs}
        host: {type: string}
        now_wall_us: {type: integer}
        utc_offset_s: {type: integer, description: The offset of the server's time zone}
    Held:
      type: object
      description: |
        GPU hours. A slice counts as its fraction of the GPU, by compute or memory, whichever is
        larger. `seen` is the portion of `held` during which divvyd monitored processes, and `idle`
        is the portion of `seen` with no process, or in pauses of a minute or more, or null if
        nothing was monitored. `measured` is
        the portion of `seen` and `outside` for which utilization was reported (whole GPUs, and
        slices on Hopper and later). `busy` is that time weighted by utilization, so an hour at 30%
        is 0.3, or null if nothing was measured.
      required: [parts, asked_card_hours, held_card_hours, compute_card_hours, memory_card_hours,
                 seen_card_hours, idle_card_hours, measured_card_hours, busy_card_hours]
      properties:
        parts: {type: integer, description: The number of slices and whole GPUs}
        asked_card_hours: {type: number, description: 'The time limit multiplied by the GPU fraction, or `held` for a job without --time'}
        held_card_hours: {type: number}
        compute_card_hours: {type: number}
        memory_card_hours: {type: number}
        seen_card_hours: {type: number}
        idle_card_hours: {type: number, nullable: true}
        measured_card_hours: {type: number}
        busy_card_hours: {type: number, nullable: true}
    UsageSummary:
      type: object
      required: [total, users, accounts, gpus, idle_waiting_gpu_hours]
      properties:
        total: {$ref: "#/components/schemas/SummaryLine"}
        users: {type: object, additionalProperties: {$ref: "#/components/schemas/SummaryLine"}}
        accounts: {type: object, additionalProperties: {$ref: "#/components/schemas/SummaryLine"}}
        gpus: {type: object, additionalProperties: {$ref: "#/components/schemas/SummaryLine"}}
        first_start_wall_us: {type: integer, format: int64, description: "When divvyd first saw a GPU, or 0"}
        idle_waiting_gpu_hours:
          type: object
          nullable: true
          description: |
            The capacity that was free while jobs waited, by cause; see divvy-report(1). Null with
            `user` or `account`, and if none of the days was observed.
          properties:
            limit: {type: number}
            reservation: {type: number}
            node: {type: number}
            fit: {type: number}
    SummaryLine:
      type: object
      required: [wait, completion]
      properties:
        wait: {$ref: "#/components/schemas/JobTimes"}
        completion: {$ref: "#/components/schemas/JobTimes"}
        tenant_us: {type: number, description: "For a GPU that was used: the time of all its tenants together"}
        in_use_us: {type: number, description: The time in which it had a tenant}
        tenants_peak: {type: integer}
        recent:
          type: object
          description: "For a user: the evidence for advice on requests"
          required: [jobs, out_of_memory, timed_out]
          properties:
            out_of_memory: {type: boolean, description: A job ran out of memory and fewer than ten have completed since}
            timed_out: {type: boolean, description: The same for a time limit}
            jobs:
              type: array
              description: The last ten completed GPU jobs that ran for at least a minute
              items:
                type: object
                properties:
                  run_us: {type: integer}
                  limit_us: {type: integer, description: 0 for none}
                  held_bytes: {type: integer, description: Its GPU memory; 0 if it could not have had less}
                  asked_bytes: {type: integer, description: "The memory of its request by size, if it got a slice or a whole GPU; otherwise 0"}
                  asked_compute_ppm: {type: integer, description: The same for the compute}
                  peak_bytes: {type: integer, description: 0 if unknown}
                  fraction: {type: number, description: "The fraction of a GPU that its slice had, or else 1"}
                  load_percent: {type: integer, nullable: true}
                  seen_us: {type: integer, description: The GPU time in which its processes were observed}
                  idle_us: {type: integer, description: "The part of that without a process, or in pauses of a minute or more"}
    JobTimes:
      type: object
      nullable: true
      description: The time from becoming eligible to the first start (`wait`) or to the end (`completion`). Null without jobs
      required: [jobs, mean_us, median_us, p90_us]
      properties:
        jobs: {type: integer}
        mean_us: {type: integer}
        median_us: {type: integer}
        p90_us: {type: integer}
    Usage:
      type: object
      required: [by, from, to, lines]
      properties:
        by: {type: string, enum: [user, account, profile, card, directory]}
        from: {type: string, format: date}
        to: {type: string, format: date, description: Exclusive}
        lines:
          type: array
          items:
            allOf:
              - $ref: "#/components/schemas/Held"
              - type: object
                required: [key]
                properties:
                  key: {type: string, description: "A user, an account, a profile (such as 2g.20gb or whole) or a GPU (such as gpu0)"}
                  outside_card_hours: {type: number, description: "Usage by unmanaged processes, which is not included in `held`"}
                  daily: {$ref: "#/components/schemas/DailyUsage"}
                  jobs: {type: integer, description: "With `waits`, the jobs whose first attempt ended in the range"}
                  wait_median_us: {type: integer, nullable: true, description: "Their time from becoming eligible to the start"}
                  wait_p90_us: {type: integer, nullable: true}
        days: {type: array, items: {type: string, format: date}, description: "With step=day, the days of the range"}
        recorded_from: {type: string, format: date, description: "With step=day, the day of the first record, or today"}
        daily_other: {nullable: true, allOf: [{$ref: "#/components/schemas/DailyUsage"}], description: The sum of the lines without `daily`}
    DailyUsage:
      type: object
      description: |
        One value for each of `days`. Only the 40 largest lines have it, or fewer for more than 59
        days. Null stands for a day before the first record or in the future, and for time that was
        not observed. It also replaces a value near 0 if most of the day's hours were not measured.
      required: [held_gpu_hours, idle_gpu_hours, busy_gpu_hours]
      properties:
        held_gpu_hours: {type: array, items: {type: number, nullable: true}}
        idle_gpu_hours: {type: array, items: {type: number, nullable: true}}
        busy_gpu_hours: {type: array, items: {type: number, nullable: true}}
        unmanaged_gpu_hours: {type: array, items: {type: number}, description: Absent if all are 0}
    LoadHistory:
      type: object
      required: [from_wall_us, step_us, points, series]
      properties:
        from_wall_us: {type: integer, description: "Point i covers the step that begins at from_wall_us + i * step_us"}
        step_us: {type: integer}
        points: {type: integer, description: The length of each list of values}
        series:
          type: array
          description: "At most 128. A null value is a gap: divvyd was not running, or the driver did not report it"
          items:
            type: object
            required: [address, gpu, job, attempt, mem_total_bytes, load_percent, mem_used_bytes]
            properties:
              address: {type: string}
              gpu: {type: integer}
              job: {type: integer, nullable: true}
              attempt: {type: integer, nullable: true}
              mem_total_bytes: {type: integer, nullable: true, description: "The memory of the GPU or slice, or the limit of the share"}
              load_percent: {type: array, items: {type: integer, nullable: true}, description: "The mean of each step. For a GPU in MIG mode, that of its slices, weighted by their share of its compute"}
              mem_used_bytes: {type: array, items: {type: integer, nullable: true}, description: "The peak of each step, in whole MiB"}
              power_mw: {type: array, items: {type: integer, nullable: true}, description: The mean. Only for GPUs}
              temperature_c: {type: array, items: {type: integer, nullable: true}, description: The peak. Only for GPUs}
    GpuEvents:
      type: object
      required: [events]
      properties:
        events:
          type: array
          items:
            type: object
            required: [wall_us, gpu, address, kind, text, user, xid]
            properties:
              wall_us: {type: integer}
              gpu: {type: integer}
              address: {type: string, description: "The GPU, or for `health` possibly a slice"}
              kind: {type: string, description: "fault, cleared, health, reset, pool, mode or maintenance (which includes quarantine). Later versions can add kinds"}
              text: {type: string}
              reason_facts: {type: array, nullable: true, items: {$ref: "#/components/schemas/Clause"}, description: "The structured form of `text`; null if only that was stored"}
              user: {type: string, nullable: true, description: "The operator who made the change, or the owner of the job that had the fault"}
              xid: {type: integer, nullable: true}
    Benchmark:
      type: object
      required: [id, gpu_uuid, state, error]
      properties:
        id: {type: integer, description: The job that holds the GPU}
        gpu_uuid: {type: string}
        state:
          type: string
          enum: [waiting, running, restoring, failed]
          description: "`failed`: the GPU could not be restored. It is listed until its next benchmark or a restart of divvyd"
        error: {type: string, nullable: true, description: Why the last attempt to restore the GPU failed}
    BenchmarkJob:
      type: object
      required: [id]
      properties:
        id: {type: integer}
    StartEstimate:
      type: object
      required: [starts_now, expected_start_wall_us, expected_place, earliest_start_wall_us, ahead,
                 preempts, limit_us, backfill_limit_us, reason, reason_facts]
      properties:
        starts_now: {type: boolean}
        expected_start_wall_us: {type: integer, nullable: true, description: "Null if holders have no time limit, or about 8 or more jobs are ahead"}
        expected_place: {type: string, nullable: true}
        earliest_start_wall_us: {type: integer, nullable: true, description: The start if no job were ahead}
        ahead: {type: integer, description: The pending jobs with a higher priority}
        preempts: {type: integer, description: The running jobs that would be stopped for it}
        limit_us: {type: integer, nullable: true, description: "Its time limit, which may be the default"}
        note: {type: string, description: "How its CPUs or RAM would be reduced or charged. Absent if they would not"}
        backfill_limit_us: {type: integer, nullable: true, description: The longest time limit with which it would start now}
        reason: {type: string, nullable: true, description: As in Job}
        reason_facts: {type: array, nullable: true, items: {$ref: "#/components/schemas/Clause"}}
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
                  sweep_id: {type: integer, description: "The ID of its batch file, array or job. With `rerun_of`, that of the original"}
                  dropped: {type: boolean, description: "Its value was dropped while the task waited to run again. Known once the job has expired"}
                  rerun_of:
                    type: object
                    description: The expired job that did not complete, and whose place this job has taken
                    properties:
                      id: {type: integer}
                      array_id: {type: integer, nullable: true}
                  gpu_mem_peak_bytes: {type: integer, nullable: true, description: Summed over its GPUs}
                  gpu_load_percent: {type: integer, nullable: true, description: The mean over its run time}
        next: {type: integer, nullable: true, description: Pass this as `after` to get the next page}
    UnmanagedSessions:
      type: object
      required: [sessions, next]
      properties:
        sessions:
          type: array
          items:
            type: object
            required: [user, account, allocation, start_wall_us, end_wall_us, gpu_mem_peak_bytes, gpu_load_percent]
            properties:
              user: {type: string}
              account: {type: string}
              allocation: {type: object, description: "The keys of Placed, without `task`"}
              start_wall_us: {type: integer}
              end_wall_us: {type: integer, description: When it was last seen; it may still be running}
              gpu_mem_peak_bytes: {type: integer, nullable: true, description: Of the user's processes together}
              gpu_load_percent:
                type: integer
                nullable: true
                description: The mean. It includes other users' processes if the driver does not separate them
        next: {type: integer, nullable: true, description: Pass this as `after` to get the next page}
    Why:
      type: object
      required: [id, summary, terms, sooner, ahead, holders]
      properties:
        id: {type: integer}
        summary: {type: string}
        reason_facts:
          type: array
          nullable: true
          description: The structured form of `summary`, as in Job
          items: {$ref: "#/components/schemas/Clause"}
        terms:
          type: array
          items:
            type: object
            required: [what, text]
            properties:
              what: {type: string}
              text: {type: string}
              brief: {type: string, description: A shorter form of the text for people}
              redundant: {type: boolean, description: The term only repeats another one}
              facts:
                type: array
                nullable: true
                description: The structured form of `text`. Null if only text is available
                items: {$ref: "#/components/schemas/Clause"}
        sooner: {type: array, items: {type: string}, description: Changes that would let the job start sooner}
        ahead:
          type: object
          nullable: true
          required: [own, account, others, first]
          description: >-
            The jobs ahead of this one under the current fair-share values. Null if the job is not
            in the scheduling order
          properties:
            own: {type: integer, description: "Jobs of the same user and account, if users have individual shares"}
            account: {type: integer, description: Other jobs of the same account}
            others: {type: integer, description: Jobs of other accounts}
            first:
              type: array
              description: The first of these jobs, in order
              items:
                type: object
                required: [job, user, account, name, expected_start_wall_us]
                properties:
                  job: {type: integer}
                  array_id: {type: integer, description: As in Hold}
                  array_index: {type: integer}
                  user: {type: string}
                  account: {type: string}
                  name: {type: string}
                  expected_start_wall_us: {type: integer, nullable: true}
        holders:
          type: array
          description: The holders of the GPUs
          items:
            type: object
            required: [where, job, user, name, since_wall_us, until_wall_us, pids]
            properties:
              where: {type: string, description: "gpu0, or gpu0/2g.20gb@4"}
              job: {type: integer, nullable: true, description: Null for an unmanaged process}
              array_id: {type: integer, description: As in Hold}
              array_index: {type: integer}
              lease: {type: integer, description: "The lease ID, if the holder is a lease"}
              user: {type: string, nullable: true}
              name: {type: string, description: The name of the job or process}
              limit_grows: {type: boolean, description: "Present if `until_wall_us` assumes that other jobs on its shared GPU slow the job down"}
              since_wall_us: {type: integer, nullable: true}
              until_wall_us: {type: integer, nullable: true, description: The latest end according to the time limit}
              pids: {type: array, items: {type: integer}, description: "For a job, its initial process, followed by the processes that the driver lists"}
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
        driver_trouble: {type: string, nullable: true, description: The reason why the driver is not responding}
        directory_trouble:
          type: string
          nullable: true
          description: The user directory's failure, if any. Cached results are used in the meantime
        isolation: {type: string, nullable: true}
        isolation_why: {type: string, nullable: true, description: The reason why stronger isolation is unavailable}
        filter:
          type: object
          nullable: true
          description: The host-wide device filter. Null if it is not configured
          required: [state, why, gpus]
          properties:
            state: {type: string, enum: [enforced, removed, failed]}
            why: {type: string, nullable: true, description: The reason for the state failed}
            gpus: {type: array, items: {type: integer}, description: The GPUs of pool queue that it closes}
            slurm_gpus: {type: array, items: {type: integer}, description: The GPUs of pool slurm that it closes to logins. Absent if that pool is empty}
            slurm_open_why: {type: string, nullable: true, description: The reason why it leaves pool slurm open}
        jobs:
          type: object
          description: The number of jobs in each state
          additionalProperties: {type: integer}
        expected_starts:
          type: object
          description: >-
            The error of the first start estimate, over all jobs that received an estimate and then
            started
          required: [count, late, mean_off_us, p90_off_us, by_size]
          properties:
            count: {type: integer}
            late: {type: integer, description: Jobs that started more than 10 seconds after their estimate}
            mean_off_us: {type: integer, nullable: true, description: The mean absolute error. Null if there is no data}
            p90_off_us: {type: integer, nullable: true, description: The 90th percentile of the error. Null if it exceeds a day or there is no data}
            by_size:
              type: array
              description: >-
                Job counts for errors of up to 10 s, 1 min, 5 min, 15 min, 1 h, 4 h and 1 d, and for
                larger errors
              items: {type: integer}
        node:
          type: object
          description: Host resources. Null means that the resource is not accounted
          required: [mem_bytes, mem_used_bytes, cpu_milli, cpu_used_milli]
          properties:
            mem_bytes: {type: integer, nullable: true, description: Memory available for jobs in total}
            mem_used_bytes: {type: integer, nullable: true, description: "Memory allocated to running jobs, whether or not it is used"}
            cpu_milli: {type: integer, nullable: true, description: "1000 is one CPU"}
            cpu_used_milli: {type: integer, nullable: true}
        default_time_us: {type: integer, nullable: true, description: "The `nominal_us` of a job that requests no time limit"}
        max_time_us: {type: integer, nullable: true, description: The longest time limit that a job may request}
        cards: {type: integer}
        cards_queue: {type: integer, description: GPUs in pool `queue`}
        cards_trouble: {type: integer, description: GPUs that are unhealthy or quarantined}
        jobs_suspended: {type: integer, description: How many of the `running` jobs are paused}
        jobs_between_runs: {type: integer, description: How many of the `pending` jobs have `has_run`}
        own_variables: {type: boolean, description: "Always true: a change accepts `environment.shell`"}
        first_job_id: {type: integer, description: "The key of divvy.yaml, or 1"}
        next_job_id: {type: integer, description: The ID that the next job will get}
        gpus_ignored: {type: integer, description: GPUs that divvy.yaml ignores}
        warnings:
          type: array
          description: >-
            Settings that are valid but probably mistakes, as reported by divvyd --check, and
            monitoring services that failed to restart
          items: {$ref: "#/components/schemas/Warning"}
    Warning:
      type: object
      required: [code, text]
      properties:
        code: {type: string, description: "A stable identifier, such as time_without_unit, retired_setting, one_user_holds_all, class_never_preempted, rule_never_acts, card_differs, monitor_stopped, card_undecided, shim_unavailable, owner_departed, start_failed, host_crash, not_allowed, pause_failed or config_changed"}
        text: {type: string, description: A sentence that includes a recommendation}
    Hold:
      type: object
      required: [kind, name, user]
      properties:
        kind: {type: string, enum: [job, lease, foreign, unknown]}
        name: {type: string, description: The job name. Empty for a process}
        user: {type: string, nullable: true, description: "For an unmanaged process, its UID, except in the overview"}
        job: {type: integer}
        array_id: {type: integer, description: "If the job is an array task. People know it as ARRAY_ID_INDEX"}
        array_index: {type: integer}
        attempt: {type: integer}
        lease: {type: integer, description: "The lease ID, if the holder is a lease"}
        task: {type: integer}
        since_boot_us: {type: integer, nullable: true}
        until_boot_us: {type: integer, nullable: true, description: The latest end according to the time limit}
        pid: {type: integer, nullable: true, description: "For a job, the task's first process, or null before it has started. Otherwise, one of the unmanaged processes"}
        since_wall_us: {type: integer, nullable: true, description: Overview}
        until_wall_us: {type: integer, nullable: true, description: Overview}
        limit_end_wall_us: {type: integer, description: "Overview, for a job on a shared GPU whose time limit can still grow. The end of its current limit; `until_wall_us` is the latest possible end"}
        lease_kind: {type: string, description: "Overview, for a lease. As `kind` in Lease"}
        account: {type: string, description: "Overview, for a job, like the fields below"}
        service: {type: string, nullable: true, description: The service of which the job is a replica}
        idle_since_wall_us: {type: integer, nullable: true, description: "Since when this allocation is idle, by the thresholds of `idle` in divvy.yaml. Null if it is busy or its activity is unknown"}
        idle_end_wall_us: {type: integer, nullable: true, description: When the job is stopped if it stays idle}
        paused: {type: boolean, description: Absent unless the job is paused}
        load_percent: {type: integer, nullable: true, description: The job's own utilization of this allocation}
        load_joint: {type: boolean, description: "That utilization is of all the user's MPS clients on the GPU together. Absent if not"}
        mem_used_bytes: {type: integer, nullable: true, description: The memory that the job's processes use on it}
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
        start: {type: integer, description: The first memory unit}
        units: {type: integer, description: The number of memory units}
        ci_profile_id: {type: integer}
        ci_start: {type: integer, description: The first compute slice within the GPU instance}
        ci_slices: {type: integer}
        full: {type: boolean, description: The compute instance fills its GPU instance}
        uuid: {type: string}
        generation: {type: integer, description: "Divvy's own counter, needed because a re-created slice can have the same UUID"}
        leaving: {type: boolean, description: "A layout change is waiting for the slice, so it is not allocated again"}
        in_use: {type: boolean, description: "A process outside any job has the slice open, or another scheduler offers it. It stays in service and is not destroyed for now"}
        adopted: {type: boolean, description: "Divvy did not create the slice, and destroys it only on explicit request"}
        health_state: {$ref: "#/components/schemas/HealthState"}
        health_cause: {type: string, nullable: true, description: As `cause` in Health}
        health_number: {type: integer, description: "The XID, the error count or the driver's recovery action"}
        health_since: {type: integer, nullable: true, description: Microseconds since 1970}
        health_reason: {type: string, nullable: true}
        hold: {nullable: true, allOf: [{$ref: "#/components/schemas/Hold"}]}
        mem_total_bytes: {type: integer, nullable: true}
        mem_used_bytes: {type: integer, nullable: true}
        load_percent: {type: integer, nullable: true, description: "Utilization, if the GPU reports it (GPM, on Hopper and later)"}
        load_since_boot_us: {type: integer, nullable: true, description: The start of the interval that `load_percent` covers}
        sram_uncorrected: {type: integer, nullable: true, description: Uncorrectable SRAM errors of this slice since the last driver load or GPU reset}
        meters: {$ref: "#/components/schemas/Meters"}
    Process:
      type: object
      required: [pid, uid, name]
      properties:
        pid: {type: integer}
        uid: {type: integer, nullable: true}
        name: {type: string}
        start_ticks: {type: integer, description: "Field 22 of /proc/PID/stat, or 0 if it is unreadable"}
        mem_bytes: {type: integer, nullable: true}
        gi: {type: integer, nullable: true}
        ci: {type: integer, nullable: true}
        graphics: {type: boolean}
        mps: {type: boolean, description: "It is an MPS client, so the driver counts its utilization as its server's. Absent if not"}
        load_percent: {type: integer, description: The process's GPU utilization. Present if the GPU has several processes and the driver reports it}
        stranger: {type: boolean, description: "The process is unmanaged, meaning that no job, lease or divvy.yaml entry covers it. Absent if it has not been classified"}
        user: {type: string, description: "With `overview`, the owner of an unmanaged process"}
        job: {type: integer, description: "For an unmanaged process, the job that started it but does not hold this GPU or slice"}
        array_id: {type: integer, description: As in Hold}
        array_index: {type: integer}
    Profile:
      type: object
      required: [id, name, slices, units, mem_bytes, starts]
      properties:
        id: {type: integer, description: The profile ID that nvidia-smi shows}
        name: {type: string}
        slices: {type: integer}
        units: {type: integer}
        mem_bytes: {type: integer, description: "Usable memory, which depends on the driver"}
        starts: {type: array, items: {type: integer}, description: The valid first memory units}
        index: {type: integer, description: NVML_GPU_INSTANCE_PROFILE_*}
        sms: {type: integer}
        copy_engines: {type: integer}
        decoders: {type: integer}
        encoders: {type: integer}
        jpegs: {type: integer}
        ofas: {type: integer}
        max: {type: integer, description: The maximum number of instances on an empty GPU}
        order: {type: array, items: {type: integer}, description: The driver's own placement order}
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
      description: A GPU model. Values that the driver does not report are null
      type: object
      required: [name, units, slices, mem_bytes, profiles]
      properties:
        name: {type: string}
        units: {type: integer, description: The number of memory units}
        slices: {type: integer, description: The number of compute slices}
        mem_bytes: {type: integer, nullable: true}
        activation:
          type: string
          enum: [none, reset, immediate, not told]
          description: How a MIG mode change takes effect
        key: {type: string, description: The name of the GPU model file. Empty if the data comes from the driver}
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
        no_own_memory: {type: boolean, description: "Present if the driver shows that the GPU uses the machine's memory"}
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
        gpu: {type: integer, description: "The GPU index, N in gpuN"}
        uuid: {type: string}
        bus_id: {type: string}
        health: {type: string, enum: [ok, lost, unresponsive, reset required, hidden]}
        trouble: {type: string, nullable: true}
        board: {$ref: "#/components/schemas/Board"}
        mig_capable: {type: boolean}
        mig_now: {type: boolean}
        mig_pending: {type: boolean, description: The MIG mode after the next reset}
        index: {type: integer, description: "The current NVML index, which is not stable"}
        minor: {type: integer, nullable: true, description: N in /dev/nvidiaN}
        xid_last: {type: integer, description: "The last XID error, or 0"}
        owners_known: {type: boolean}
        vgpu: {$ref: "#/components/schemas/VgpuHost"}
        vgpu_pool: {type: boolean, description: "Present and true in pool `vgpu`"}
        pod_mps:
          type: object
          description: The MPS server for pods. Present if Kubernetes offers or uses the GPU as MPS replicas
          required: [replicas, ready, blocked]
          properties:
            replicas: {type: integer}
            ready: {type: boolean, description: The server runs with the limits for that many replicas}
            blocked: {type: string, nullable: true, description: The reason why no server is started for now}
        quarantine: {type: string, nullable: true, description: The reason why the GPU accepts no jobs}
        health_state: {$ref: "#/components/schemas/HealthState"}
        health_cause: {type: string, nullable: true, description: "As `cause` in Health, but null for a job that cannot be killed"}
        health_number: {type: integer, description: "The XID, the error count or the driver's recovery action"}
        health_since: {type: integer, nullable: true, description: Microseconds since 1970}
        health_reason: {type: string, nullable: true}
        laid_out: {type: boolean, description: The slices belong to a persistent layout. Jobs use them but do not change them}
        no_turn: {type: boolean, description: "The MIG mode can change only with a reboot. Until then, the GPU serves jobs in its current mode"}
        slices_fixed: {type: boolean, description: "Only the MIG devices can be listed. They cannot be changed, and their placements are inferred"}
        mem_is_numa: {type: boolean, description: "Present if the driver says that Linux manages the GPU's memory as a NUMA node"}
        mem_unattributed: {type: boolean, description: "Memory can be in use without a listed process (NUMA GPU, container or WSL2)"}
        switch_since_boot_us: {type: integer, description: "Present while another process changes the MIG mode or resets the GPU: when that began, in microseconds since the boot"}
        vgpu_guest: {type: boolean, description: Present inside a VM whose GPU is a vGPU}
        guest_license: {type: string, nullable: true, description: "With vgpu_guest: licensed or unlicensed"}
        mig_refused: {type: boolean, description: The driver denied or does not support the last MIG change}
        mig_stuck: {type: boolean, description: "A MIG change has been blocked, failing or pending for a while. The GPU serves jobs in its current mode"}
        mig_obstacle: {type: string, nullable: true, description: "What will keep the MIG mode from changing: `privileges`, `nvidia_drm`, a value of `settings_kept` or, under some hypervisors, `virtual_machine`. More values may be added"}
        settings_kept: {type: string, nullable: true, description: "Why divvyd changes no setting of the GPU: `build`, `variable` (DIVVY_KEEP_GPU_SETTINGS) or `personal_queue`"}
        mode_stays: {type: boolean, description: The MIG mode cannot be changed at present; see `in_the_way`}
        changing: {type: boolean, description: A layout change is in progress. Unaffected slices stay in service}
        no_cuts: {type: boolean, description: "No slices are created, because a layout change is waiting or a creation failed"}
        in_the_way: {type: string, nullable: true, description: The process or failure that currently prevents changes to the mode or slices}
        reserved: {type: string, nullable: true, description: The reason why the GPU temporarily accepts no new jobs}
        planned:
          type: array
          description: The next 4 planned maintenance windows, ordered by start time. One that ends when it begins is a maintenance that waits for running jobs, and begins by then
          items:
            type: object
            required: [from_wall_us, until_wall_us]
            properties:
              from_wall_us: {type: integer}
              until_wall_us: {type: integer}
        free:
          type: array
          description: >-
            Overview. What a job could get now, ordered by `start`. Slices do not overlap, and the
            largest profiles are fitted first. The units of an idle slice count as free
          items:
            type: object
            required: [kind, profile, start, units, mem_bytes, until_wall_us]
            properties:
              kind: {type: string, enum: [gpu, slice, share]}
              profile: {type: string, nullable: true}
              start: {type: integer, nullable: true, description: The first memory unit of a slice}
              units: {type: integer, nullable: true}
              mem_bytes: {type: integer}
              until_wall_us: {type: integer, nullable: true, description: When a reservation or maintenance needs it}
        booked_for: {type: string, nullable: true, description: Overview. The user or account of a booking that is under way on the GPU}
        booked_until_wall_us: {type: integer, nullable: true, description: Overview. The end of that booking}
        draining_for: {type: integer, nullable: true, description: "Overview. The pending job for which the GPU is reserved while that job's start time is unknown"}
        draining_for_label: {type: string, description: "Overview. That job as people know it: 62, or 60_2 for an array task"}
        idle_since_boot_us: {type: integer, description: "0 if the GPU is in use or the time is unknown"}
        paused_count: {type: integer, description: "The paused jobs that have left this GPU, and continue on it. Absent if there is none"}
        paused: {description: "The first of them; `since_boot_us` is when it left", allOf: [{$ref: "#/components/schemas/Hold"}]}
        hold: {nullable: true, allOf: [{$ref: "#/components/schemas/Hold"}]}
        pool: {$ref: "#/components/schemas/Pool"}
        mode: {$ref: "#/components/schemas/Mode"}
        shared:
          type: object
          nullable: true
          description: Set while the GPU is in mode `shared` or still has shares, and null otherwise
          required: [open, words, memory_held, room_bytes, promised_bytes, shares]
          properties:
            open: {type: boolean, description: The GPU is in mode `shared` and accepts new shares}
            words: {type: string, enum: ["shared, cooperative", "shared, shim", "shared, memory held"]}
            memory_held: {type: boolean, description: The driver enforces the memory limits}
            room_bytes: {type: integer, description: The total memory available for shares}
            promised_bytes: {type: integer}
            outside_bytes: {type: integer, description: "Memory that new shares cannot have because programs that are not in `shares` use it, such as a desktop"}
            shim: {type: boolean, description: "New shares run with the CUDA shim, and can have compute guarantees"}
            hard: {type: boolean, description: Compute guarantees are also upper limits}
            timeslice: {type: string, nullable: true, description: "The driver's time slice (short, medium or long), once Divvy has set it and read it back"}
            guaranteed_ppm: {type: integer, description: The sum of the shares' compute guarantees}
            mps_blocked: {type: string, nullable: true, description: The reason why the GPU temporarily accepts no MPS jobs of any user}
            shares:
              type: array
              items:
                type: object
                required: [mem_bytes, hold]
                properties:
                  mem_bytes: {type: integer, description: The holder's memory limit}
                  mem_max_bytes: {type: integer, description: "The total up to which the share may borrow memory. Absent if it may not"}
                  guarantee_ppm: {type: integer, description: "The share's guaranteed fraction of GPU time. Absent without a guarantee"}
                  shim: {type: boolean, description: "The share runs with the CUDA shim. Absent means false"}
                  batch: {type: boolean, description: "The share counts as at least a third of the GPU's time. Absent means false"}
                  mps: {type: boolean, description: "The share runs under MPS. Absent means false"}
                  mps_ppm: {type: integer, description: "Under MPS, the upper limit on the share's compute. Absent without a limit"}
                  enforced_by: {type: string, description: "What enforces the memory limit: driver, shim, or polling by divvyd"}
                  used_bytes: {type: integer, nullable: true, description: The holder's memory usage. Null if the driver does not report it}
                  load_percent: {type: integer, nullable: true, description: The utilization that the holder causes on the GPU. Null if it is not known}
                  load_joint: {type: boolean, description: "That utilization is of all the user's MPS clients on the GPU together, so count it once in a sum. Absent if not"}
                  borrowed_bytes: {type: integer, description: The part of that usage which is borrowed. Present only if the share may borrow}
                  ceiling_bytes: {type: integer, description: The total that it may use at present. Present only if the share may borrow}
                  hold: {nullable: true, allOf: [{$ref: "#/components/schemas/Hold"}]}
        temperature_c: {type: integer, nullable: true}
        power_mw: {type: integer, nullable: true}
        power_limit_mw: {type: integer, nullable: true}
        load_percent: {type: integer, nullable: true}
        compute_mode: {type: integer, nullable: true, description: "The NVML compute mode (0 default, 2 prohibited, 3 exclusive process)"}
        app_sm_mhz: {type: integer, nullable: true, description: The SM application clock}
        app_mem_mhz: {type: integer, nullable: true, description: The memory application clock}
        mem_total_bytes: {type: integer, nullable: true}
        mem_used_bytes: {type: integer, nullable: true}
        numa_node: {type: integer, nullable: true}
        signs: {$ref: "#/components/schemas/Signs"}
        meters: {$ref: "#/components/schemas/Meters"}
        peers:
          type: array
          description: The topology relative to the other GPUs
          items:
            type: object
            required: [bus_id, nvlinks, path]
            properties:
              bus_id: {type: string}
              nvlinks: {type: integer, description: The number of NVLinks to the peer}
              path: {type: integer, description: "An nvmlGpuTopologyLevel_t value, where 0 is the closest"}
        slices: {type: array, nullable: true, items: {$ref: "#/components/schemas/Slice"}}
        processes: {type: array, nullable: true, items: {$ref: "#/components/schemas/Process"}}
    Events:
      type: object
      required: [events, last, missed]
      properties:
        events: {type: array, items: {$ref: "#/components/schemas/Event"}}
        last: {type: integer, description: Pass this as `after` in the next request}
        missed: {type: boolean, description: Events were lost. Read the inventory and the leases again}
        changed: {type: array, items: {type: string}, description: "With `topics`, those that changed, or all of them if `missed`"}
    Event:
      type: object
      description: |
        Fields by kind:

        * `card` (a GPU changed): gpu, uuid, present, health, pool, mode, mig_now, quarantine; pod_mps_ready if it has MPS replicas; vgpus in pool vgpu
        * `slices` (slices were created or destroyed): gpu, uuid, created, removed
        * `lease`: lease, change
        * `fault` (reported by the driver or kernel): gpu, uuid, parts, gi, ci, fault, code, pid
        * `health` (a health state changed): gpu, uuid, part, health_state, health_reason
        * `layout` (a layout change was requested or has finished): outcome
        * `stranger` (an unmanaged process): gpu, uuid, parts, gi, ci, pid, uid, user, program, job,
          change
        * `service`: service, change, message; for a replica also replica, job, failures
      required: [number, wall_us, kind]
      properties:
        number: {type: integer}
        wall_us: {type: integer, description: The time of the event}
        kind: {type: string, enum: [card, slices, lease, fault, health, layout, stranger, service]}
        gpu: {type: integer, description: "The GPU index, N in gpuN"}
        uuid: {type: string, description: The GPU's UUID}
        part: {type: string, description: The address of the GPU or slice}
        health_state: {$ref: "#/components/schemas/HealthState"}
        health_reason: {type: string, nullable: true}
        present: {type: boolean, description: The driver lists the GPU}
        health: {type: string, description: As in Card}
        pool: {$ref: "#/components/schemas/Pool"}
        mode: {$ref: "#/components/schemas/Mode"}
        pod_mps_ready: {type: boolean}
        vgpus: {type: integer, description: The number of vGPUs}
        mig_now: {type: boolean}
        quarantine: {type: string, nullable: true, description: The reason why the GPU accepts no jobs}
        created: {type: array, items: {$ref: "#/components/schemas/EventSlice"}}
        removed: {type: array, items: {$ref: "#/components/schemas/EventSlice"}}
        change: {type: string, description: "For a lease, `granted`, `lost` (its slice disappeared and is being re-created) or `ended`. For an unmanaged process, `seen`, `warned`, `ended` (it was sent SIGTERM) or `gone`. For a service, `created`, `applied`, `undone`, `restarted`, `scaled`, `stopped`, `removed`, `sleeping`, `awake`, `update-stopped`, `update-resumed`, or the new state of a replica"}
        lease: {$ref: "#/components/schemas/Lease"}
        outcome: {type: string, description: As in Layout}
        parts: {type: array, items: {type: string}, description: The addresses of the affected GPU or slices}
        gi: {type: integer, nullable: true, description: "The GPU instance, or null for the whole GPU"}
        ci: {type: integer, nullable: true, description: "The compute instance, or null for all"}
        fault: {type: string, description: "xid, ecc, …"}
        code: {type: integer, description: XID number}
        pid: {type: integer, nullable: true, description: The process named in the report}
        uid: {type: integer, nullable: true, description: "The UID of the process, or null if it is unknown"}
        user: {type: string, nullable: true, description: "The user name, or else the UID"}
        program: {type: string, description: The name that the process reports}
        job: {type: integer, nullable: true, description: "The job that started the process, or the replica's job"}
        service: {type: string, description: The name of the service}
        replica: {type: integer, description: "N in NAME.N, or 0 for the endpoint"}
        failures: {type: integer, description: The replica's consecutive failures}
        message: {type: string, description: "What happened, for people"}
    EventSlice:
      type: object
      required: [address, uuid, generation]
      properties:
        address: {type: string}
        uuid: {type: string}
        generation: {type: integer, description: As in Slice}
    Meters:
      type: object
      description: >-
        Monitoring data. Values that the driver does not report are omitted. Ratios are in
        millionths and give the activity between the last two polls, on Hopper and later
      properties:
        sm_mhz: {type: integer}
        mem_mhz: {type: integer}
        mem_temperature_c: {type: integer}
        mem_reserved_bytes: {type: integer, description: Memory reserved by the driver}
        mem_load_percent: {type: integer, description: The percentage of time during which memory was read or written}
        encoder_percent: {type: integer}
        decoder_percent: {type: integer}
        energy_mj: {type: integer, description: Energy used since the driver was loaded}
        pcie_replays: {type: integer}
        graphics_ppm: {type: integer}
        sm_ppm: {type: integer}
        occupancy_ppm: {type: integer}
        tensor_ppm: {type: integer}
        dram_ppm: {type: integer}
        fp64_ppm: {type: integer}
        fp32_ppm: {type: integer}
        fp16_ppm: {type: integer}
        pcie_sent_bytes: {type: integer, description: Per second}
        pcie_received_bytes: {type: integer, description: Per second}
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
        nvlink_bytes: {type: integer, description: "Per second, summed over both directions of all links"}
    Signs:
      type: object
      description: Health indicators reported by the driver. Unsupported values are null
      required: [ecc_uncorrected, rows_correctable, rows_uncorrectable, remap_pending, remap_failed,
                 recovery, slowdown]
      properties:
        ecc_uncorrected: {type: integer, nullable: true, description: Uncorrectable memory errors since the last driver load or GPU reset}
        rows_correctable: {type: integer, nullable: true, description: Rows remapped after correctable errors. This and the next three fields are not reported while the GPU has slices}
        rows_uncorrectable: {type: integer, nullable: true, description: Rows remapped after uncorrectable errors}
        remap_pending: {type: boolean, nullable: true, description: A row will be remapped at the next reset}
        remap_failed: {type: boolean, nullable: true, description: A row remapping has failed}
        recovery: {type: integer, nullable: true, description: "The recovery action that the driver requests (0 none, 1 reset, 2 reboot, 3 drain peer-to-peer traffic, 4 drain and reset). It requires driver 570 or later"}
        slowdown: {type: integer, nullable: true, description: "The clock throttle reasons, as the bit mask of nvmlDeviceGetCurrentClocksEventReasons"}
        retire_pending: {type: boolean, nullable: true, description: Faulty pages will be retired at the next reboot}
        fabric: {type: string, nullable: true, description: "The NVLink fabric registration, which is pending, failed or ready"}
        unreported: {type: boolean, nullable: true, description: Neither the driver nor the kernel log would report an error to divvyd}
    Inventory:
      type: object
      required: [taken_boot_us, taken_wall_us, driver_version, from_daemon, cards]
      properties:
        taken_boot_us: {type: integer}
        taken_wall_us: {type: integer}
        driver_version: {type: string}
        cuda_version: {type: string, nullable: true, description: "The newest CUDA version that the driver supports, such as 12.4"}
        from_daemon: {type: boolean}
        stops_services: {type: boolean, description: divvy.yaml lists services that are stopped during a MIG mode change}
        cards: {type: array, items: {$ref: "#/components/schemas/Card"}}
        now_wall_us: {type: integer, description: Overview}
        bookings: {type: array, items: {$ref: "#/components/schemas/Booking"}, description: Overview}
        available:
          type: array
          description: Overview. The availability of each GPU model and profile for a job whose time limit is `default_time`
          items:
            type: object
            required: [model, profile, free, next_wall_us]
            properties:
              model: {type: string}
              profile: {type: string, nullable: true, description: Null for whole GPUs}
              free: {type: integer}
              next_wall_us: {type: integer, nullable: true, description: When one is available at the latest. Null if that is unknown}
