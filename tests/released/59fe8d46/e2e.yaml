# Why the end-to-end tests of 59fe8d46 fail on the current build. ../old_suite.py describes the format.
