/**
 * Reads a bucket as a backup, without a cluster: which topics it has, their batches, the positions of their groups, and schemas. It writes nothing. A
 * request that fails is tried a few times; then the call rejects with `ObjectStoreFault`.
 */
import { isUuid, type Offset } from '../../base/id.ts'
import { decodeCopy, type RegistryCopy } from '../../core/schema/registry/copy.ts'
import {
  decodeDeletion,
  decodePositions,
  type StoredPosition,
} from '../../core/tiered/documents.ts'
import {
  deletedName,
  groupsFolder,
  partitionPrefix,
  schemasPrefix,
  type TopicPlace,
  topicPrefix,
} from '../../core/tiered/keys.ts'
import { endOf, type Manifest, type TopicFacts } from '../../core/tiered/manifest.ts'
import { type Clock } from '../ports/clock.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { mapBounded } from '../runtime/gate.ts'
import { sleep } from '../runtime/sleep.ts'
import { cutRun } from '../storage/log/run.ts'
import { type Bucket } from '../tiered/bucket.ts'
import { StoredPartition } from '../tiered/stored-partition.ts'

/** One topic in a bucket. */
export interface TopicBackup extends TopicPlace {
  readonly facts: TopicFacts
  /** By partition; one whose leader never reached the store has none. */
  readonly manifests: ReadonlyMap<number, Manifest>
  /** Absent unless its cluster has deleted it. */
  readonly deletedAtMs?: number
}

export interface FoundBackups {
  /** By name, then by cluster and id. */
  readonly topics: readonly TopicBackup[]
  /** A sentence for each topic that cannot be read. */
  readonly unreadable: readonly string[]
}

const togetherMax = 8
const tryCountMax = 5
const firstPauseMs = 100

export class Backups {
  readonly #bucket: Bucket
  readonly #clock: Clock

  constructor(bucket: Bucket, clock: Clock) {
    this.#bucket = bucket
    this.#clock = clock
  }

  /** All topics of all clusters. One that is damaged does not hide the others. */
  async list(): Promise<FoundBackups> {
    const places: TopicPlace[] = []
    for (const clusterId of await this.#idsBelow(''))
      for (const topicId of await this.#idsBelow(`${clusterId}/`))
        places.push({ clusterId, topicId })
    const unreadable: string[] = []
    const found = await mapBounded(togetherMax, places, async (place) =>
      this.#topic(place).catch((cause: unknown) => {
        if (!(cause instanceof ObjectStoreFault)) throw cause
        unreadable.push(cause.message)
      }),
    )
    const topics = found.flatMap((topic) => topic ?? [])
    const byName = ({ facts: one }: TopicBackup, { facts: other }: TopicBackup): number =>
      Number(one.name > other.name) - Number(one.name < other.name)
    return { topics: topics.toSorted(byName), unreadable }
  }

  /** The topic as it was before leaders that lacked records cut its manifests; of several such copies the longest counts. */
  async setAside(backup: TopicBackup): Promise<TopicBackup> {
    const manifests = new Map(backup.manifests)
    for (const [partition, { setAside }] of backup.manifests) {
      const stored = this.#partition(backup, partition)
      const found = await mapBounded(1, setAside, async ({ name }) =>
        this.#persistently(async () => stored.load(name)),
      )
      const copies = found.flatMap((one) => one?.manifest ?? [])
      const [longest] = copies.toSorted((one, other) => endOf(other) - endOf(one))
      if (longest !== undefined) manifests.set(partition, longest)
    }
    return { ...backup, manifests }
  }

  /** Runs of whole batches of one partition, from the one that holds `from` to the end. */
  async *batches(backup: TopicBackup, partition: number, from: Offset): AsyncGenerator<Uint8Array> {
    const stored = this.#partition(backup, partition)
    for (const object of backup.manifests.get(partition)?.objects ?? []) {
      if (object.next <= from) continue
      const { blocks } = await this.#persistently(async () => stored.index(object))
      for (const block of blocks.filter(({ base, next }) => next > from && base < object.next)) {
        const bytes = await this.#persistently(async () => stored.block(object, block))
        const cut = cutRun(bytes, from, { upTo: object.next, bytesMax: Infinity, atLeastOne: true })
        if (cut !== undefined) yield cut.slice
      }
    }
  }

  async positions(backup: TopicBackup): Promise<readonly StoredPosition[]> {
    const prefix = topicPrefix(backup) + groupsFolder
    const names = await this.#persistently(async () => this.#bucket.list(prefix))
    const found = await mapBounded(togetherMax, names, async (name) =>
      this.#persistently(async () => this.#bucket.get(prefix + name, decodePositions)),
    )
    return found.flatMap((one) => one?.value ?? [])
  }

  /** The ids that `_schemas` has had in a cluster: one, unless the topic or the cluster was made anew. */
  async registryIds(clusterId: string): Promise<readonly string[]> {
    const names = await this.#persistently(async () => this.#bucket.list(schemasPrefix(clusterId)))
    return names.map((name) => name.replace(/\.jsonl$/, '')).filter(isUuid)
  }

  async registry({ clusterId, topicId }: TopicPlace): Promise<RegistryCopy> {
    const key = `${schemasPrefix(clusterId)}${topicId}.jsonl`
    return this.#persistently(async () => this.#bucket.read(key, decodeCopy))
  }

  /** Undefined when no partition has a manifest, or the topic has left the store. */
  async #topic(place: TopicPlace): Promise<TopicBackup | undefined> {
    const prefix = topicPrefix(place)
    const names = await this.#persistently(async () => this.#bucket.list(prefix))
    const partitions = names
      .filter((name) => /^\d{1,9}\/$/.test(name))
      .map((name) => parseInt(name))
    const loaded = await mapBounded(togetherMax, partitions, async (partition) => {
      const found = await this.#persistently(async () => this.#partition(place, partition).load())
      return found === undefined ? [] : [[partition, found.manifest] as const]
    })
    const manifests = new Map(loaded.flat())
    const all = [...manifests.values()].map(({ topic }) => topic)
    const [facts] = all.toSorted((one, other) => other.asOf - one.asOf)
    if (facts?.configs['remote.storage.enable'] !== 'true') return undefined
    const deletion = names.includes(deletedName)
      ? await this.#persistently(async () => this.#bucket.get(prefix + deletedName, decodeDeletion))
      : undefined
    return { ...place, facts, manifests, ...(deletion && { deletedAtMs: deletion.value }) }
  }

  async #idsBelow(prefix: string): Promise<readonly string[]> {
    const names = await this.#persistently(async () => this.#bucket.list(prefix))
    return names.map((name) => name.slice(0, -1)).filter(isUuid)
  }

  #partition(place: TopicPlace, partition: number): StoredPartition {
    return new StoredPartition(this.#bucket, partitionPrefix(place, partition))
  }

  async #persistently<T>(work: () => Promise<T>): Promise<T> {
    for (let count = 1; ; count++)
      try {
        return await work()
      } catch (cause) {
        if (!(cause instanceof ObjectStoreFault) || count === tryCountMax) throw cause
        await sleep(this.#clock, firstPauseMs * 2 ** (count - 1))
      }
  }
}
