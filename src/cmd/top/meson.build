# The model and the views need no terminal, so their tests are built without ncurses too.
top_layout = static_library('top_layout',
  'model/actions.c',
  'model/cluster_state.c',
  'model/keys.c',
  'model/model.c',
  'model/requests.c',
  'model/rows.c',
  'model/server_state.c',
  'model/short_text.c',
  'model/tiles.c',
  'view/canvas.c',
  'view/footer.c',
  'view/frame.c',
  'view/gpu_map.c',
  'view/job_list.c',
  'view/page_gpus.c',
  'view/page_job.c',
  'view/page_services.c',
  'view/page_users.c',
  'view/pages.c',
  'view/phrases.c',
  'view/sparkline.c',
  'view/summary.c',
  dependencies: jansson_dep,
  kwargs: module)
top_layout_dep = declare_dependency(link_with: top_layout,
  dependencies: [render_dep, rpc_dep, service_dep])

if curses_dep.found()
  top = static_library('top',
    'action_queue.c',
    'cluster_feed.c',
    'daemon_feed.c',
    'driver_feed.c',
    'foreground.c',
    'process_lookup.c',
    'terminal.c',
    'user_lookup.c',
    dependencies: [jansson_dep, curses_dep],
    kwargs: module)
  top_dep = declare_dependency(link_with: top,
    dependencies: [top_layout_dep, command_dep, config_dep, driver_dep, host_filter_dep, curses_dep])
endif
