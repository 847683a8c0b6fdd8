"""Writes and reads Avro records with confluent-kafka, against the registry at argv[1].

The input and output are those of AvroRecords.java, except that records have their header. Python does not report the
branch of a union, so a value that was read is printed by its Python type alone.
"""
import datetime as dt
import decimal
import json
import struct
import sys
import uuid

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

client = SchemaRegistryClient({"url": sys.argv[1]})
decimal.getcontext().prec = 100
parsers = {
    "int": int,
    "long": int,
    "float": lambda text: struct.unpack(">d", bytes.fromhex(text))[0],
    "double": lambda text: struct.unpack(">d", bytes.fromhex(text))[0],
    "bytes": bytes.fromhex,
    "fixed": bytes.fromhex,
    "decimal": decimal.Decimal,
    "uuid": uuid.UUID,
    "date": dt.date.fromisoformat,
    "time": dt.time.fromisoformat,
    "timestamp": lambda text: dt.datetime.fromisoformat(text.replace("Z", "+00:00")),
    "local-timestamp": dt.datetime.fromisoformat,
}


def datum_of(value):
    """Converts {"$": [TYPE, text]} to a scalar, and {"$branch": [NAME, value]} to fastavro's tuple notation."""
    if "$branch" in value:
        return tuple(value["$branch"])
    return parsers.get(value["$"][0], str)(value["$"][1]) if "$" in value else value


def plain_of(datum):
    if isinstance(datum, dict):
        return {key: plain_of(item) for key, item in datum.items()}
    if isinstance(datum, list):
        return [plain_of(item) for item in datum]
    if isinstance(datum, float):
        return "real " + struct.pack(">d", datum).hex()
    if isinstance(datum, bytes):
        return datum.hex()
    if isinstance(datum, decimal.Decimal):
        return format(datum, "f")
    if isinstance(datum, (dt.datetime, dt.time)):
        return datum.isoformat(timespec="microseconds").replace("+00:00", "Z")
    return datum if datum is None or isinstance(datum, bool) else str(datum)


for line in sys.stdin.buffer:
    given = json.loads(line, object_hook=datum_of)
    context = SerializationContext(given["topic"], MessageField.VALUE)
    conf = {"subject.name.strategy": lambda ctx, _: ctx.topic + "-value"}
    result = {}
    try:
        result["hex"] = AvroSerializer(client, given["writer"], conf=conf)(given["value"], context).hex()
    except Exception as failure:
        result["failure"] = repr(failure)
    for name, schema in (("read", None), ("resolved", given["reader"])):
        try:
            result[name] = plain_of(AvroDeserializer(client, schema, conf=conf)(bytes.fromhex(given["hex"]), context))
        except Exception as failure:
            result.setdefault("failure", repr(failure))
    print(json.dumps(result))
