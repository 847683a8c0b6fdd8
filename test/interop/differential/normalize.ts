/**
 * Removes from a message what must differ between two clusters: generated IDs, addresses, wall-clock times, message
 * text, disk sizes, the progress of the metadata log, and the order of lists that Kafka keeps in hash tables. An ID
 * becomes an alias, so that a wrong ID is still a difference.
 */
import { crc32c } from '../../../src/base/crc32c.ts'
import * as header from '../../../src/protocol/core/record/batch-header.ts'
import { type Fields } from '../../../src/protocol/kafka/core/schema.ts'
import { unknownId, unknownProducerId, zeroId } from './awkward.ts'
import { type Member, membersOf, type Message } from './message.ts'

const messageText = /[eE]rrorMessage$|^statusDetail$|^documentation$/
const times = /imestamp$|TimeMs$/
const controlFlag = 0x20
/** A transaction marker ends with its coordinator's epoch and its header count. */
const markerEpochBytes = 5

/** Fields of which only the sign is compared. */
const signOnly = [
  /\.(port|sessionId|finalizedFeaturesEpoch|partitionSize|totalBytes|usableBytes)$/,
  // Which node is the controller or a coordinator is arbitrary.
  /\.controllerId$|^FindCoordinator.*\.nodeId$/,
  /^DescribeQuorum.*\.(leaderId|leaderEpoch|highWatermark|logEndOffset|last\w+Timestamp)$/,
]
/** Fields of which only the presence is compared. */
const presenceOnly = /\.(host|clientHost|clusterId|logDir|path)$/
const aclHost = /Acls\./
/** Lists whose order has a meaning. */
const ordered = /\.(replicaNodes|replicas|filterResults|acquiredRecords)$|^CreateAcls\.results$/

/** The names of everything that a sequence creates start with this pattern. */
const ownedName = /^seq\d+-/
/** The fields that name an entry of a cluster-wide list. */
const nameFields = ['name', 'topic', 'groupId', 'transactionalId', 'resourceName', 'user']
/** Cluster-wide lists. They also have internal topics and the entries of concurrent sequences, which are dropped. */
const shared =
  /^(Metadata\.topics|DescribeTopicPartitions\.topics|ListGroups\.groups|ListTransactions\.transactionStates|DescribeLogDirs\.results\.topics|ListPartitionReassignments\.topics|ListConfigResources\.configResources|DescribeAcls\.resources|DescribeUserScramCredentials\.results|DescribeClientQuotas\.entries|OffsetFetch(\.groups)?\.topics)$/

/** Normalizes the messages of one sequence on one cluster. */
export class Normalizer {
  /** The name of each topic ID that the sequence has seen. */
  readonly topicNames = new Map<string, string>()
  readonly #prefix: string
  readonly #baseMs: number
  readonly #hasFailovers: boolean
  readonly #producers = new Map<number, string>()
  readonly #members = new Map<string, string>()

  /**
   * Records are stamped shortly after `baseMs`, which is an hour in the past. With failovers, the
   * coordinator's epoch depends on earlier sequences, and is removed.
   */
  constructor(prefix: string, baseMs: number, hasFailovers: boolean) {
    this.#hasFailovers = hasFailovers
    this.#prefix = prefix
    this.#baseMs = baseMs
  }

  struct(fields: Fields, version: number, value: Message, path: string): Message {
    const result: Message = {}
    for (const member of membersOf(fields, version)) {
      const { name } = member
      if (!messageText.test(name) && value[name] !== undefined)
        result[name] = this.#field(member, version, value[name], `${path}.${name}`)
    }
    return result
  }

