"""Runs Confluent's Protobuf and JSON Schema serializers on the cases from stdin, with the registry at argv[1].

For each case it reads the records that Sluice wrote, and writes its own. protoc compiles the .proto files.
"""
import importlib
import json
import pathlib
import sys
import tempfile

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.confluent import meta_pb2
from confluent_kafka.schema_registry.confluent.type import decimal_pb2, variant_pb2
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext, SerializationError
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_tools import protoc

task = json.load(sys.stdin)
client = SchemaRegistryClient({"url": sys.argv[1]})


def built_in_files():
    modules = [
        importlib.import_module(path.replace(".proto", "_pb2").replace("/", "."))
        for path in task["builtIn"]
        if path.startswith("google/")
    ]
    files = [module.DESCRIPTOR for module in [*modules, meta_pb2, decimal_pb2, variant_pb2]]
    return [descriptor_pb2.FileDescriptorProto.FromString(one.serialized_pb) for one in files]


built_in = descriptor_pb2.FileDescriptorSet(file=built_in_files())


def message_class(case, text):
    with tempfile.TemporaryDirectory() as name:
        root = pathlib.Path(name)
        for path, source in {**case["imports"], "main.proto": text}.items():
            (root / path).parent.mkdir(exist_ok=True)
            (root / path).write_text(source)
        (root / "in").write_bytes(built_in.SerializeToString())
        args = [f"-I{root}", f"--descriptor_set_in={root}/in", f"-o{root}/out", "--include_imports"]
        if protoc.main(["protoc", *args, "main.proto"]) != 0:
            raise ValueError(f"protoc rejects {text}")
        pool = descriptor_pool.DescriptorPool()
        for file in descriptor_pb2.FileDescriptorSet.FromString((root / "out").read_bytes()).file:
            pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(case["message"]))


def as_json(message):
    return json_format.MessageToDict(
        message, preserving_proto_field_name=True, always_print_fields_with_no_presence=True
    )


def run_protobuf(case):
    context = SerializationContext(case["name"], MessageField.VALUE)
    old, new = (message_class(case, case[key]) for key in ("text", "evolvedText"))
    records = [bytes.fromhex(one) for one in case["records"]]
    return {
        "read": [as_json(ProtobufDeserializer(old, {}, client)(one, context)) for one in records],
        "evolved": as_json(ProtobufDeserializer(new, {}, client)(records[0], context)),
        "written": ProtobufSerializer(old, client)(json_format.ParseDict(case["value"], old()), context).hex(),
    }


def run_json(case):
    context = SerializationContext(case["name"], MessageField.VALUE)
    references = [SchemaReference(**one) for one in case["references"]]
    schema = Schema(json.dumps(case["schema"]), "JSON", references)
    serialize = JSONSerializer(schema, client)
    try:
        serialize(case["invalid"], context)
        rejects_invalid = False
    except SerializationError:
        rejects_invalid = True
    records = [bytes.fromhex(one) for one in case["records"]]
    evolved = Schema(json.dumps(case["evolvedSchema"]), "JSON", references)
    return {
        "read": [JSONDeserializer(None, schema_registry_client=client)(one, context) for one in records],
        "evolved": JSONDeserializer(evolved, schema_registry_client=client)(records[0], context),
        "written": serialize(case["valid"], context).hex(),
        "rejectsInvalid": rejects_invalid,
    }


def attempt(run, case):
    try:
        return run(case)
    except Exception as error:
        return {"error": repr(error)[:500]}


result = {
    "protobuf": [attempt(run_protobuf, case) for case in task["protobuf"]],
    "json": [attempt(run_json, case) for case in task["json"]],
    "builtIn": built_in.SerializeToString().hex(),
}
print(json.dumps(result))
