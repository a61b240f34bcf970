"""Development brokers and clusters whose data directories are small file systems in memory."""

from pathlib import Path

from broker import Broker, Cluster
from needs import need_to_run

UNSHARE = ["unshare", "--map-root-user", "--mount"]


class SmallDiskBroker(Broker):
    """A broker on a disk that only it has mounted. Once it is ready, other processes reach that disk at `disk`."""

    def __init__(self, cmq, *options, disk_bytes, name="broker", **settings):
        need_to_run([*UNSHARE, "true"], "user and mount namespaces")
        mounting = f'mkdir {name}; mount -t tmpfs -o size={disk_bytes},mode=700 none {name}; exec "$@"'
        super().__init__(cmq, *options, name=name, launcher=[*UNSHARE, "sh", "-ec", mounting, "sh"], **settings)

    def ready(self):
        super().ready()
        self.disk = Path(f"/proc/{self.process.pid}/cwd/{self.name}")
        return self

    def use(self):
        """The commands get copies of the files that they need from that disk."""
        super().use()
        for variable in "CMQ_CA_FILE", "CMQ_SECRET_KEY_FILE":
            copy = self.cmq.home / variable.lower()
            copy.touch(0o600)
            copy.write_bytes((self.disk / "identity" / Path(self.cmq.environment[variable]).name).read_bytes())
            self.cmq.environment[variable] = copy
        return self


class SmallDiskCluster(Cluster):
    """Three nodes with disks of these sizes. The first node founds the cluster, and leads it."""

    def __init__(self, cmq, disk_bytes):
        self.disk_bytes = disk_bytes
        super().__init__(cmq)

    def new_node(self, *options, **settings):
        return SmallDiskBroker(self.cmq, *options, disk_bytes=self.disk_bytes[len(self.nodes)], **settings)
