/**
 * Generates seeded random Kafka requests from the schemas in `protocol/kafka/core/schemas`. Every request can be encoded in its
 * version. Most values are plausible, so that the request gets past the broker's first validation.
 */
import { utf8 } from '../../src/base/bytes.ts'
import { epoch, offset } from '../../src/base/id.ts'
import { type Random } from '../../src/base/random.ts'
import { encodeBatch } from '../../src/protocol/core/record/batch-writer.ts'
import { type Field, type Fields, type ScalarName } from '../../src/protocol/kafka/core/schema.ts'
import { bystanderTopic } from './bystander.ts'

/** The topics that generated requests write to, alter and delete. */
export const brokenTopics = ['orders', 'payments']

const strings = [
  ...[...brokenTopics, 'billing', 'consumer', 'range', 'uniform', ''],
  ...['retention.ms', 'cleanup.policy', 'delete', '86400000', '1', '__consumer_offsets'],
  ...['../x', 'é\u0000', 'x'.repeat(300)],
]
/** Plausible values for string fields, by field name. */
const plausibleValues: Readonly<Record<string, readonly string[]>> = {
  topic: brokenTopics,
  name: brokenTopics,
  resourceName: brokenTopics,
  groupId: ['billing', 'shipping'],
  group: ['billing'],
  groups: ['billing', 'shipping'],
  key: ['billing', 'ledger'],
  coordinatorKeys: ['billing', 'ledger'],
  transactionalId: ['ledger'],
  v3AndBelowTransactionalId: ['ledger'],
  protocolType: ['consumer'],
  subscribedTopicNames: brokenTopics,
}
/** Without these, hardly any request would pass validation and reach a partition's log. */
const plausibleNumbers: Readonly<Record<string, number>> = {
  partition: 0,
  partitionIndex: 0,
  index: 0,
  acks: -1,
  replicaId: -1,
  currentLeaderEpoch: -1,
  lastFetchedEpoch: -1,
  sessionEpoch: -1,
  isolationLevel: 0,
}
const noId = 'A'.repeat(22)

/** These fields take their values from earlier responses. Otherwise the broker would know no member or producer. */
const learned = new Set([
  'memberId',
  'generationId',
  'memberEpoch',
  'producerId',
  'producerEpoch',
  'sessionId',
  'topicId',
])
const learnedCountMax = 16

export class RequestGenerator {
  readonly #random: Random
  readonly #learnedValues = new Map<string, unknown[]>()

  constructor(random: Random) {
    this.#random = random
  }

  /** Generates a request or a nested struct. With `isExtreme`, numbers may take the extreme values of their types. */
  generate(fields: Fields, isExtreme: boolean): Record<string, unknown> {
    return Object.fromEntries(
      Object.entries(fields).map(([name, field]) => [name, this.#value(name, field, isExtreme)]),
    )
  }

  /** Remembers the IDs and epochs in a response. */
  learn(response: unknown): void {
    if (typeof response !== 'object' || response === null || response instanceof Uint8Array) return
    // With that topic's ID, a valid request could delete it.
    if (Object.values(response).includes(bystanderTopic)) return
    for (const [name, value] of Object.entries(response)) {
      if (!learned.has(name) || typeof value === 'object') this.learn(value)
      else {
        const known = this.#learnedValues.get(name) ?? []
        this.#learnedValues.set(name, [...known.slice(1 - learnedCountMax), value])
      }
    }
  }

  #value(name: string, field: Field, isExtreme: boolean): unknown {
    const random = this.#random
    const options = 'versions' in field ? field : field[2]
    if (options?.nullable !== undefined && random.chance(0.25)) return null
    const list = (make: () => unknown): unknown[] => Array.from({ length: random.below(3) }, make)
    if ('each' in field) return list(() => this.generate(field.each, isExtreme))
    if ('fields' in field) return this.generate(field.fields, isExtreme)
    const [type] = field
    const known = this.#learnedValues.get(name)
    if (known !== undefined && random.chance(0.7)) return this.#oneOf(known)
    if (!type.startsWith('[]')) return this.#scalar(name, type as ScalarName, isExtreme)
    return list(() => this.#scalar(name, type.slice(2) as ScalarName, isExtreme))
  }

  #scalar(name: string, type: ScalarName, isExtreme: boolean): unknown {
    const random = this.#random
    switch (type) {
      case 'bool':
        return random.chance(0.5)
      case 'string':
        return this.#oneOf(random.chance(0.7) ? (plausibleValues[name] ?? strings) : strings)
      case 'uuid':
        return noId
      case 'bytes':
        return this.bytes(random.below(40))
      case 'records':
        return random.chance(0.5) ? this.#batch() : this.bytes(random.below(200))
      case 'float64':
        return random.next()
      default:
        return isExtreme && random.chance(0.5) ? this.#extreme(type) : this.#number(name)
    }
  }

  #number(name: string): number {
    if (name === 'sessionTimeoutMs') return 6000
    const plausible = plausibleNumbers[name]
    if (plausible !== undefined && this.#random.chance(0.7)) return plausible
    return name.endsWith('Ms') ? this.#random.below(50) : this.#random.below(8) - 2
  }

  #extreme(type: 'int8' | 'int16' | 'uint16' | 'int32' | 'int64'): number {
    const bits = { int8: 8, int16: 16, uint16: 16, int32: 32, int64: 54 }[type]
    const high = 2 ** (bits - 1) - 1
    return this.#oneOf([high, -high, high - 1, Math.floor(this.#random.next() * high)])
  }

  #batch(): Uint8Array {
    const random = this.#random
    return encodeBatch({
      records: [
        { value: this.bytes(20), timestampMs: 1 },
        { key: utf8('k'), timestampMs: 2 },
      ],
      baseOffset: offset(random.below(3)),
      leaderEpoch: epoch(random.below(3)),
      isControl: random.chance(0.1),
      isTransactional: random.chance(0.1),
    })
  }

  /** Returns random bytes. */
  bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.#random.below(256))
  }

  #oneOf<T>(values: readonly T[]): T {
    const value = values[this.#random.below(values.length)]
    if (value === undefined) throw new RangeError('nothing to choose from')
    return value
  }
}
