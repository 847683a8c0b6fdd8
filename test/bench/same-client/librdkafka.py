"""One producer of librdkafka. Takes a JSON object as its argument, and prints its rate and latencies as JSON."""
import json
import os
import sys
import time

from confluent_kafka import Producer

load = json.loads(sys.argv[1])
producer = Producer({"bootstrap.servers": load["bootstrap"], **load["properties"]})
value = os.urandom(load["recordBytes"])
rate = load.get("recordsPerSecond")
latencies = []


def delivered(error, message):
    if error is not None:
        sys.exit(f"a record was not delivered: {error}")
    latencies.append(message.latency())


producer.list_topics(load["topic"], timeout=30)
started = time.monotonic()
for index in range(load["recordCount"]):
    while True:
        try:
            producer.produce(load["topic"], value, on_delivery=delivered)
            break
        except BufferError:
            producer.poll(0.001)
    if index % 20 == 0:
        producer.poll(0)
        if rate is not None:
            time.sleep(max(0, started + index / rate - time.monotonic()))
if producer.flush(120) > 0:
    sys.exit("records were not delivered within 120 s")
seconds = time.monotonic() - started
latencies.sort()
print(json.dumps({
    "recordsPerSecond": len(latencies) / seconds,
    "p50Ms": 1000 * latencies[len(latencies) // 2],
    "p99Ms": 1000 * latencies[len(latencies) * 99 // 100],
}))
