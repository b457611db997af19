"""The frameworks that tests/long/programs/frameworks downloads, each with its simulated runtime."""
import pytest

import frameworks
import harness

FETCHED = harness.SOURCE / "build/long/frameworks"


def installation(name):
    assert (FETCHED / f"{name}.done").exists(), "run tests/long/programs/frameworks"
    return FETCHED / name


@pytest.fixture(scope="session")
def python_packages():
    return installation("python")


@pytest.fixture(scope="session")
def cpu_training():
    return installation("cpu-training")


@pytest.fixture(scope="session")
def old_pytorch():
    return installation("old-pytorch")


@pytest.fixture(scope="session")
def python(python_packages, tmp_path_factory):
    """The command of a job that can import torch and jax. Python compiles their modules at the first import."""
    runtime = frameworks.build_runtime(python_packages, tmp_path_factory.mktemp("python"))
    return ["env", "--unset=PYTHONDONTWRITEBYTECODE", f"LD_PRELOAD={runtime}", f"PYTHONPATH={python_packages}",
            "/usr/bin/python3", "-S"]


@pytest.fixture(scope="session")
def tensorflow_python(tmp_path_factory):
    packages = installation("tensorflow")
    runtime = frameworks.build_runtime(packages / "nvidia", tmp_path_factory.mktemp("tensorflow"))
    return ["env", "--unset=PYTHONDONTWRITEBYTECODE", f"LD_PRELOAD={runtime}", f"PYTHONPATH={packages}",
            "/usr/bin/python3", "-S"]


@pytest.fixture(scope="session")
def ollama(tmp_path_factory):
    runtime = frameworks.build_runtime(installation("ollama"), tmp_path_factory.mktemp("ollama"))
    return ["env", f"LD_PRELOAD={runtime}", installation("ollama") / "bin/ollama"]
