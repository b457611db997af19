subdir('conf')
subdir('options')
subdir('format')
