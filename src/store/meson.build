store = static_library('store',
  'cards.c', 'change.c', 'db.c', 'environment.c', 'faults.c', 'jobs.c', 'journal.c', 'leases.c', 'ledger.c', 'meta.c', 'migrate.c', 'past.c', 'preempted.c', 'promises.c', 'store.c', 'usage.c',
  'backup.c', 'reserve.c', 'restore.c', 'waits.c',
  include_directories: src_inc,
  dependencies: [model_dep, sqlite_dep])
store_dep = declare_dependency(link_with: store, dependencies: [model_dep, sqlite_dep])
