/**
 * The workload of the `mirror` scenario: an operator migrates from a faulty Kafka cluster while the Sluice cluster is
 * also failing. The topic `switch` is promoted during the faults. The topic `orders` is mirrored to its end, restarted
 * if mirroring has stopped, and then promoted. In addition to `mirror-checker.ts`, it checks:
 *
 * - M3: mirroring of a partition stops only after a source fault, and always if records were deleted before they were
 *   fetched.
 * - M4: after a promotion, each group has its offset from the source, capped at the mirror's end offset. This also
 *   holds for offsets that were rewound or deleted just before the command.
 * - M5: the records of a new producer follow those from the source.
 * - M6: a topic setting that changed just before the command has the source's value, unless the promotion reports that
 *   it did not compare settings.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type MirroredTopicStatus } from '../../../../src/features/mirrors/core/api/mirrors.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type SimProcess } from '../../../../src/testkit/sim/runtime/sim-process.ts'
import {
  detectsCorruption,
  checkMirrorLog,
  checkProducerState,
  replicasOf,
} from './mirror-checker.ts'
import { SimKafka, simKafkaAddress } from './sim-kafka.ts'
import { type SourcePlan, SourceWorkload } from './source-workload.ts'

export interface MirrorPlan extends SourcePlan {
  /** When writes to `switch` stop, and whether it is promoted without waiting for the mirror to catch up. */
  readonly switchAfterMs: number
  readonly promotesImmediately: boolean
  readonly bytesPerSecondMax: number | undefined
}

const retryMs = 200

export class MirrorWorkload implements ScenarioWorkload {
  readonly topics = [{ name: 'own', partitionCount: 1 }]
  readonly #context: WorkloadContext
  readonly #plan: MirrorPlan
  readonly #random: Random
  readonly #kafka: SimKafka
  readonly #orders: SourceWorkload
  readonly #switch: SourceWorkload
  readonly #client: PortableClient
  readonly #violations: Violation[] = []
  #writing: readonly SourceWorkload[]
  #isHealed = false
  #waitingFor: string | undefined = 'the start'
  #failure: { readonly cause: unknown } | undefined

  constructor(context: WorkloadContext, plan: MirrorPlan) {
    const { cluster, monitor, count } = context
    this.#context = context
    this.#plan = plan
    const random = cluster.scheduler.random.fork('mirror')
    const kafka = new SimKafka(cluster.scheduler)
    this.#random = random
    this.#kafka = kafka
    kafka.isOld = plan.isOld
    kafka.partitionBytesMax = 100 + random.below(2000)
    const mirroredTo = (topic: string, partition: number): number =>
      monitor.highWatermarkOf(topic, partition)
    const source = { kafka, random, count, mirroredTo, wallMs: () => cluster.clock.wallMs() }
    this.#orders = new SourceWorkload(source, plan, 'orders')
    this.#switch = new SourceWorkload(source, { ...plan, faults: [] }, 'switch')
    this.#writing = [this.#orders, this.#switch]
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new PortableClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
  }