  #field({ name, type, isList }: Member, version: number, value: unknown, path: string): unknown {
    const one = (item: unknown): unknown =>
      typeof type === 'string'
        ? this.#scalar(name, type, item, path)
        : this.struct(type, version, item as Message, path)
    if (value === null) return null
    if (!isList) return one(value)
    const all = value as Message[]
    const items = (shared.test(path) ? all.filter((item) => !this.#isForeign(item)) : all).map(one)
    if (ordered.test(path)) return items
    return items
      .map((item) => [JSON.stringify(item), item] as const)
      .sort(([left], [right]) => (left < right ? -1 : Number(left > right)))
      .map(([, item]) => item)
  }

  #isForeign(item: Message): boolean {
    const entities = (item['entity'] ?? []) as Message[]
    const names = [...nameFields.map((f) => item[f]), ...entities.map((e) => e['entityName'])]
    const { topicId } = item
    if (item['name'] === '' && typeof topicId === 'string' && 'partitions' in item)
      if (![zeroId, unknownId].includes(topicId)) return !this.topicNames.has(topicId)
    // Every sequence can create the group with the empty ID.
    if (item['groupId'] === '') return true
    return names.some(
      (name) =>
        typeof name === 'string' &&
        (name.startsWith('__') || (ownedName.test(name) && !name.startsWith(this.#prefix))),
    )
  }

  #scalar(name: string, type: string, value: unknown, path: string): unknown {
    if (value instanceof Uint8Array)
      return type === 'records'
        ? this.#batches(value)
        : this.#text(Buffer.from(value).toString('latin1'))
    if (typeof value === 'string') {
      if (type === 'uuid') return this.#uuid(value)
      if (presenceOnly.test(path) && !aclHost.test(path)) return value === '' ? '' : 'present'
      return this.#text(value)
    }
    if (typeof value !== 'number') return value
    if (signOnly.some((pattern) => pattern.test(path)))
      return value > 0 || (value === 0 && path.startsWith('DescribeQuorum')) ? 'set' : value
    if (/producerId/i.test(name)) return this.#producer(value)
    if (name === 'coordinatorEpoch' && this.#hasFailovers) return Math.min(0, value)
    return times.test(name) ? this.#time(value) : value
  }

  #uuid(id: string): string {
    if (id === zeroId) return 'zero'
    if (id === unknownId) return 'unknown'
    return `id(${this.#text(this.topicNames.get(id) ?? '')})`
  }

  /** A member ID that the broker generates is a UUID, after an optional prefix. */
  #text(text: string): string {
    return text
      .replaceAll(this.#prefix, '~')
      .replace(
        /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$|(?<=^|-)(?=\S*[A-Z])[\w-]{21}[AQgw]$/,
        (id) => (/^[A-Z_]+$/.test(id) ? id : aliasOf(this.#members, id, 'member')),
      )
  }

  #producer(id: number): number | string {
    return id <= 0 || id === unknownProducerId ? id : aliasOf(this.#producers, id, 'producer')
  }

  #time(timeMs: number): number | string {
    const deltaMs = timeMs - this.#baseMs
    if (Math.abs(deltaMs) < 1_000_000) return `base+${deltaMs}`
    return deltaMs > 0 && deltaMs < 86_400_000 ? 'now' : timeMs
  }

  /** Clients ignore an incomplete batch at the end, which Kafka sends when it reaches a size limit. */
  #batches(bytes: Uint8Array): Message[] {
    const batches: Message[] = []
    for (let at = 0; at + header.batchHeaderBytes <= bytes.length;) {
      const end = at + header.batchBytes(bytes, at)
      if (end > bytes.length) break
      const isMarker = (bytes[at + 22] & controlFlag) !== 0
      const comparedEnd = isMarker && this.#hasFailovers ? end - markerEpochBytes : end
      batches.push({
        baseOffset: header.baseOffset(bytes, at),
        recordCount: header.recordCount(bytes, at),
        leaderEpoch: header.leaderEpoch(bytes, at),
        attributes: bytes[at + 22],
        maxTimestamp: this.#time(header.maxTimestampMs(bytes, at)),
        producerId: this.#producer(header.producerId(bytes, at)),
        producerEpoch: header.producerEpoch(bytes, at),
        baseSequence: header.baseSequence(bytes, at),
        recordsCrc: crc32c(bytes.subarray(at + header.batchHeaderBytes, comparedEnd)),
      })
      at = end
    }
    return batches
  }
}

function aliasOf<K>(aliases: Map<K, string>, key: K, kind: string): string {
  const alias = aliases.get(key) ?? `${kind}${aliases.size + 1}`
  aliases.set(key, alias)
  return alias
}
