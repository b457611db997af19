subdir('conf')
subdir('client')
subdir('options')
subdir('format')
