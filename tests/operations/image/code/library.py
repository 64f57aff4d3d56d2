# /// script
# dependencies = ["six==1.17.0"]
# ///
import getpass

import six
from fleet_workflows import Job, workflow


@workflow("tests/python", version="1.0.0")
def library(job: Job) -> str:
    return job.step("use", lambda: f"{getpass.getuser()} has six {six.__version__}")
