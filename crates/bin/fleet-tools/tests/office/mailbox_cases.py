"""Writes messages with attachments to the Maildir in `mail`, and prints what `email.read` must return for each as JSON.

Python's `email` supplies the expected bytes and names. A case states them itself only where its comment gives a reason.
"""

import base64
import binascii
import email
import email.policy
import json
import random
from dataclasses import dataclass
from pathlib import Path

CHARSETS = {
    "utf-8": "Müller €", "utf-8-sig": "Müller", "utf-16": "Müller", "utf-16be": "Müller", "utf-16le": "Müller",
    "utf-32": "Müller", "utf-7": "Müller", "us-ascii": "Miller", "iso-8859-1": "Müller", "iso-8859-2": "Łódź",
    "iso-8859-15": "5 €", "windows-1250": "Łódź", "windows-1251": "Київ", "windows-1252": "Köln €",
    "windows-1254": "Şehir", "windows-1256": "مدينة", "koi8-r": "Город", "cp850": "Köln", "cp037": "Köln",
    "macintosh": "Köln", "shift_jis": "東京", "euc-jp": "東京", "iso-2022-jp": "東京", "gb18030": "北京",
    "big5": "臺北", "euc-kr": "서울",
}
BINARY = bytes(range(256)) + random.Random(1).randbytes(3000)
INNER = (
    b"Subject: inner\r\nContent-Type: multipart/mixed; boundary=b2\r\n\r\n--b2\r\n"
    b"Content-Type: text/csv; name=inner.csv; charset=iso-8859-1\r\n\r\nK\xf6ln\r\n--b2--\r\n"
)


@dataclass
class Part:
    header: str
    body: bytes
    name: str | None = None
    content: bytes | None = None
    is_damaged: bool = False


def uuencode(data):
    lines = [binascii.b2a_uu(data[start:start + 45]) for start in range(0, len(data), 45)]
    return b"begin 644 a\n" + b"".join(lines) + b"`\nend\n"


ENCODERS = {
    "base64": base64.encodebytes,
    "quoted-printable": lambda data: binascii.b2a_qp(data, istext=False),
    "x-uuencode": uuencode,
}


def encode(data, encoding):
    return ENCODERS[encoding](data).replace(b"\r\n", b"\n").replace(b"\n", b"\r\n") if encoding in ENCODERS else data


def file(file_name, body, encoding="8bit", media_type="text/csv", **expected):
    header = f"Content-Type: {media_type}\nContent-Disposition: attachment; filename={file_name}"
    return Part(f"{header}\nContent-Transfer-Encoding: {encoding}", body, **expected)


def charsets():
    for charset, word in CHARSETS.items():
        data = f"Name;City \r\n{word};a=b\r\n".encode(charset)
        # IMAP carries neither zero bytes nor lone line feeds.
        plain = ["8bit", "binary"] if b"\0" not in data else []
        encodings = [*ENCODERS, *plain, *(["7bit"] if plain and data.isascii() else [])]
        types = ["text/csv", "text/plain", f"text/xml; charset={charset}", f"text/html; charset={charset}"]
        yield [
            file(f"{encoding}-{number}.txt", encode(data, encoding), encoding, media_type)
            for encoding in encodings
            for number, media_type in enumerate(types)
        ]


def structures():
    yield [file(f"{name}.bin", encode(BINARY, name), name.upper(), "application/pdf") for name in ENCODERS]
    yield [
        file("empty.csv", b""),
        file("blank-lines.csv", b"\r\n\r\na\r\n\r\n"),
        file("boundary.csv", b"a --b\r\n--bc\r\n--b--c\r\nd"),
        file("spaces.csv", b"a \r\nb=\r\nc\rd=e4=", "quoted-printable"),
        file("trailing-lines.csv", b"YWJjZA==\r\n\r\n", "Base64"),
        file("after.csv", b"last"),
    ]
    yield [
        Part("Content-Type: text/plain; name=only-name.txt", b"K\xf6ln"),
        Part("Content-Type: text/html; name=only-name.html", b"<p>K\xf6ln</p>"),
        Part("Content-Type: image/png\nContent-Disposition: inline; filename=logo.png", b"\x89PNG"),
        Part("Content-Type: text/calendar; charset=iso-8859-1", b"K\xf6ln", name="attachment"),
        Part("Content-Disposition: attachment", b"K\xf6ln", name="2-attachment"),
    ]
    # Python parses an attached message and does not keep its bytes.
    yield [
        Part("Content-Type: message/rfc822", INNER, name="message.eml", content=INNER),
        file("encoded.eml", encode(INNER, "base64"), "base64", "message/rfc822", content=INNER),
        file("after.csv", b"last"),
    ]


