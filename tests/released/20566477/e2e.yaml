# Why the end-to-end tests of 20566477 fail on the current build. ../old_suite.py describes the format.
