"""S3 against MinIO, with rclone as the other client. A mock gives the responses that MinIO does not."""

import http.client
import subprocess
import time

from case import BINARY, ConnectorCase, installed, pluck
from service import TOKEN, Reply, Service

PROGRAMS = installed("FLEET_SERVERS_DIR")
# The network namespace belongs to this test, so the port is free.
ADDRESS = "127.0.0.1:9000"
ODD_NAMES = ["a b+c", "100%20", "a&b=<c>?#d", "Größe🙂", "it's (1)*!~,;$@", " padded ", "007", "{id}", "a..b"]


def wait_until_ready():
    deadline = time.monotonic() + 60
    while True:
        connection = http.client.HTTPConnection(ADDRESS, timeout=10)
        try:
            connection.request("GET", "/minio/health/cluster", headers={"Host": "localhost"})
            state = connection.getresponse().status
        except OSError as error:
            state = error
        connection.close()
        if state == 200:
            return
        assert time.monotonic() < deadline, f"MinIO is not ready: {state}"
        time.sleep(0.05)


class MinioCase(ConnectorCase):
    common = {"bucket": "bucket"}
    # MinIO reads the bucket from host names below this one.
    domain = "minio.example"

    def setUp(self):
        super().setUp()
        self.settings = {"url": f"http://{ADDRESS}", "user": "fleet-test", "region": "eu-central-1"}
        variables = {"ROOT_USER": "fleet-test", "ROOT_PASSWORD": TOKEN, "SITE_REGION": "eu-central-1"}
        variables |= dict.fromkeys(["UPDATE", "BROWSER", "CALLHOME_ENABLE"], "off") | {"DOMAIN": self.domain}
        environment = {f"MINIO_{name}": value for name, value in variables.items()} | {"HOME": self.folder}

        (self.folder / "data" / self.common["bucket"]).mkdir(parents=True)
        command = [PROGRAMS / "minio", "server", "--quiet", "--address", ADDRESS, self.folder / "data"]
        self.addCleanup(self.enterContext(subprocess.Popen(command, env=environment)).kill)
        wait_until_ready()

    def rclone(self, *arguments):
        variables = {"PROVIDER": "Minio", "ENDPOINT": self.settings["url"], "REGION": "eu-central-1"}
        variables |= {"ACCESS_KEY_ID": "fleet-test", "SECRET_ACCESS_KEY": TOKEN}
        environment = {f"RCLONE_S3_{name}": value for name, value in variables.items()} | {"HOME": self.folder}
        return subprocess.check_output([PROGRAMS / "rclone", "--quiet", *arguments], env=environment, cwd=self.folder)


class HostBucketTest(MinioCase):
    # So 127.0.0.1 is the host name of the bucket, and the test needs no name server.
    common = {"bucket": "127"}
    domain = "0.0.1"

    def test_bucket_is_only_in_the_host_name(self):
        self.settings["hostBucket"] = "127"
        self.call("s3.upload", from_=self.file("a"), to="b/ä +")
        self.assertEqual(pluck(self.call("s3.list", recursive=True)["entries"], "path"), ["b/ä +"])
        self.assert_saved(self.call("s3.download", from_="b/ä +", to="back"), "back")

        self.fails("only for the bucket `127`", "s3.list", bucket="other")
        self.settings["hostBucket"] = "other"
        self.fails("must begin with `other.`", "s3.upload", bucket="other", from_=self.file("a"), to="a")


class MinioTest(MinioCase):
    def test_odd_keys_are_the_same_for_rclone(self):
        for name in ODD_NAMES:
            result = self.call("s3.upload", from_=self.file(name, BINARY + name.encode()), to="a +ä/")
            self.assert_has(result, path=f"a +ä/{name}")
        self.rclone("copy", ":s3:bucket/a +ä", "copy")
        copies = {path.name: path.read_bytes() for path in (self.folder / "copy").iterdir()}
        self.assertEqual(copies, {name: BINARY + name.encode() for name in ODD_NAMES})

        entries = self.call("s3.list", path="a +ä")["entries"]
        self.assertEqual(pluck(entries, "name"), sorted(ODD_NAMES))
        for entry in entries:
            self.assert_saved(self.call("s3.download", from_=entry["path"], to="back"), "back", copies[entry["name"]])

    def test_list_goes_beyond_1000_keys(self):
        self.assertEqual(self.call("s3.list"), {"entries": [], "count": 0, "more": False})
        (self.folder / "many").mkdir()
        keys = [f"many/{number:04}" for number in range(1005)]
        for key in keys:
            self.file(key, b"a")
        self.rclone("copy", "--s3-no-head", "many", ":s3:bucket/many")

        result = self.call("s3.list", recursive=True)
        self.assertEqual((pluck(result["entries"], "path"), result["more"]), (keys, False))
        self.assert_has(self.call("s3.list", path="many/", limit=1000), count=1000, more=True)
        [folder] = self.call("s3.list")["entries"]
        self.assert_has(folder, path="many/", name="many", type="folder")

    def test_upload_replaces_only_if_asked(self):
        self.call("s3.upload", from_=self.file("a", b""), to="a")
        self.fails("overwrite", "s3.upload", from_=self.file("a"), to="a")
        self.assert_saved(self.call("s3.download", from_="a", to="in/"), "in/a", b"")
        self.call("s3.upload", from_=self.file("a"), to="a", overwrite=True)
        self.assertEqual(self.rclone("cat", ":s3:bucket/a"), BINARY)

    def test_errors_name_their_cause(self):
        self.assert_has(self.fails("NoSuchKey", "s3.download", from_="a", to="a"), status=404)
        self.assertFalse((self.folder / "a").exists())
        self.fails("NoSuchBucket", "s3.list", bucket="missing")
        self.fails("..", "s3.upload", from_=self.file("a"), to="b/../a")
        self.fails("5 GiB", "s3.upload", from_=self.sparse_file((5 << 30) + 1), to="a")
        self.settings["secret"] = "another-secret"
        self.fails("SignatureDoesNotMatch", "s3.list")


class FaultTest(ConnectorCase):
    def test_throttling_is_repeated_and_a_cut_list_fails(self):
        server = self.start(Service())
        self.settings = {"url": server.url, "user": "fleet-test"}
        xml = {"Content-Type": "application/xml"}
        server.inject(Reply(b"<Error><Code>SlowDown</Code><Message>Wait.</Message></Error>", 503, xml))
        server.inject(Reply(b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>", 200, xml))
        self.fails("incomplete", "s3.list", bucket="bucket")