def names():
    parameters = [
        "filename*=utf-8''Gr%C3%B6%C3%9Fe.csv",
        "filename*=iso-8859-1'de'K%F6ln.csv",
        "filename*0*=iso-8859-1''M%FC;\n filename*1*=ller%E4;\n filename*2=\" 1%.csv\"",
        "filename*1*=%AC.csv; filename*0*=utf-8''%E2%82",
        ";\n ".join(f"filename*{number}=p{number}" for number in range(12)),
        'filename="=?utf-8?b?5p2x5Lqs?=\n =?iso-8859-1?q?_=E4?=.csv"',
        'FILENAME = "a; b (1).csv"',
        'filename="Zürich.csv"',
    ]
    yield [Part(f"Content-Disposition: attachment;\n {text}", text.encode().replace(b"\n", b"")) for text in parameters]
    # Python takes the ASCII substitute, ends a name at a space, and leaves folders and repeated names to its caller.
    yield [
        file("a.csv; filename*=utf-8''%C3%A4.csv", b"1", name="ä.csv"),
        file("scan (1).csv", b"2", name="scan (1).csv"),
        file("a.csv", b"3"),
        file("A.CSV", b"4", name="2-A.CSV"),
        file("2-a.csv", b"5", name="2-2-a.csv"),
        file('"C:\\out\\a.csv"', b"6", name="3-a.csv"),
    ]


def damage():
    yield [
        file("no-padding.csv", b"YWJjZA", "base64", is_damaged=True),
        file("stray.csv", b"YW!Jj\r\nZ-A==", "base64", is_damaged=True),
        file("footer.csv", b"YWJjZA==\r\n-- \r\nSent by a list", "base64", is_damaged=True),
        file("equals.csv", b"a=zb=4", "quoted-printable", is_damaged=True),
        file("no-begin.csv", b"abc", "x-uuencode", is_damaged=True),
        file("unknown.csv", b"K\xf6ln", "x-other", is_damaged=True),
        file("intact.csv", b"last"),
    ]
    # Python returns the encoded text, stops at the first padding, keeps a soft line break that has spaces, and
    # halves a run of equals signs.
    yield [
        file("run.csv", b"a==b", "quoted-printable", content=b"a==b", is_damaged=True),
        file("cut.csv", b"YWJjZ", "base64", content=b"abc", is_damaged=True),
        file("padded-lines.csv", b"YQ==\r\nYmM=\r\nZGVm", "base64", content=b"abcdef"),
        file("padded-break.csv", b"a= \r\nb", "quoted-printable", content=b"ab"),
    ]
    # Dovecot replaces the zero byte.
    yield [file("zero.bin", b"\1\0b", "binary", content=b"\1\x80b", is_damaged=True)]


def serialize(part):
    return f"{part.header}\n\n".replace("\n", "\r\n").encode() + part.body


def multipart(parts, end=b"--b--\r\n"):
    body = b"".join(b"--b\r\n" + serialize(part) + b"\r\n" for part in parts)
    return b"Subject: files\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n" + body + end


def messages():
    """Yields the bytes of each message, its text, and its attachments, which are its last parts."""
    text = Part("Content-Type: text/plain", b"hello")
    for parts in [*charsets(), *structures(), *names(), *damage()]:
        yield multipart([text, *parts]), "hello", parts
    cut = file("cut.csv", b"YWJj", "base64", is_damaged=True)
    yield multipart([text, cut], end=b""), "hello", [cut]
    inline = Part("Content-Type: text/plain; charset=iso-8859-1\nContent-Disposition: inline; filename=a.txt", b"\xe4")
    yield multipart([text, inline]), "hello\nä", [inline]
    named = Part("Content-Type: text/plain; charset=iso-8859-1; name=a.txt", b"\xe4\r\n")
    yield serialize(named), "ä", [named]
    alone = file("alone.csv", b"K\xf6ln\r\n")
    yield serialize(alone), "", [alone]
    html = b"<style>p{}</style><div>Order 17</div><table><tr><td>4711</td><td>2</td></tr></table><ul><li>a</li></ul>"
    yield serialize(Part("Content-Type: text/html", html)), "Order 17\n4711\t2\n- a", []


def expectation(part, parsed):
    content = parsed.get_payload(decode=True) if part.content is None else part.content
    return {
        "name": part.name or parsed.get_filename(),
        "charset": parsed.get_param("charset"),
        "damaged": part.is_damaged,
        "base64": base64.b64encode(content).decode(),
    }


def main():
    results = []
    for number, (raw, text, parts) in enumerate(messages(), start=1000):
        Path(f"mail/new/{number}.test").write_bytes(raw)
        message = email.message_from_bytes(raw, policy=email.policy.default)
        parsed = message.get_payload() if message.is_multipart() else [message]
        pairs = zip(parts, parsed[len(parsed) - len(parts):], strict=True)
        results.append({"text": text, "attachments": [expectation(*pair) for pair in pairs]})
    print(json.dumps(results))


main()
