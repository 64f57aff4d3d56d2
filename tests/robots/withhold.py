"""Passes on the responses of an SFTP server, until the first XML file is in `inbox`. Later sessions get all."""

import os
import pathlib
import sys

withheld = pathlib.Path("withheld")
is_first = not withheld.exists()
while response := os.read(0, 65536):
    if is_first and (withheld.exists() or any(pathlib.Path("inbox").glob("*.xml"))):
        withheld.touch()
    else:
        sys.stdout.buffer.write(response)
        sys.stdout.buffer.flush()
