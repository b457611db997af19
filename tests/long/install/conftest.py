"""The website's tests use the browser of tests/peers."""

from peers.conftest import chromium, page  # noqa: F401
