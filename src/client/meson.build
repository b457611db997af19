subdir('rpc')
subdir('render')
subdir('command')
subdir('submit')
