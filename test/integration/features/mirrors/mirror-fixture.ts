/** The fixture for mirror tests: simulated brokers next to a simulated Kafka cluster that the test controls. */
import { present } from '../../../../src/base/assert.ts'
import { textOf } from '../../../../src/base/bytes.ts'
import { type MirrorPartitionStatus } from '../../../../src/features/mirrors/core/api/mirrors.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type NewMirror } from '../../../../src/features/mirrors/client/mirror-admin.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { checkMirrorLog, replicasOf } from '../../../sim/scenarios/mirror/mirror-checker.ts'
import { SimKafka, simKafkaAddress } from '../../../sim/scenarios/mirror/sim-kafka.ts'
import { type SourceLog } from '../../../sim/scenarios/mirror/source-log.ts'
import { type BrokerFixture, withBrokers } from '../../log/broker/broker-fixture.ts'

export async function withKafkaSource(
  brokerCount: number,
  work: (fixture: MirrorFixture) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
  portsOf: (ports: Ports) => Ports = (ports) => ports,
): Promise<void> {
  let kafka: SimKafka | undefined
  const small = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
  await withBrokers(
    brokerCount,
    async (brokers) => {
      const fixture = new MirrorFixture(brokers, present(kafka, 'the source'))
      await work(fixture)
      await fixture.client.close()
    },
    { ...small, ...settings },
    (_, process, ports) => {
      kafka ??= new SimKafka(process.scheduler)
      return { ...portsOf(ports), kafka: kafka.connectionsOf(process) }
    },
  )
}

export class MirrorFixture {
  readonly brokers: BrokerFixture
  readonly kafka: SimKafka
  readonly client: PortableClient

  constructor(brokers: BrokerFixture, kafka: SimKafka) {
    this.brokers = brokers
    this.kafka = kafka
    const bootstrap = brokers.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.client = new PortableClient(brokers.cluster.clientPorts(), { bootstrap })
  }

  get mirrors(): PortableClient['admin']['mirrors'] {
    return this.client.admin.mirrors
  }

  /** Returns a source partition's log. A missing topic is created with one partition. */
  log(topic = 'orders', partition = 0): SourceLog {
    const { logs } = this.kafka.topics.get(topic) ?? this.kafka.create(topic, 1)
    return present(logs[partition], 'the partition')
  }

  /** Writes batches of one record each, whose values are their offsets. */
  fill(log: SourceLog, count: number): void {
    for (let index = 0; index < count; index++)
      log.write({ values: [String(log.endOffset)], timestampMs: this.wallMs() })
  }

  wallMs(): number {
    return this.brokers.cluster.clock.wallMs()
  }

  async start(mirror: Partial<NewMirror> = {}): ReturnType<MirrorFixture['mirrors']['start']> {
    return this.mirrors.start({ from: simKafkaAddress, topics: '.*', syncMs: 200, ...mirror })
  }

  /** Waits until the first partition of a topic reaches `state`. */
  async awaitState(
    state: MirrorPartitionStatus['state'],
    topic = 'orders',
  ): Promise<MirrorPartitionStatus> {
    return this.eventually(async () => {
      const { topics } = await this.mirrors.describe()
      const found = topics.find(({ name }) => name === topic)?.partitions[0]
      return found?.state === state && found
    })
  }

  /** Polls until `probe` returns a value. Fails after a minute of virtual time. */
  async eventually<T>(probe: () => Promise<T | false | undefined>): Promise<T> {
    for (let left = 300; left > 0; left--) {
      const found = await probe()
      if (found !== false && found !== undefined) return found
      await this.brokers.sleep(200)
    }
    throw new Error(
      `Timed out waiting for a condition. Mirrors: ${JSON.stringify(await this.mirrors.list())}`,
    )
  }

  /** Lists how the replicas of a partition differ from the source's log. */
  async differences(topic = 'orders', partition = 0): Promise<readonly unknown[]> {
    const log = this.log(topic, partition)
    const replicas = replicasOf(this.brokers.cluster, topic, partition)
    const expected = { endOffset: log.endOffset, isWhole: true }
    const ends = replicas.filter((hosted) => hosted.log.endOffset() < log.endOffset)
    const violations = await Promise.all(
      replicas.map(async (hosted) => checkMirrorLog(hosted, log, expected)),
    )
    return [...violations.flat(), ...ends.map(({ log: own }) => `ends at ${own.endOffset()}`)]
  }

  /** Returns the offsets and values that a `read_committed` consumer gets from a single-partition topic. */
  async read(topic = 'orders'): Promise<readonly string[]> {
    const consumer = this.client.consumer({ isolation: 'committed' })
    const values: string[] = []
    for await (const record of consumer.subscribe(topic, { from: 'earliest', until: 'end' }))
      values.push(`${record.offset}:${textOf(record.value ?? new Uint8Array())}`)
    await consumer.close()
    return values
  }

  /** A group's committed offset for its first partition. */
  async offsetOf(group: string): Promise<number | 'none'> {
    const found = await this.client.admin.groups.describe(group).catch((cause: unknown) => {
      if (cause instanceof SluiceError && cause.code === 'GROUP_ID_NOT_FOUND') return undefined
      throw cause
    })
    return found?.partitions[0]?.committed ?? 'none'
  }

  async committed(group: string, topic = 'orders'): Promise<unknown> {
    const image = this.brokers.node(1).node?.internals().metadata.current()
    const topicId = present(image?.topicIds.get(topic), topic)
    const request = { groupId: group, partitions: 'all', isStableRequired: false } as const
    const response = await this.brokers.request(1, 'fetch-offsets', request)
    return response.ok
      ? response.value.partitions.find((one) => one.topicId === topicId)?.committed
      : undefined
  }
}
