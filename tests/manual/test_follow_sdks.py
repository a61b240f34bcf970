"""The manual's programs for AWS's SDKs print what their page says. They need tools that `make test` lacks."""

from needs import need_modules, need_npm_packages
from test_follow import follow


def test_the_program_for_boto3_works(cmq):
    need_modules("boto3", "pytest", "xdist")
    follow(cmq, "programs.md", "Python")


def test_the_program_for_node_works(cmq):
    need_npm_packages()
    follow(cmq, "programs.md", "Node.js")
