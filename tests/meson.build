# lib/    fixtures that several tests share
# unit/   one cmocka program per header
# model/  random event sequences against the core, checked by invariants
# fuzz/   every parser; replays its seeds, or fuzzes with -Dfuzz=true
# e2e/    libraries that end-to-end tests preload; scripts/check runs the Python tests
tests_inc = include_directories('.')
test_dep = declare_dependency(include_directories: tests_inc, dependencies: cmocka_dep)
hermetic = find_program('hermetic.py')
subdir('unit')
subdir('model')
subdir('fuzz')
subdir('e2e')
