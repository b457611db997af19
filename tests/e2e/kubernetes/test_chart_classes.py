"""The Helm chart ships the device classes that the DRA driver prints."""

import pytest

import harness

DRIVER = harness.BUILD / "plugins/kubernetes/dra/divvy-dra-driver"
FILE = "dist/kubernetes/chart/device-classes.json"


@pytest.mark.skipif(
    not DRIVER.exists(), reason="divvy-dra-driver was not built: libcurl, nghttp2 or protobuf-c is missing"
)
def test_the_chart_has_the_classes_of_all_gpu_models():
    printed = harness.run(DRIVER, "--device-classes").stdout
    assert (harness.SOURCE / FILE).read_text() == printed, f"run: divvy-dra-driver --device-classes >{FILE}"
