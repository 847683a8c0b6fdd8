/**
 * One member of a share group, on its own machine, which may be killed, paused or partitioned. A worker uses the SDK's
 * `queue.run`. A plain member behaves like Kafka's share consumer: each fetch acknowledges the records of the previous
 * one.
 */
import { type NodeId, offset } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import {
  type Acknowledgement,
  type SharePartitionFetch,
} from '../../../../src/features/queues/core/api/share-groups.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import {
  type QueueContext,
  type QueuedRecord,
} from '../../../../src/features/queues/client/worker/queue-options.ts'
import { ShareMember } from '../../../../src/features/queues/client/worker/share-member.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { offsetsIn, type QueueRecorder, withQueueRecorder } from './queue-recorder.ts'

/** State shared by all members of a group. */
export interface QueueMemberContext extends Pick<
  QueueRecorder,
  'faultChance' | 'delaysReturns' | 'record' | 'nameOf'
> {
  readonly cluster: SimCluster
  readonly group: string
  readonly topic: string
  readonly deadLetter: string
  readonly isPlain: boolean
  readonly lockMs: number
  /** The longest time that most handlers take. Default 20. */
  readonly handlerMsMax?: number
  /** Whether a handler may still take longer than the lock duration. */
  readonly allowsSlowHandlers: () => boolean
}

/** One record in this many is a poison message, for which every attempt fails. */
const poisonEvery = 13

/** An error without a stack trace, whose paths would make the size of a dead-letter record depend on the checkout. */
export function handlerError(message: string): Error {
  return Object.assign(new Error(message), { stack: '' })
}

export class QueueMember {
  readonly machine: SimMachine
  readonly #context: QueueMemberContext
  readonly #name: string
  readonly #random: Random
  readonly #clock: Clock
  readonly #client: PortableClient
  readonly #stop = new AbortController()
  #running: Promise<void> = Promise.resolve()

  constructor(
    context: QueueMemberContext,
    { name, random }: { readonly name: string; readonly random: Random },
  ) {
    const { cluster } = context
    const { machine, ports } = cluster.clientMachine()
    this.machine = machine
    this.#context = context
    this.#name = name
    this.#random = random
    this.#clock = ports.clock
    const recorder = { ...context, member: name, clock: cluster.clock, random: random.fork('line') }
    const transport = withQueueRecorder(ports.transport, recorder)
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new PortableClient({ ...ports, transport }, { bootstrap, clientId: name })
  }

  /** Processes records until `leave` is called. */
  async run(): Promise<void> {
    this.#running = this.#keepWorking()
    await this.#running
  }

  async leave(): Promise<void> {
    this.#stop.abort()
    await this.#running
    await this.#client.close()
    this.machine.kill()
  }

  async #keepWorking(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      try {
        await (this.#context.isPlain ? this.#runPlainMember() : this.#runWorker())
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        await sleep(this.#clock, 50)
      }
    }
  }

  async #runWorker(): Promise<void> {
    const { topic, group, lockMs, deadLetter } = this.#context
    const random = this.#random
    const queue = this.#client.queue(topic, { group, lockMs, stopTimeoutMs: random.below(300) })
    const handle = async (
      record: QueuedRecord<unknown, unknown>,
      context: QueueContext,
    ): Promise<void> => {
      // A paused worker returns the records that it has not started.
      if (this.#context.delaysReturns === true && random.chance(0.3)) {
        queue.pause()
        this.#clock.after(random.next() * 100, () => {
          queue.resume()
        })
      }
      await this.#handleRecord(record, context)
    }
    await queue.run(handle, {
      signal: this.#stop.signal,
      concurrency: 1 + random.below(6),
      retry: { attempts: 3, backoff: { initialMs: 20, maxMs: 400 } },
      deadLetter,
    })
  }

  /** Some records take longer than the lock duration. */
  async #handleRecord(
    { topic, partition, offset: at }: QueuedRecord<unknown, unknown>,
    { signal, attempt }: QueueContext,
  ): Promise<void> {
    const { record, lockMs, cluster, handlerMsMax = 20 } = this.#context
    const random = this.#random
    const recordName = `${topic}-${partition}@${at}`
    if (this.#stop.signal.aborted)
      record({ type: 'begun-after-stop', member: this.#name, recordName })
    record({
      type: 'started',
      member: this.#name,
      recordName,
      attempt,
      atMs: cluster.clock.nowMs(),
    })
    const fraction = random.next()
    const isSlow = random.chance(0.03) && this.#context.allowsSlowHandlers()
    await sleep(this.#clock, fraction * (isSlow ? 2 * lockMs : handlerMsMax), signal)
    if (signal.aborted) throw new Error('told to stop')
    if (at % poisonEvery === 1 || random.chance(0.1)) throw handlerError('failed')
    record({ type: 'handled', recordName })
  }

  async #runPlainMember(): Promise<void> {
    const { group, topic } = this.#context
    const { signal } = this.#stop
    const cluster = this.#client.connection()
    const member = new ShareMember(cluster, group, [topic])
    const acknowledgements = new Map<number, readonly Acknowledgement[]>()
    cluster.use(topic)
    await member.heartbeat(signal)
    while (!signal.aborted) {
      const { id: topicId, partitions = [] } = cluster.cache.topic(topic) ?? {}
      const { leader } = partitions[this.#random.below(Math.max(1, partitions.length))] ?? {}
      const requested = partitions.flatMap(
        ({ partition, leader: partitionLeader }): SharePartitionFetch | [] => {
          if (partitionLeader !== leader || topicId === undefined) return []
          return {
            topicId,
            partition,
            from: 'earliest',
            acknowledgements: acknowledgements.get(partition) ?? [],
          }
        },
      )
      for (const { partition } of requested) acknowledgements.delete(partition)
      if (
        leader !== undefined &&
        (await this.#fetchOnce(leader, { member, requested, acknowledgements }))
      )
        continue
      cluster.refreshSoon()
      await sleep(this.#clock, 100)
    }
  }

  /** Returns false if the request or any partition failed. */
  async #fetchOnce(
    leader: NodeId,
    call: {
      readonly member: ShareMember
      readonly requested: readonly SharePartitionFetch[]
      readonly acknowledgements: Map<number, readonly Acknowledgement[]>
    },
  ): Promise<boolean> {
    const { group: groupId, topic, record } = this.#context
    const random = this.#random
    const request = {
      groupId,
      memberId: call.member.memberId,
      waitMsMax: 200,
      bytesMax: 65_536,
      recordCountMax: 1 + random.below(30),
      ...(random.chance(0.5) && { takesWholeBatches: true as const }),
      partitions: call.requested,
    }
    try {
      const cluster = this.#client.connection()
      const outcome = await cluster.request(leader, 'share-fetch', request, { timeoutMs: 3000 })
      if (!outcome.ok) return false
      for (const { partition, acquired } of outcome.value.partitions) {
        // Some records are never acknowledged, so that their locks expire.
        const offsets = acquired.flatMap(offsetsIn).filter(() => !random.chance(0.02))
        const decisions = offsets.map((at): Acknowledgement => {
          const type = random.chance(0.2) ? 'release' : 'accept'
          if (type === 'accept')
            record({ type: 'handled', recordName: `${topic}-${partition}@${at}` })
          return { first: offset(at), last: offset(at), type }
        })
        call.acknowledgements.set(partition, decisions)
      }
      await sleep(this.#clock, random.next() * 50)
      return outcome.value.partitions.every(({ error }) => error === undefined)
    } catch (cause) {
      if (cause instanceof TransportFault) return false
      throw cause
    }
  }
}
