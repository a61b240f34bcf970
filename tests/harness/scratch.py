"""A scratch project in which to try the build and the programs that judge tests."""

CLEAN = "int twice(int number) { return 2 * number; }\n"


class Project:
    """An empty directory in the home directory of `cmq`."""

    def __init__(self, cmq):
        self.cmq, self.directory = cmq, cmq.home / "project"
        self.directory.mkdir()

    def execute(self, *command, status=0, **variables):
        """Runs a command there, which must end with `status`; None allows all."""
        statuses = None if status is None else [status]
        return self.cmq.execute(*command, cwd=self.directory, variables=variables, statuses=statuses, timeout=900)

    def write(self, name, text):
        file = self.directory / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def write_program(self, name, text):
        self.write(name, text).chmod(0o755)
