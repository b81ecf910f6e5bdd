"""Encodes and decodes with Confluent's serializers. Reads one JSON request on stdin and prints the JSON response."""
import base64
import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory, timestamp_pb2

request = json.load(sys.stdin)
client = SchemaRegistryClient({"url": request["url"]})
pool = timestamp_pb2.DESCRIPTOR.pool  # The default pool, to which that import has added Timestamp.
for file in request["files"]:
    pool.Add(descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(file)))
message = message_factory.GetMessageClass(pool.FindMessageTypeByName(request["message"]))
conf = {"subject.name.strategy.type": "TOPIC"}
formats = {
    "avro": (AvroSerializer(client, request["avro"], conf=conf), AvroDeserializer(client, conf=conf)),
    "json": (JSONSerializer(request["json"], client, conf=conf), JSONDeserializer(None, schema_registry_client=client, conf=conf)),
    "protobuf": (ProtobufSerializer(message, client, conf), ProtobufDeserializer(message, conf, client)),
}

response = {}
for name, (serialize, deserialize) in formats.items():
    context = SerializationContext(f"python-{name}", MessageField.VALUE)
    value = deserialize(base64.b64decode(request["payloads"][name]), context)
    response[name] = {
        "value": json_format.MessageToDict(value) if name == "protobuf" else value,
        "payload": base64.b64encode(serialize(value, context)).decode(),
    }
print(json.dumps(response))
