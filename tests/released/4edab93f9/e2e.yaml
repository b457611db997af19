# Why the end-to-end tests of 4edab93f9 fail on the current build. ../old_suite.py describes the format.
