"""Stores files that are not UTF-8 among the texts of a program: as Base64, below a folder that marks them."""

from binascii import a2b_base64, b2a_base64

BINARY = ".fleet-binary/"


def stored_file(name: str, content: bytes) -> tuple[str, str]:
    """The name and the text in the program's `files`."""
    try:
        return name, content.decode()
    except UnicodeDecodeError:
        return BINARY + name, b2a_base64(content, newline=False).decode()


def original_file(name: str, text: str) -> tuple[str, bytes]:
    """Reverses `stored_file`."""
    return (name.removeprefix(BINARY), a2b_base64(text)) if name.startswith(BINARY) else (name, text.encode())
