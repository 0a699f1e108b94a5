"""Kafka's requests and answers as plain dictionaries.

Their fields are read from the descriptions that Kafka's client library carries, so each version of
each key that the pinned Kafka has can be sent. A field that is left out has its default; one that
a version does not have is not sent.
"""

import functools
import json
import pathlib
import re
import struct
import time
import uuid
import zipfile

NUMBERS = {"bool": "?", "int8": "b", "int16": "h", "uint16": "H", "int32": "i", "uint32": "I",
           "int64": "q", "float64": "d"}


class Messages:
    """What the client library in a folder of jars knows."""

    def __init__(self, jars):
        (path,) = jars.glob("kafka-clients-*.jar")
        self.jar = zipfile.ZipFile(path)

    @functools.cache
    def describe(self, name):
        text = self.jar.read(f"common/message/{name}.json").decode()
        described = json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.MULTILINE))
        self.share(described.get("fields", []), {
            each["name"]: each["fields"] for each in described.get("commonStructs", [])})
        return described

    def share(self, fields, common):
        """Gives each field its parts, where several fields have the same."""
        for field in fields:
            kind = field["type"].removeprefix("[]")
            if kind in common:
                field["fields"] = common[kind]
            self.share(field.get("fields", []), common)

    def key(self, api):
        return self.describe(f"{api}Request")["apiKey"]

    @functools.cache
    def api(self, key):
        """The name of a key."""
        for name in self.jar.namelist():
            if name.endswith("Request.json"):
                api = pathlib.PurePath(name).name.removesuffix("Request.json")
                if self.describe(f"{api}Request").get("apiKey") == key:
                    return api
        return f"key {key}"

    def is_flexible(self, api, version):
        return holds(self.describe(f"{api}Request")["flexibleVersions"], version)

    def request(self, api, version, body, number=1):
        """A whole request, without its length."""
        flexible = self.is_flexible(api, version)
        head = struct.pack(">hhih", self.key(api), version, number, 6) + b"rights"
        writer = Writer(version, flexible)
        writer.fields(self.describe(f"{api}Request")["fields"], body)
        return head + (b"\0" if flexible else b"") + bytes(writer.data)

    def answer(self, api, version, data):
        flexible = self.is_flexible(api, version)
        # A client that does not know the broker yet must be able to read the head of this one.
        head = 5 if flexible and api != "ApiVersions" else 4
        return Reader(version, flexible, data, head).fields(
            self.describe(f"{api}Response")["fields"])


def holds(versions, version):
    """Whether a range like 0-3, 5+ or none has a version."""
    first, _, last = versions.rstrip("+").partition("-")
    if versions == "none":
        return False
    end = float("inf") if versions.endswith("+") else int(last or first)
    return int(first) <= version <= end


class Codec:
    """What both directions need to know of a version."""

    def __init__(self, version, flexible):
        self.version, self.flexible = version, flexible

    def split(self, fields):
        """Fields that are always there, and those with a tag."""
        here = [field for field in fields if holds(field["versions"], self.version)]
        tagged = {field["tag"]: field for field in here
                  if holds(field.get("taggedVersions", "none"), self.version)}
        return [field for field in here if field not in tagged.values()], tagged


class Writer(Codec):
    def __init__(self, version, flexible):
        super().__init__(version, flexible)
        self.data = bytearray()

    def pack(self, form, value):
        self.data += struct.pack(">" + form, value)

    def varint(self, value):
        while value >= 0x80:
            self.data.append(value & 0x7F | 0x80)
            value >>= 7
        self.data.append(value)

    def length(self, count, form):
        """A length; None stands for what is null."""
        if self.flexible:
            self.varint(0 if count is None else count + 1)
        else:
            self.pack(form, -1 if count is None else count)

    def fields(self, fields, values):
        names = {field["name"][0].lower() + field["name"][1:]: field for field in fields}
        if unknown := values.keys() - names.keys():
            raise ValueError(f"no such field: {', '.join(unknown)}")
        always, _ = self.split(fields)
        for name, field in names.items():
            if field in always:
                self.value(field, field["type"], values[name] if name in values else default(field))
        if self.flexible:
            self.varint(0)

    def value(self, field, kind, value):
        if kind.startswith("[]"):
            self.length(None if value is None else len(value), "i")
            for each in value or ():
                self.value(element(field), kind[2:], each)
        elif kind in NUMBERS:
            self.pack(NUMBERS[kind], value)
        elif kind == "uuid":
            self.data += uuid.UUID(int=value or 0).bytes
        elif kind in ("string", "bytes", "records"):
            data = value.encode() if isinstance(value, str) else value
            self.length(None if data is None else len(data), "h" if kind == "string" else "i")
            self.data += data or b""
        elif holds(field.get("nullableVersions", "none"), self.version):
            self.pack("b", -1 if value is None else 1)
            if value is not None:
                self.fields(field["fields"], value)
        else:
            self.fields(field["fields"], value or {})


def element(field):
    """One of an array: only the array itself may be null."""
    return {**field, "nullableVersions": "none"}


def default(field):
    kind, given = field["type"], field.get("default")
    if given == "null":
        return None
    if kind.startswith("[]"):
        return []
    if kind == "bool":
        return given in (True, "true")
    if kind in NUMBERS:
        return int(str(given or 0), 0) if kind != "float64" else float(given or 0)
    return {"string": given or "", "bytes": b""}.get(kind)


class Reader(Codec):
    def __init__(self, version, flexible, data, at):
        super().__init__(version, flexible)
        self.data, self.at = data, at

    def take(self, form):
        (value,) = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return value

    def bytes(self, count):
        self.at += count
        return self.data[self.at - count : self.at]

    def varint(self):
        value = shift = 0
        while True:
            byte = self.take("B")
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    def length(self, form):
        return self.varint() - 1 if self.flexible else self.take(form)

    def fields(self, fields):
        always, tagged = self.split(fields)
        found = {field["name"]: self.value(field, field["type"]) for field in always}
        for _ in range(self.varint() if self.flexible else 0):
            tag, size = self.varint(), self.varint()
            if tag in tagged:
                found[tagged[tag]["name"]] = self.value(tagged[tag], tagged[tag]["type"])
            else:
                self.bytes(size)
        return found

    def value(self, field, kind):
        if kind.startswith("[]"):
            count = self.length("i")
            return None if count < 0 else [
                self.value(element(field), kind[2:]) for _ in range(count)]
        if kind in NUMBERS:
            return self.take(NUMBERS[kind])
        if kind == "uuid":
            return int.from_bytes(self.bytes(16))
        if kind in ("string", "bytes", "records"):
            count = self.length("h" if kind == "string" else "i")
            data = None if count < 0 else self.bytes(count)
            return data.decode() if kind == "string" and data is not None else data
        if holds(field.get("nullableVersions", "none"), self.version) and self.take("b") < 0:
            return None
        return self.fields(field["fields"])


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def batch(transactional=False):
    """One record `x`, alone or as the first one of a transaction."""
    # Length, attributes, time, offset, no key, length of the value, value, no headers.
    record = bytes([14, 0, 0, 0, 1, 2, ord("x"), 0])
    attributes, producer, epoch, sequence = (16, 1, 0, 0) if transactional else (0, -1, -1, -1)
    now = int(time.time() * 1000)  # What is old would soon be deleted.
    checked = struct.pack(
        ">hiqqqhii", attributes, 0, now, now, producer, epoch, sequence, 1) + record
    rest = struct.pack(">ibI", -1, 2, crc32c(checked)) + checked
    return struct.pack(">qi", 0, len(rest)) + rest
