/**
 * A Kafka cluster as a mirror meets it, under one seed: brokers `kafka-1`, `kafka-2` that read and write the bytes of the protocol
 * (`kafka-answers.ts`), and lines to them that are slow, break, fall silent and flip bits.
 */
import { concatBytes } from '../../base/bytes.ts'
import { type Random } from '../../base/random.ts'
import { type Address } from '../../core/client/address.ts'
import { type Acl } from '../../core/security/acl.ts'
import { TransportFault } from '../../engine/ports/fault.ts'
import { type KafkaLine, type KafkaLines } from '../../engine/ports/kafka-lines.ts'
import { simEntropy } from '../sim-entropy.ts'
import { type SimProcess } from '../sim-process.ts'
import { type Timeline } from '../timeline.ts'
import { answerFrame, type KafkaState, type SimTopic } from './kafka-answers.ts'
import { SourceLog } from './source-log.ts'

/** The address to start a mirror with. */
export const simKafkaAddress = 'kafka-1:9092,kafka-2:9092'

export class SimKafka implements KafkaState {
  clusterId = 'the-source'
  /** Kafka 2.4: topics have no ids, and a request asks for the offsets of one group. */
  isOld = false
  readonly brokerIds = [1, 2]
  readonly topics = new Map<string, SimTopic>()
  readonly groups = new Map<string, Map<string, number | 'unstable'>>()
  readonly shareGroups = new Set<string>()
  readonly commitMetadata = new Map<string, string>()
  readonly unlistedGroups = new Map<string, 'moving' | 'denied'>()
  acls: readonly Acl[] = []
  users: readonly string[] = []
  readonly deniedTopics = new Set<string>()
  isClusterDenied = false
  /** Brokers that refuse connections, or take requests and never answer. */
  readonly away = new Map<number, 'down' | 'silent'>()
  /** How often an exchange ends with a broken connection, and how often with a flipped bit in its records. */
  readonly chances = { reset: 0, flip: 0 }
  /** The most bytes of one partition in an answer, whatever is asked for. */
  partitionBytesMax = Infinity
  readonly #timeline: Timeline
  readonly #random: Random
  /** Fetches that wait for records. */
  readonly #parked = new Set<() => void>()

  constructor(timeline: Timeline) {
    this.#timeline = timeline
    this.#random = timeline.random.fork('kafka')
  }

  addressOf(brokerId: number): Address {
    return { host: `kafka-${brokerId}`, port: 9092 }
  }

  /** Makes a topic, in place of one with the same name. */
  create(name: string, partitionCount: number, configs: SimTopic['configs'] = {}): SimTopic {
    const topic = { id: simEntropy(this.#random).uuid(), configs, logs: [] }
    this.topics.set(name, topic)
    for (let index = 0; index < partitionCount; index++) this.grow(topic)
    return topic
  }

  grow({ logs }: SimTopic): void {
    logs.push(
      new SourceLog(1 + (logs.length % this.brokerIds.length), () => {
        this.#wake()
      }),
    )
  }

  commit(group: string, place: string, offset: number | 'unstable'): void {
    const offsets = this.groups.get(group) ?? new Map<string, number | 'unstable'>()
    this.groups.set(group, offsets.set(place, offset))
  }

  damaged(records: Uint8Array): Uint8Array {
    if (records.length < 70 || !this.#random.chance(this.chances.flip)) return records
    return records.with(62, (records[62] ?? 0) ^ 1)
  }

  /** The port of one process. */
  linesOf(process: SimProcess): KafkaLines {
    return {
      open: ({ host }) => this.#open(process, Number(host.replace('kafka-', ''))),
      token: async () => Promise.reject(new TransportFault('refused', 'nobody gives out tokens')),
    }
  }

  #open(process: SimProcess, brokerId: number): KafkaLine {
    let fault: TransportFault | undefined
    let waiting: ((fault: TransportFault) => void) | undefined
    const fail = (code: TransportFault['code'], what: string): void => {
      fault ??= new TransportFault(code, `kafka-${brokerId}:9092 ${what}`)
      waiting?.(fault)
    }
    const exchange: KafkaLine['exchange'] = async (request, silenceMsMax) => {
      if (fault !== undefined) throw fault
      const timer = process.after(silenceMsMax, () => {
        fail('timeout', 'does not answer')
      })
      return new Promise<Uint8Array>((resolve, reject) => {
        waiting = reject
        this.#serve(brokerId, concatBytes(request), (answer) => {
          process.after(this.#delayMs(), () => {
            if (answer === 'down') fail('refused', 'refuses connections')
            else if (this.#random.chance(this.chances.reset))
              fail('disconnected', 'ended the connection')
            else resolve(answer)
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

  #serve(brokerId: number, frame: Uint8Array, send: (answer: Uint8Array | 'down') => void): void {
    const look = (mayWait: boolean): void => {
      const away = this.brokerIds.includes(brokerId) ? this.away.get(brokerId) : 'down'
      if (away === 'silent') return
      const answer = away ?? answerFrame(this, { brokerId, frame, mayWait })
      if (typeof answer !== 'number') {
        send(answer)
        return
      }
      const wake = (): void => {
        timer.cancel()
        this.#parked.delete(wake)
        look(false)
      }
      const timer = this.#timeline.after(answer, wake)
      this.#parked.add(wake)
    }
    this.#timeline.after(this.#delayMs(), () => {
      look(true)
    })
  }

  /** Parked fetches are answered after all changes of this moment. */
  #wake(): void {
    if (this.#parked.size === 0) return
    const parked = this.#parked
    this.#timeline.after(this.#delayMs(), () => {
      for (const wake of [...parked]) wake()
    })
  }

  #delayMs(): number {
    return 0.2 + this.#random.next() * 2
  }
}
