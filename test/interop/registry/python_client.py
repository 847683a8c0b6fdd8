"""Runs confluent-kafka against the registry at argv[1].

Decodes the hex records from stdin, and prints their values together with the records that the client encodes.
"""
import json
import sys

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2

task = json.load(sys.stdin)
client = SchemaRegistryClient({"url": sys.argv[1]})
pool = descriptor_pool.DescriptorPool()
pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
pool.Add(descriptor_pb2.FileDescriptorProto.FromString(bytes.fromhex(task["descriptor"])))
Order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
value = task["value"]


def of(name):
    return SerializationContext(name, MessageField.VALUE)


def given(name):
    return bytes.fromhex(task["records"][name]), of(name)


def error_status():
    try:
        client.register_schema("avro-value", Schema('"string"', "AVRO"))
    except SchemaRegistryError as error:
        return error.error_code


message = ProtobufDeserializer(Order, {}, client)(*given("protobuf"))
read = {
    "avro": AvroDeserializer(client)(*given("avro")),
    "json": JSONDeserializer(None, schema_registry_client=client)(*given("json")),
    "protobuf": {"item": message.item, "count": message.count},
}
written = {
    "avro": AvroSerializer(client, task["schemas"]["avro"])(value, of("avro")).hex(),
    "json": JSONSerializer(task["schemas"]["json"], client)(value, of("json")).hex(),
    "protobuf": ProtobufSerializer(Order, client)(Order(**value), of("protobuf")).hex(),
}
print(json.dumps({"read": read, "written": written, "errorStatus": error_status()}))
