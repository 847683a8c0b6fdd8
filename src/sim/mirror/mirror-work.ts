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
import { type Random } from '../../base/random.ts'
import { type MirroredTopicStatus } from '../../core/api/mirrors.ts'
import { ClusterClient } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type Ports } from '../../engine/ports/ports.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { type Violation } from '../checker/history.ts'
import { type Guests } from '../cluster/guests.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type SimProcess } from '../sim-process.ts'
import { hasFoundRot, checkMirrorLog, checkProducerState, replicasOf } from './copy-rules.ts'
import { SimKafka, simKafkaAddress } from './sim-kafka.ts'
import { type SourcePlan, SourceWork } from './source-work.ts'

export interface MirrorPlan extends SourcePlan {
  /** When writes to `switch` stop, and whether it is promoted without waiting for the mirror to catch up. */
  readonly switchAfterMs: number
  readonly isNow: boolean
  readonly bytesPerSecondMax: number | undefined
}

const retryMs = 200

export class MirrorWork implements Guests {
  readonly topics = [{ name: 'own', partitionCount: 1 }]
  readonly #context: WorkloadContext
  readonly #plan: MirrorPlan
  readonly #random: Random
  readonly #kafka: SimKafka
  readonly #orders: SourceWork
  readonly #switch: SourceWork
  readonly #client: ClusterClient
  readonly #violations: Violation[] = []
  #writing: readonly SourceWork[]
  #isHealed = false
  #waitsFor: string | undefined = 'the start'
  #failure: { readonly cause: unknown } | undefined

  constructor(context: WorkloadContext, plan: MirrorPlan) {
    const { cluster, watch, count } = context
    this.#context = context
    this.#plan = plan
    const random = cluster.scheduler.random.fork('mirror')
    const kafka = new SimKafka(cluster.scheduler)
    this.#random = random
    this.#kafka = kafka
    kafka.isOld = plan.isOld
    kafka.partitionBytesMax = 100 + random.below(2000)
    const copiedTo = (topic: string, partition: number): number =>
      watch.highWatermarkOf(topic, partition)
    const source = { kafka, random, count, copiedTo, wallMs: () => cluster.clock.wallMs() }
    this.#orders = new SourceWork(source, plan, 'orders')
    this.#switch = new SourceWork(source, { ...plan, faults: [] }, 'switch')
    this.#writing = [this.#orders, this.#switch]
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new ClusterClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
  }

