"""The cases of StricterChecks.java for librdkafka, with the same arguments and output."""
import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaException, Producer, TopicPartition
from confluent_kafka import admin as api

CONFIG = {'bootstrap.servers': sys.argv[1], 'log_level': 0}
admin = api.AdminClient(CONFIG)


def result(futures):
    return next(iter(futures.values())).result()


def until(is_done):
    end = time.monotonic() + 45
    while not is_done():
        assert time.monotonic() < end, 'no progress'
        time.sleep(0.05)


def error_of(step):
    try:
        step()
        return 'no error'
    except KafkaException as error:
        return error.args[0].name()
    except ValueError:
        return 'ValueError'


def check(partitions):
    for partition in partitions:
        if partition.error:
            raise KafkaException(partition.error)
    return partitions


def poll(consumer):
    records = consumer.consume(1000, 0.1)
    for record in records:
        if record.error():
            raise KafkaException(record.error())
    return records


def share(*members):
    """Polls the members until each has one partition."""
    until(lambda: all([not poll(member) and len(member.assignment()) == 1 for member in members]))


def create(topic):
    result(admin.create_topics([api.NewTopic(topic, 2, replica_assignment=[[1], [1]])]))
    until(lambda: topic in admin.list_topics().topics)


class Case:
    def __init__(self, name):
        self.name = name
        self.both = [TopicPartition(name, partition, 0) for partition in (0, 1)]
        self.producer = Producer({**CONFIG, 'enable.idempotence': True, 'batch.num.messages': 10})
        self.consumers = []
        create(name)

    def recreated_topic(self):
        self.send_numbers(self.producer)
        self.recreate()
        self.send_numbers(self.producer)
        return self.read_numbers()

    def recreated_transactional(self):
        writer = self.transactional()
        self.send_numbers(writer)
        writer.commit_transaction(30)
        self.recreate()
        writer.begin_transaction()
        self.send_numbers(writer)
        writer.commit_transaction(30)
        return self.read_numbers()

    def former_leader(self):
        consumer = self.consumer()
        consumer.assign(self.both)
        self.receive(consumer, self.name)
        create('move-leader')  # librdkafka cannot reassign partitions, so the test does that on this signal.
        until(lambda: admin.list_topics(self.name).topics[self.name].partitions[0].leader == 2)
        return error_of(lambda: self.receive(consumer, self.name))

    def empty_transactional_id(self):
        return error_of(lambda: Producer({**CONFIG, 'transactional.id': ''}).init_transactions(5))

    def negative_offset(self):
        writer, group = self.transactional(), self.consumer().consumer_group_metadata()
        offsets = [self.both[0], TopicPartition(self.name, 1, -1)]
        error = error_of(lambda: writer.send_offsets_to_transaction(offsets, group, 30))
        writer.commit_transaction(30)
        return error

    def pending_offset(self):
        writer = self.transactional()
        writer.send_offsets_to_transaction(self.both, self.consumer().consumer_group_metadata(), 30)

        def list_offsets():
            listed = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(self.name)], require_stable=True)
            check(result(listed).topic_partitions)

        error = error_of(list_offsets)
        writer.commit_transaction(30)
        until(lambda: error_of(list_offsets) == 'no error')
        return error

    def foreign_commit(self):
        consumer, own = self.one_of_two()
        error = error_of(lambda: check(consumer.commit(offsets=self.both, asynchronous=False)))
        check(consumer.commit(offsets=own, asynchronous=False))
        return error

    def foreign_transactional_commit(self):
        consumer, own = self.one_of_two()
        writer, group = self.transactional(), consumer.consumer_group_metadata()
        error = error_of(lambda: writer.send_offsets_to_transaction(self.both, group, 30))
        writer.abort_transaction(30)
        writer.begin_transaction()
        writer.send_offsets_to_transaction(own, group, 30)
        writer.commit_transaction(30)
        return error

    def empty_group_id(self):
        def commit(group):
            check(result(admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, self.both)])).topic_partitions)

        error = error_of(lambda: commit(''))
        commit(self.name)
        return error

    def join_during_downgrade(self):
        leaving, classic = self.member('consumer'), self.member('classic')
        share(leaving, classic)
        leaving.close()
        joining = self.member('consumer')
        return error_of(lambda: share(joining, classic))

    def long_pattern(self):
        pattern = f'^{self.name}[{"x" * 1000}]?'
        error = error_of(lambda: self.receive(self.member('consumer', pattern), self.name))
        # Any invalid pattern is fatal to a consumer. With the classic protocol, the client matches the pattern itself.
        self.receive(self.member('classic', pattern), self.name)
        return error

    def reserved_prefix(self):
        create('__' + self.name)
        consumer = self.member('consumer', '^.*' + self.name)
        self.receive(consumer, self.name)
        count = len(consumer.assignment())
        consumer.subscribe(['__' + self.name])
        self.receive(consumer, '__' + self.name)
        return f'{count} partitions'

    def host_name_acl(self):
        def deny(host):
            result(admin.create_acls([api.AclBinding('topic', self.name, 'literal', 'User:ann', host, 'read', 'deny')]))

        error = error_of(lambda: deny('example.invalid'))
        deny('127.0.0.2')
        return error

    def negative_retention(self):
        error = error_of(lambda: self.alter('retention.bytes', '-5'))
        self.alter('retention.bytes', '-1')
        return error

    def unknown_config(self):
        error = error_of(lambda: self.alter('retention.bites', None))
        self.alter('retention.bytes', None)
        return error

    def alter(self, key, value):
        operation = api.AlterConfigOpType.DELETE if value is None else api.AlterConfigOpType.SET
        entry = api.ConfigEntry(key, value, incremental_operation=operation)
        result(admin.incremental_alter_configs([api.ConfigResource('topic', self.name, incremental_configs=[entry])]))

    def recreate(self):
        result(admin.delete_topics([self.name]))
        until(lambda: self.name not in admin.list_topics().topics)
        create(self.name)

    def send_numbers(self, writer):
        errors = []
        for number in range(200):
            writer.produce(self.name, str(number // 2), partition=number % 2, on_delivery=lambda error, _: errors.append(error))
        writer.flush(45)
        assert errors == [None] * 200, {str(error) for error in errors}

    def read_numbers(self):
        consumer, records = self.consumer(), []
        consumer.assign(self.both)
        until(lambda: records.extend(poll(consumer)) or len(records) >= 200)
        numbers = [int(record.value()) for record in sorted(records, key=lambda record: record.partition())]
        return 'all in order' if numbers == [*range(100)] * 2 else numbers

    def receive(self, consumer, topic):
        self.producer.produce(topic, 'x', partition=0)
        until(lambda: poll(consumer))

    def transactional(self):
        writer = Producer({**CONFIG, 'transactional.id': self.name, 'batch.num.messages': 10})
        writer.init_transactions(30)
        writer.begin_transaction()
        return writer

    def one_of_two(self):
        consumer = self.member('consumer')
        share(consumer, self.member('consumer'))
        return consumer, [self.both[consumer.assignment()[0].partition]]

    def member(self, protocol, topic=None):
        consumer = self.consumer({'group.protocol': protocol})
        consumer.subscribe([topic or self.name])
        return consumer

    def consumer(self, settings=None):
        defaults = {'group.id': self.name, 'auto.offset.reset': 'earliest', 'enable.auto.commit': False}
        self.consumers.append(Consumer({**CONFIG, **defaults, **(settings or {})}))
        return self.consumers[-1]


cases = {name: Case('librdkafka-' + name) for name in sys.argv[3:]}


def run(name):
    try:
        return getattr(cases[name], re.sub('([A-Z])', r'_\1', name).lower())()
    except Exception as error:
        return f'cannot continue after {error.__cause__ or error!r}'


for name, outcome in zip(cases, ThreadPoolExecutor(len(cases)).map(run, cases)):
    print(f'{name}: {outcome}', flush=True)
os._exit(0)
