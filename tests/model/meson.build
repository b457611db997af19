# The suite `slow` is left out of plain scripts/check.

drop_caches_dep = declare_dependency(sources: 'drop_caches.c')

# One line per model test: model_<name>.c and the modules that it links. Each prints its seed.
model_tests = {
  'backoff': sched_dep,
  'behind': [sched_dep, messages_dep],
  'borrowing': sharing_dep,
  'fit_together': [sched_dep, messages_dep],
  'idle': [sched_dep, messages_dep],
  'layout': [plan_dep, config_dep],
  'limits': sched_dep,
  'moves': [sched_dep, messages_dep],
  'place': plan_dep,
  'quotas': [sched_dep, messages_dep],
  'replicas': [sched_dep, messages_dep],
  'sched': [sched_dep, messages_dep, drop_caches_dep],
  'service': service_dep,
  'shares': replay_dep,
}

# Uses the simulated driver.
test('model boards', hermetic,
  args: executable('model_boards', 'model_boards.c', dependencies: [apply_dep, config_dep, test_dep]),
  suite: ['model', 'slow'], protocol: 'tap', timeout: 300, depends: [nvidia_ml, divvy_sim],
  env: ['CMOCKA_MESSAGE_OUTPUT=TAP', 'DIVVY_TEST_BIN=' + meson.project_build_root() / 'src'])

# Runs on the simulated driver's time slices.
test('model gpu_time', hermetic,
  args: executable('model_gpu_time', 'model_gpu_time.c', 'gpu_time_world.c',
    dependencies: [sharing_dep, sim_machine_dep, test_dep]),
  suite: ['model', 'slow'], protocol: 'tap', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout: 300)

foreach name, rooms : model_tests
  test('model ' + name, hermetic,
    args: executable('model_' + name, 'model_' + name + '.c', dependencies: [rooms, test_dep]),
    suite: 'model', protocol: 'tap', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout: 300,
    priority: 1) # the longest tests start first
endforeach

# Intercepts the scheduler's calls to the priority queue.
test('model line', hermetic,
  args: executable('model_line', 'model_line.c', dependencies: [sched_dep, test_dep],
    link_args: ['-Wl,--wrap=priority_next', '-Wl,--wrap=priority_first_of_query']),
  suite: 'model', protocol: 'tap', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout: 300)

# Switches off the caches that last for only one decision.
test('model caches', hermetic,
  args: executable('model_caches', 'model_caches.c',
    dependencies: [sched_dep, messages_dep, drop_caches_dep, test_dep],
    link_args: ['-Wl,--wrap=priority_next', '-Wl,--wrap=query_cache_set_representative']),
  suite: 'model', protocol: 'tap', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout: 300)

# Counts the calls to place_count_tasks() during victim selection.
test('model victims', hermetic,
  args: executable('model_victims', 'model_victims.c', dependencies: [sched_dep, test_dep],
    link_args: ['-Wl,--wrap=place_count_tasks']),
  suite: ['model', 'slow'], protocol: 'tap', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout: 300)

# Counts the passes of a scheduling cycle.
test('model ends', hermetic,
  args: executable('model_ends', 'model_ends.c', dependencies: [sched_dep, messages_dep, test_dep],
    link_args: '-Wl,--wrap=node_refresh'),
  suite: 'model', protocol: 'tap', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], timeout: 300)
