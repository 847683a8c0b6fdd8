"""Prints the offsets of partition 0 of a topic until it is killed.

A new record with the key "rewind" makes it seek to offset 0. Arguments: bootstrap servers, topic, rack.
"""
import sys

from confluent_kafka import Consumer, TopicPartition

bootstrap, topic, rack = sys.argv[1:]
consumer = Consumer({
    "bootstrap.servers": bootstrap,
    "client.rack": rack,
    "group.id": "unused",
    "enable.auto.commit": False,
    "auto.offset.reset": "error",
})
consumer.assign([TopicPartition(topic, 0, 0)])
rewound_at = -1
while True:
    message = consumer.poll(0.2)
    if message is None:
        continue
    print(message.error() or message.offset(), flush=True)
    if message.key() == b"rewind" and message.offset() > rewound_at:
        rewound_at = message.offset()
        consumer.seek(TopicPartition(topic, 0, 0))
