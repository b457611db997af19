# Why the end-to-end tests of a5f721b2 fail on the current build. ../old_suite.py describes the format.
[]