  portsOf(process: SimProcess, ports: Ports): Ports {
    return { ...ports, kafka: this.#kafka.connectionsOf(process) }
  }

  start(): void {
    this.#migrate().catch((cause: unknown) => {
      this.#failure = { cause }
    })
  }

  finish(): void {
    this.#isHealed = true
  }

  pendingWork(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#waitingFor === undefined ? undefined : `the mirror waits for ${this.#waitingFor}`
  }

  async close(): Promise<readonly Violation[]> {
    await this.#client.close()
    return this.#violations
  }

  counts(): Readonly<Record<string, number>> {
    const logs = [...this.#orders.topic.logs, ...this.#switch.topic.logs]
    return { copied: logs.reduce((sum, { servedTo }) => sum + servedTo, 0) }
  }

  async #migrate(): Promise<void> {
    const { mirrors } = this.#client.admin
    const { bytesPerSecondMax } = this.#plan
    const limit = bytesPerSecondMax !== undefined && { bytesPerSecondMax }
    const { cluster, monitor } = this.#context
    await this.#until(
      'all brokers',
      () => monitor.image()?.brokers.size === cluster.bootstrap().length,
    )
    await this.#retry('the start', async () =>
      mirrors.start({ from: simKafkaAddress, topics: '.*', syncMs: 500, ...limit }),
    )
    const [, switched] = await Promise.all([this.#driveSource(), this.#switchOver()])
    await this.#checkPromoted(this.#switch, switched)
    this.#orders.abortAll()
    const stopped = await this.#awaitCaughtUp()
    if (stopped) await this.#restart()
    // The mirror is restarted with a long interval, so that only the promotion itself can see the last changes.
    await this.#retry('the restart with a long sync interval', async () =>
      mirrors.start({ from: simKafkaAddress, topics: '.*', syncMs: 60_000, ...limit }),
    )
    await this.#sleep(1000)
    this.#orders.changeConfigAndOffsets()
    const { topics } = await this.#retry('the last promotion', async () => mirrors.promote())
    await this.#checkPromoted(this.#orders, topics[0])
    this.#waitingFor = undefined
  }

  /** Drives writes and faults on the source until the cluster's faults have ended. */
  async #driveSource(): Promise<void> {
    const [kafka, random] = [this.#kafka, this.#random]
    kafka.chances.reset = random.chance(0.5) ? 0.02 : 0
    kafka.chances.flip = random.chance(0.5) ? 0.02 : 0
    while (!this.#isHealed) {
      await this.#sleep(random.next() * this.#plan.pauseMsMax)
      for (const source of this.#writing) source.step()
      if (random.chance(0.01))
        kafka.outages.set(1 + random.below(2), random.chance(0.8) ? 'down' : 'silent')
      else if (random.chance(0.1)) kafka.outages.clear()
    }
    kafka.outages.clear()
    Object.assign(kafka.chances, { reset: 0, flip: 0 })
  }

  async #switchOver(): Promise<MirroredTopicStatus | undefined> {
    const { switchAfterMs, promotesImmediately: now } = this.#plan
    await this.#sleep(switchAfterMs)
    this.#writing = [this.#orders]
    if (!now) this.#switch.abortAll()
    this.#switch.changeConfigAndOffsets()
    const promote = async () => this.#client.admin.mirrors.promote({ topics: 'switch', now })
    return (await this.#retry('the promotion of switch', promote)).topics[0]
  }

  /**
   * Waits until each partition of `orders` has caught up or stopped, and checks it. Returns true if one has stopped.
   */
  async #awaitCaughtUp(): Promise<boolean> {
    const source = this.#orders
    const { partitions } = await this.#retry('the end of orders', async () => {
      const { topics, missing } = await this.#client.admin.mirrors.describe()
      const topic = topics.find(({ name }) => name === source.name)
      const lagging = topic?.partitions.find(
        ({ state }) => state !== 'caught-up' && state !== 'stopped',
      )
      const isComplete = missing.length === 0 || source.replaced !== undefined
      if (topic !== undefined && lagging === undefined && isComplete) return topic
      throw new SluiceError('TIMED_OUT', JSON.stringify({ left: lagging, missing }))
    })
    for (const { partition, state, endOffset = 0, message = '' } of partitions) {
      const log = (source.replaced ?? source.topic).logs[partition]
      if (log === undefined) continue
      const isStopped = state === 'stopped'
      if (isStopped) this.#context.count('stopped mirrors')
      const isReplaced = source.replaced !== undefined
      if (
        isStopped ? !isReplaced && !source.mayStop.has(log) : isReplaced || source.mustStop.has(log)
      )
        this.#report('M3', `orders-${partition} is ${state} ${message}`)
      for (const hosted of await this.#awaitReplicated(source.name, partition))
        this.#violations.push(
          ...(await checkMirrorLog(hosted, log, {
            endOffset: isStopped ? hosted.log.endOffset() : endOffset,
            isWhole: !isStopped,
          })),
        )
    }
    return partitions.some(({ state }) => state === 'stopped')
  }

  async #restart(): Promise<void> {
    const idOf = (): string | undefined => this.#context.monitor.image()?.topicIds.get('orders')
    const before = idOf()
    await this.#retry(
      'the restart',
      async () => idOf() !== before || this.#client.admin.mirrors.restart('orders'),
    )
    await this.#until('the recreated mirror topic', () => idOf() !== undefined && idOf() !== before)
  }

  async #checkPromoted(
    source: SourceWorkload,
    status: MirroredTopicStatus | undefined,
  ): Promise<void> {
    const { name, topic } = source
    const isComplete = source !== this.#switch || !this.#plan.promotesImmediately
    const { partitions = [], areGroupsBehind = false } = status ?? {}
    if (isComplete && (areGroupsBehind || partitions.length !== topic.logs.length))
      this.#report('M1', `${name} was promoted as ${JSON.stringify(status)}`)
    if (isComplete || status?.report !== undefined) await this.#checkConfig(source)
    const producer = this.#client.producer()
    for (const { partition, endOffset = 0, openTransactionCount } of partitions) {
      const log = topic.logs[partition]
      if (log === undefined) continue
      if (openTransactionCount > 0) this.#context.count('aborted by promotions')
      for (const hosted of await this.#awaitReplicated(name, partition))
        this.#violations.push(
          ...checkProducerState(hosted),
          ...(await checkMirrorLog(hosted, log, { endOffset, isWhole: isComplete })),
        )
      if (!areGroupsBehind) await this.#checkGroups(name, { partition, endOffset })
      const sent = await this.#retry('a record', async () =>
        producer.send(name, { partition, value: 'new' }),
      )
      if (sent.offset <= endOffset)
        this.#report('M5', `${name}-${partition}: a new record is at ${sent.offset}`)
    }
    await producer.close()
  }

  async #checkConfig({ name, topic }: SourceWorkload): Promise<void> {
    const { monitor } = this.#context
    const isPromoted = (): boolean => {
      const id = monitor.image()?.topicIds.get(name)
      return id !== undefined && monitor.image()?.mirrors.topics.get(id)?.phase === 'promoted'
    }
    await this.#until(`the promotion of ${name} in the metadata`, isPromoted)
    const found = monitor.image()?.configs.get(`topic/${name}`)?.['segment.ms']
    const expected = topic.configs['segment.ms']
    if (found !== expected)
      this.#report(
        'M6',
        `segment.ms of ${name} is ${String(found)}, at the source ${String(expected)}`,
      )
  }

  async #checkGroups(
    topic: string,
    { partition, endOffset }: { readonly partition: number; readonly endOffset: number },
  ): Promise<void> {
    for (const [group, offsets] of this.#kafka.groups) {
      const expected = offsets.get(`${topic}-${partition}`)
      if (expected === 'unstable') continue
      const { partitions } = await this.#retry(group, async () =>
        this.#client.admin.groups.describe(group).catch((cause: unknown) => {
          if (cause instanceof SluiceError && cause.code === 'GROUP_ID_NOT_FOUND')
            return { partitions: [] }
          throw cause
        }),
      )
      const found = partitions.find(
        (one) => one.topic === topic && one.partition === partition,
      )?.committed
      if (found !== (expected === undefined ? undefined : Math.min(expected, endOffset)))
        this.#report(
          'M4',
          `${group} is at ${String(found)} in ${topic}-${partition}, at the source at ${String(expected)}`,
        )
    }
  }

  /** Waits until all replicas of a partition are online and have the committed log, and returns them. */
  async #awaitReplicated(topic: string, partition: number): Promise<readonly HostedPartition[]> {
    const { cluster, monitor, isStopping } = this.#context
    let replicas: readonly HostedPartition[] = []
    const isReplicated = (): boolean => {
      replicas = replicasOf(cluster, topic, partition)
      const end = monitor.highWatermarkOf(topic, partition)
      // A diverged log can have the right length, so the replica must also know that its end is committed.
      const isDone = replicas.every(
        ({ log, producers, state }) =>
          log.endOffset() === end &&
          state.highWatermark() === end &&
          producers.isCurrent() &&
          log.corruptFrom() === undefined,
      )
      return isDone && replicas.length === replicas[0]?.state.registration()?.replicas.length
    }
    // Bits may have flipped in data that has not been read since. Reading it finds them, and the replica is rebuilt.
    do {
      await this.#until(
        `the replicas of ${topic}-${partition}`,
        () => !isStopping() && isReplicated(),
      )
    } while (await detectsCorruption(replicas))
    return replicas
  }

  /** Retries a call until it succeeds. */
  async #retry<T>(what: string, call: () => Promise<T>): Promise<T> {
    this.#waitingFor = what
    for (;;) {
      try {
        return await call()
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        this.#waitingFor = `${what}: ${cause.message}`
        await this.#sleep(retryMs)
      }
    }
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    this.#waitingFor = what
    while (!condition()) await this.#sleep(retryMs / 4)
  }

  async #sleep(ms: number): Promise<void> {
    await sleep(this.#context.cluster.clock, ms)
  }

  #report(rule: string, message: string): void {
    this.#violations.push({ rule, message })
  }
}
