/**
 * A simulated Kafka cluster that serves as a mirror's source. Its brokers `kafka-1` and `kafka-2` speak the real wire
 * protocol (`kafka-handlers.ts`), over connections that can be slow, break, go silent and flip bits.
 */
import { concatBytes } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Address } from '../../../../src/client/core/address.ts'
import { type Acl } from '../../../../src/protocol/core/security/acl.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import {
  type KafkaConnection,
  type KafkaConnector,
} from '../../../../src/features/mirrors/ports.ts'
import { simEntropy } from '../../../../src/testkit/sim/runtime/sim-entropy.ts'
import { type SimProcess } from '../../../../src/testkit/sim/runtime/sim-process.ts'
import { type Timeline } from '../../../../src/testkit/sim/runtime/timeline.ts'
import { handleFrame, type KafkaState, type SimTopic } from './kafka-handlers.ts'
import { SourceLog } from './source-log.ts'

/** The bootstrap address for starting a mirror. */
export const simKafkaAddress = 'kafka-1:9092,kafka-2:9092'

export class SimKafka implements KafkaState {
  clusterId = 'the-source'
  /** Emulates Kafka 2.4: topics have no IDs, and OffsetFetch handles one group per request. */
  isOld = false
  readonly brokerIds = [1, 2]
  readonly topics = new Map<string, SimTopic>()
  readonly groups = new Map<string, Map<string, number | 'unstable'>>()
  readonly shareGroups = new Set<string>()
  readonly commitMetadata = new Map<string, string>()
  readonly unlistedGroups = new Map<string, 'moving' | 'denied'>()
  acls: readonly Acl[] = []
  users: readonly string[] = []
  lastAuthBytes: Uint8Array = new Uint8Array(0)
  readonly deniedTopics = new Set<string>()
  isClusterDenied = false
  /** Brokers that refuse connections (`down`), or that accept requests and never respond (`silent`). */
  readonly outages = new Map<number, 'down' | 'silent'>()
  /** Probabilities that an exchange ends in a connection reset, and that a bit flips in its records. */
  readonly chances = { reset: 0, flip: 0 }
  /** Maximum bytes per partition in a fetch response, regardless of the request. */
  partitionBytesMax = Infinity
  preferredReadReplica: number | undefined
  readonly #timeline: Timeline
  readonly #random: Random
  /** Fetches that are waiting for records. */
  readonly #delayedFetches = new Set<() => void>()

  constructor(timeline: Timeline) {
    this.#timeline = timeline
    this.#random = timeline.random.fork('kafka')
  }

  addressOf(brokerId: number): Address {
    return { host: `kafka-${brokerId}`, port: 9092 }
  }

  /** Creates a topic, replacing any topic of the same name. */
  create(name: string, partitionCount: number, configs: SimTopic['configs'] = {}): SimTopic {
    const topic = { id: simEntropy(this.#random).uuid(), configs, logs: [] }
    this.topics.set(name, topic)
    for (let index = 0; index < partitionCount; index++) this.addPartition(topic)
    return topic
  }

  addPartition({ logs }: SimTopic): void {
    logs.push(
      new SourceLog(1 + (logs.length % this.brokerIds.length), () => {
        this.#wake()
      }),
    )
  }

  commit(group: string, partitionName: string, offset: number | 'unstable'): void {
    this.groups.getOrInsertComputed(group, () => new Map()).set(partitionName, offset)
  }

  maybeCorrupt(records: Uint8Array): Uint8Array {
    if (records.length < 70 || !this.#random.chance(this.chances.flip)) return records
    return records.with(62, (records[62] ?? 0) ^ 1)
  }

  /** Returns the Kafka connection port of one process. */
  connectionsOf(process: SimProcess): KafkaConnector {
    return {
      open: ({ host }) => this.#open(process, Number(host.replace('kafka-', ''))),
      token: async ({ username }) =>
        Promise.resolve({ value: username, onRejected: () => undefined }),
    }
  }

  #open(process: SimProcess, brokerId: number): KafkaConnection {
    let fault: TransportFault | undefined
    let waiting: ((fault: TransportFault) => void) | undefined
    const fail = (code: TransportFault['code'], what: string): void => {
      fault ??= new TransportFault(code, `kafka-${brokerId}:9092 ${what}`)
      waiting?.(fault)
    }
    const exchange: KafkaConnection['exchange'] = async (request, silenceMsMax) => {
      if (fault !== undefined) throw fault
      const timer = process.after(silenceMsMax, () => {
        fail('timeout', 'does not respond')
      })
      return new Promise<Uint8Array>((resolve, reject) => {
        waiting = reject
        this.#serve(brokerId, concatBytes(request), (response) => {
          process.after(this.#delayMs(), () => {
            if (response === 'down') fail('refused', 'refuses connections')
            else if (this.#random.chance(this.chances.reset))
              fail('disconnected', 'ended the connection')
            else resolve(response)
          })
        })
      }).finally(() => {
        timer.cancel()
      })
    }
    return {
      exchange,
      isOpen: () => fault === undefined,
      close: () => {
        fail('closed', 'was closed')
      },
    }
  }

  #serve(brokerId: number, frame: Uint8Array, send: (response: Uint8Array | 'down') => void): void {
    const tryRespond = (mayWait: boolean): void => {
      const outage = this.brokerIds.includes(brokerId) ? this.outages.get(brokerId) : 'down'
      if (outage === 'silent') return
      const response = outage ?? handleFrame(this, { brokerId, frame, mayWait })
      if (typeof response !== 'number') {
        send(response)
        return
      }
      const wake = (): void => {
        timer.cancel()
        this.#delayedFetches.delete(wake)
        tryRespond(false)
      }
      const timer = this.#timeline.after(response, wake)
      this.#delayedFetches.add(wake)
    }
    this.#timeline.after(this.#delayMs(), () => {
      tryRespond(true)
    })
  }

  /** Completes delayed fetches in a later event, so that they see all changes of the current one. */
  #wake(): void {
    if (this.#delayedFetches.size === 0) return
    const delayed = this.#delayedFetches
    this.#timeline.after(this.#delayMs(), () => {
      for (const wake of [...delayed]) wake()
    })
  }

  #delayMs(): number {
    return 0.2 + this.#random.next() * 2
  }
}
