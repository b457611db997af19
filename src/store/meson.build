store = static_library('store',
  '../daemon/store/cards.c', '../daemon/store/change.c', '../daemon/store/db.c', '../daemon/store/environment.c', '../daemon/store/faults.c', '../daemon/store/jobs.c', '../daemon/store/journal.c', '../daemon/store/leases.c', '../daemon/store/ledger.c', '../daemon/store/meta.c', '../daemon/store/migrate.c', '../daemon/store/past.c', '../daemon/store/preempted.c', '../daemon/store/promises.c', '../daemon/store/store.c', '../daemon/store/usage.c',
  '../daemon/store/backup.c', '../daemon/store/reserve.c', '../daemon/store/restore.c', '../daemon/store/waits.c',
  include_directories: src_inc,
  dependencies: [model_dep, sqlite_dep])
store_dep = declare_dependency(link_with: store, dependencies: [model_dep, sqlite_dep])
