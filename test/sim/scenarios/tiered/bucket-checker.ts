/**
 * Checks the tiered storage bucket at every change, and whenever a replica is inspected:
 *
 * - O1: a manifest references only objects that exist. They are written before it references them, and deleted only
 *   after it has stopped referencing them.
 * - O2: a manifest's leader epoch, start and end never decrease. Nothing is set aside, because no election here is
 *   unclean.
 * - O3: no replica deletes a record that the bucket lacks, unless the partition starts above it.
 * - O4: at the end, every object in the bucket is referenced by a manifest, and the manifests reach the log ends.
 * - O5: no leader reports a log start offset above the manifest's start, whether or not it has loaded the manifest.
 * - O6: a bit that flips in transit from the store never reaches a consumer. Consumers would retry, which would hide
 *   it.
 */
import { concatBytes } from '../../../../src/base/bytes.ts'
import { isUuid } from '../../../../src/base/id.ts'
import { type FetchResponse } from '../../../../src/protocol/core/api/fetch.ts'
import { baseOffset, forEachBatch } from '../../../../src/protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../../src/protocol/core/record/verify-batch.ts'
import { manifestName } from '../../../../src/features/tiered-storage/core/tiered/keys.ts'
import {
  endOf,
  type Manifest,
  referencedNames,
} from '../../../../src/features/tiered-storage/core/tiered/manifest.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { manifestAt } from './stored-batches.ts'

/** Limit on the violations that are kept. Later ones usually repeat the first. */
const violationCountMax = 5

export class BucketChecker {
  readonly violations: Violation[] = []
  readonly #store: SimObjectStore
  /** Keyed by `TOPIC-ID/PARTITION`, like `HostedPartition.key`. */
  readonly #manifests = new Map<string, Manifest>()

  constructor(store: SimObjectStore) {
    this.#store = store
  }

  /** Called when a key is written or removed. */
  changed(key: string, isRemoved: boolean): void {
    const { prefix, partition, name } = parseKey(key)
    const before = this.#manifests.get(partition)
    if (name !== manifestName) {
      if (isRemoved && before !== undefined && referencedNames(before).has(name))
        this.#report('O1', `${key} was removed while the manifest references it`)
      return
    }
    const after = manifestAt(this.#store, prefix)
    if (after === undefined) {
      this.#manifests.delete(partition)
      return
    }
    this.#manifests.set(partition, after)
    const missing = [...referencedNames(after)].find(
      (each) => !this.#store.objects.has(prefix + each),
    )
    if (missing !== undefined)
      this.#report('O1', `${key} references ${missing}, which does not exist`)
    const numbersOf = (of: Manifest): readonly number[] => [of.leaderEpoch, of.start, endOf(of)]
    const [previous, current] = [numbersOf(before ?? after), numbersOf(after)]
    if (current.some((value, index) => value < (previous[index] ?? 0)) || after.setAside.length > 0)
      this.#report(
        'O2',
        `epoch, start and end of ${key} went from ${previous.join()} to ${current.join()}`,
      )
  }

  /** Checks a replica of a tiered topic (O3 and O5). */
  inspect(host: string, hosted: HostedPartition): void {
    const name = `${hosted.topicName}-${hosted.partition}`
    const [localStart, end] = [hosted.log.startOffset(), this.endOf(hosted.key)]
    if (localStart > end)
      this.#report(
        'O3',
        `${name} starts at ${localStart} on ${host}, but the bucket ends at ${end}`,
      )
    const [first, start] = [hosted.firstOffset(), this.#manifests.get(hosted.key)?.start ?? 0]
    if (hosted.state.leader() !== undefined && first > start)
      this.#report(
        'O5',
        `leader ${host} starts ${name} at ${first}, but the bucket starts at ${start}`,
      )
  }

  /** Checks a fetch response (O6). Only valid in a cluster without bit rot on its disks. */
  fetched({ partitions }: FetchResponse): void {
    for (const { topicId, partition, records } of partitions) {
      const run = concatBytes(records)
      forEachBatch(run, (at) => {
        const error = verifyBatch(run, at)
        const location = `${topicId}/${partition} at ${baseOffset(run, at)}`
        if (error !== undefined)
          this.#report('O6', `a consumer of ${location} received a corrupt batch: ${error}`)
      })
    }
  }

  /** Returns the end offset of a partition's records in the bucket. */
  endOf(key: string): number {
    const manifest = this.#manifests.get(key)
    return manifest === undefined ? 0 : endOf(manifest)
  }

  /** Returns a key that its partition's manifest does not reference, or that belongs to a deleted topic. */
  findOrphan(isLive: (topicId: string) => boolean): string | undefined {
    return this.#store.objects.keys().find((key) => {
      const { topicId, partition, name } = parseKey(key)
      if (!isUuid(topicId)) return false
      if (!isLive(topicId)) return true
      const manifest = this.#manifests.get(partition)
      if (name.endsWith('.json')) return false
      return manifest === undefined || !referencedNames(manifest).has(name)
    })
  }

  #report(rule: string, message: string): void {
    if (this.violations.length < violationCountMax) this.violations.push({ rule, message })
  }
}

function parseKey(
  key: string,
): Readonly<Record<'prefix' | 'topicId' | 'partition' | 'name', string>> {
  const [, topicId = '', index = '', name = ''] = key.split('/')
  return {
    prefix: key.slice(0, key.length - name.length),
    topicId,
    partition: `${topicId}/${index}`,
    name,
  }
}