  portsOf(process: SimProcess, ports: Ports): Ports {
    return { ...ports, kafka: this.#kafka.linesOf(process) }
  }

  start(): void {
    this.#live().catch((cause: unknown) => {
      this.#failure = { cause }
    })
  }

  finish(): void {
    this.#isHealed = true
  }

  missing(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#waitsFor === undefined ? undefined : `the mirror waits for ${this.#waitsFor}`
  }

  async close(): Promise<readonly Violation[]> {
    await this.#client.close()
    return this.#violations
  }

  counts(): Readonly<Record<string, number>> {
    const logs = [...this.#orders.topic.logs, ...this.#switch.topic.logs]
    return { copied: logs.reduce((sum, { servedTo }) => sum + servedTo, 0) }
  }

  async #live(): Promise<void> {
    const { mirrors } = this.#client.admin
    const { bytesPerSecondMax } = this.#plan
    const limit = bytesPerSecondMax !== undefined && { bytesPerSecondMax }
    const { cluster, watch } = this.#context
    await this.#until(
      'all brokers',
      () => watch.image()?.brokers.size === cluster.bootstrap().length,
    )
    await this.#insist('the start', async () =>
      mirrors.start({ from: simKafkaAddress, topics: '.*', syncMs: 500, ...limit }),
    )
    const [, switched] = await Promise.all([this.#disturb(), this.#switchOver()])
    await this.#checkPromoted(this.#switch, switched)
    this.#orders.endAll()
    const stopped = await this.#awaitCaughtUp()
    if (stopped) await this.#restart()
    // The mirror is restarted with a long interval, so that only the promotion itself can see the last changes.
    await this.#insist('the restart with a long sync interval', async () =>
      mirrors.start({ from: simKafkaAddress, topics: '.*', syncMs: 60_000, ...limit }),
    )
    await this.#sleep(1000)
    this.#orders.changeLate()
    const { topics } = await this.#insist('the last promotion', async () => mirrors.promote())
    await this.#checkPromoted(this.#orders, topics[0])
    this.#waitsFor = undefined
  }

  /** Drives writes and faults on the source until the cluster's faults have ended. */
  async #disturb(): Promise<void> {
    const [kafka, random] = [this.#kafka, this.#random]
    kafka.chances.reset = random.chance(0.5) ? 0.02 : 0
    kafka.chances.flip = random.chance(0.5) ? 0.02 : 0
    while (!this.#isHealed) {
      await this.#sleep(random.next() * this.#plan.pauseMsMax)
      for (const work of this.#writing) work.step()
      if (random.chance(0.01))
        kafka.away.set(1 + random.below(2), random.chance(0.8) ? 'down' : 'silent')
      else if (random.chance(0.1)) kafka.away.clear()
    }
    kafka.away.clear()
    Object.assign(kafka.chances, { reset: 0, flip: 0 })
  }

  async #switchOver(): Promise<MirroredTopicStatus | undefined> {
    const { switchAfterMs, isNow: now } = this.#plan
    await this.#sleep(switchAfterMs)
    this.#writing = [this.#orders]
    if (!now) this.#switch.endAll()
    this.#switch.changeLate()
    const promote = async () => this.#client.admin.mirrors.promote({ topics: 'switch', now })
    return (await this.#insist('the promotion of switch', promote)).topics[0]
  }

  /**
   * Waits until each partition of `orders` has caught up or stopped, and checks it. Returns true if one has stopped.
   */
  async #awaitCaughtUp(): Promise<boolean> {
    const work = this.#orders
    const { partitions } = await this.#insist('the end of orders', async () => {
      const { topics, missing } = await this.#client.admin.mirrors.describe()
      const topic = topics.find(({ name }) => name === work.name)
      const left = topic?.partitions.find(
        ({ state }) => state !== 'caught-up' && state !== 'stopped',
      )
      const isWhole = missing.length === 0 || work.replaced !== undefined
      if (topic !== undefined && left === undefined && isWhole) return topic
      throw new SluiceError('TIMED_OUT', JSON.stringify({ left, missing }))
    })
    await this.#replicated(work.name, partitions.length)
    for (const { partition, state, endOffset = 0, message = '' } of partitions) {
      const log = (work.replaced ?? work.topic).logs[partition]
      if (log === undefined) continue
      const isStopped = state === 'stopped'
      if (isStopped) this.#context.count('stopped mirrors')
      const isReplaced = work.replaced !== undefined
      if (isStopped ? !isReplaced && !work.mayStop.has(log) : isReplaced || work.mustStop.has(log))
        this.#broken('M3', `orders-${partition} is ${state} ${message}`)
      for (const hosted of replicasOf(this.#context.cluster, work.name, partition))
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
    const idOf = (): string | undefined => this.#context.watch.image()?.topicIds.get('orders')
    const before = idOf()
    await this.#insist(
      'the restart',
      async () => idOf() !== before || this.#client.admin.mirrors.restart('orders'),
    )
    await this.#until('the recreated mirror topic', () => idOf() !== undefined && idOf() !== before)
  }

  async #checkPromoted(work: SourceWork, status: MirroredTopicStatus | undefined): Promise<void> {
    const { name, topic } = work
    const isWhole = work !== this.#switch || !this.#plan.isNow
    const { partitions = [], areGroupsBehind = false } = status ?? {}
    if (isWhole && (areGroupsBehind || partitions.length !== topic.logs.length))
      this.#broken('M1', `${name} was promoted as ${JSON.stringify(status)}`)
    await this.#replicated(name, partitions.length)
    if (isWhole || status?.report !== undefined) await this.#checkConfig(work)
    const producer = this.#client.producer()
    for (const { partition, endOffset = 0, openTransactionCount } of partitions) {
      const log = topic.logs[partition]
      if (log === undefined) continue
      if (openTransactionCount > 0) this.#context.count('aborted by promotions')
      for (const hosted of replicasOf(this.#context.cluster, name, partition))
        this.#violations.push(
          ...checkProducerState(hosted),
          ...(await checkMirrorLog(hosted, log, { endOffset, isWhole })),
        )
      if (!areGroupsBehind) await this.#checkGroups(name, { partition, endOffset })
      const sent = await this.#insist('a record', async () =>
        producer.send(name, { partition, value: 'new' }),
      )
      if (sent.offset <= endOffset)
        this.#broken('M5', `${name}-${partition}: a new record is at ${sent.offset}`)
    }
    await producer.close()
  }

  async #checkConfig({ name, topic }: SourceWork): Promise<void> {
    const { watch } = this.#context
    const isPromoted = (): boolean => {
      const id = watch.image()?.topicIds.get(name)
      return id !== undefined && watch.image()?.mirrors.topics.get(id)?.phase === 'promoted'
    }
    await this.#until(`the promotion of ${name} in the metadata`, isPromoted)
    const found = watch.image()?.configs.get(`topic/${name}`)?.['segment.ms']
    const wanted = topic.configs['segment.ms']
    if (found !== wanted)
      this.#broken(
        'M6',
        `segment.ms of ${name} is ${String(found)}, at the source ${String(wanted)}`,
      )
  }

  async #checkGroups(
    topic: string,
    { partition, endOffset }: { readonly partition: number; readonly endOffset: number },
  ): Promise<void> {
    for (const [group, offsets] of this.#kafka.groups) {
      const wanted = offsets.get(`${topic}-${partition}`)
      if (wanted === 'unstable') continue
      const { partitions } = await this.#insist(group, async () =>
        this.#client.admin.groups.describe(group).catch((cause: unknown) => {
          if (cause instanceof SluiceError && cause.code === 'GROUP_ID_NOT_FOUND')
            return { partitions: [] }
          throw cause
        }),
      )
      const found = partitions.find(
        (one) => one.topic === topic && one.partition === partition,
      )?.committed
      if (found !== (wanted === undefined ? undefined : Math.min(wanted, endOffset)))
        this.#broken(
          'M4',
          `${group} is at ${String(found)} in ${topic}-${partition}, at the source at ${String(wanted)}`,
        )
    }
  }

  /** Waits until all replicas of a topic are online and have the same end offset. */
  async #replicated(topic: string, partitionCount: number): Promise<void> {
    const { cluster, watch, isStopping } = this.#context
    const isEven = (_: unknown, partition: number): boolean => {
      const replicas = replicasOf(cluster, topic, partition)
      const end = watch.highWatermarkOf(topic, partition)
      const isDone = replicas.every(
        ({ log, producers }) =>
          log.endOffset() === end && producers.isCurrent() && log.corruptFrom() === undefined,
      )
      return isDone && replicas.length === replicas[0]?.state.registration()?.replicas.length
    }
    // Bits may have flipped in data that has not been read since. Reading it finds them, and the replica is rebuilt.
    do {
      await this.#until(
        `the replicas of ${topic}`,
        () => !isStopping() && Array.from({ length: partitionCount }).every(isEven),
      )
    } while (await hasFoundRot(cluster, topic, partitionCount))
  }

  /** Retries a call until it succeeds. */
  async #insist<T>(what: string, call: () => Promise<T>): Promise<T> {
    this.#waitsFor = what
    for (;;) {
      try {
        return await call()
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        this.#waitsFor = `${what}: ${cause.message}`
        await this.#sleep(retryMs)
      }
    }
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    this.#waitsFor = what
    while (!holds()) await this.#sleep(retryMs / 4)
  }

  async #sleep(ms: number): Promise<void> {
    await sleep(this.#context.cluster.clock, ms)
  }

  #broken(rule: string, message: string): void {
    this.#violations.push({ rule, message })
  }
}
