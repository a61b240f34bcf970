"""The cases of cases/ through boto3, the only client of test_amazon_clients.py that `make test` installs."""

import pytest

from test_amazon_clients import cells, run  # noqa: F401 (a fixture)


@pytest.mark.parametrize("run, title", list(cells("boto3")), indirect=["run"], scope="module")
def test_case(run, title):  # noqa: F811
    run.case(title)
