/**
 * The bucket under watch, at every change of it and whenever a replica is looked at:
 *
 * - O1 a manifest names only objects that are there: they come before it names them, and go after it has ceased to.
 * - O2 a manifest's leader epoch, start and end never go back, and nothing is set aside: no election here is unclean.
 * - O3 no replica has deleted a record that the bucket lacks, unless the partition starts later.
 * - O4 in the end there is nothing in the bucket that no manifest names, and the manifests reach to the ends of the logs.
 * - O5 no leader takes a later offset for the first than the manifest's start, whether it has seen the manifest or not.
 * - O6 no bit that flips on its way from the store reaches a reader. Readers would ask again, and so hide it.
 */
import { concatBytes } from '../../base/bytes.ts'
import { isUuid } from '../../base/id.ts'
import { type FetchResponse } from '../../core/api/fetch.ts'
import { baseOffset, forEachBatch, verifyBatch } from '../../core/record/batch-header.ts'
import { manifestName } from '../../core/tiered/keys.ts'
import { endOf, type Manifest, namesIn } from '../../core/tiered/manifest.ts'
import { type HostedPartition } from '../../engine/partitions/hosted-partition.ts'
import { type Violation } from '../checker/history.ts'
import { type SimObjectStore } from '../sim-object-store.ts'
import { manifestAt } from './stored-batches.ts'

/** Violations that are kept; further ones would say the same. */
const violationCountMax = 5

export class BucketRules {
  readonly violations: Violation[] = []
  readonly #store: SimObjectStore
  /** By `TOPIC-ID/PARTITION`, as `HostedPartition.key` has it. */
  readonly #manifests = new Map<string, Manifest>()

  constructor(store: SimObjectStore) {
    this.#store = store
  }

  /** A key was written or removed. */
  changed(key: string, isRemoved: boolean): void {
    const { prefix, partition, name } = partsOf(key)
    const before = this.#manifests.get(partition)
    if (name !== manifestName) {
      if (isRemoved && before !== undefined && namesIn(before).has(name))
        this.#broken('O1', `${key} was removed while the manifest names it`)
      return
    }
    const after = manifestAt(this.#store, prefix)
    if (after === undefined) {
      this.#manifests.delete(partition)
      return
    }
    this.#manifests.set(partition, after)
    const lacking = [...namesIn(after)].find((each) => !this.#store.objects.has(prefix + each))
    if (lacking !== undefined) this.#broken('O1', `${key} names ${lacking}, which is not there`)
    const numbersOf = (of: Manifest): readonly number[] => [of.leaderEpoch, of.start, endOf(of)]
    const [was, is] = [numbersOf(before ?? after), numbersOf(after)]
    if (is.some((value, index) => value < (was[index] ?? 0)) || after.setAside.length > 0)
      this.#broken('O2', `epoch, start and end of ${key} went from ${was.join()} to ${is.join()}`)
  }

  /** Looks at a replica of a topic that uses the store. */
  lookAt(host: string, hosted: HostedPartition): void {
    const name = `${hosted.topicName}-${hosted.partition}`
    const [localStart, end] = [hosted.log.startOffset(), this.endOf(hosted.key)]
    if (localStart > end)
      this.#broken('O3', `${host} has ${name} from ${localStart} on, and the bucket up to ${end}`)
    const [first, start] = [hosted.firstOffset(), this.#manifests.get(hosted.key)?.start ?? 0]
    if (hosted.state.leader() !== undefined && first > start)
      this.#broken('O5', `${host} leads ${name} from ${first} on, and the bucket has ${start}`)
  }

  /** Looks at an answer to a reader, in a cluster on whose disks no bits flip. */
  fetched({ partitions }: FetchResponse): void {
    for (const { topicId, partition, records } of partitions) {
      const run = concatBytes(records)
      forEachBatch(run, (at) => {
        const wrong = verifyBatch(run, at)
        const place = `${topicId}/${partition} at ${baseOffset(run, at)}`
        if (wrong !== undefined) this.#broken('O6', `a reader of ${place} got: ${wrong}`)
      })
    }
  }

  /** Where the bucket's records of a partition end. */
  endOf(key: string): number {
    const manifest = this.#manifests.get(key)
    return manifest === undefined ? 0 : endOf(manifest)
  }

  /** A key of a partition that its manifest does not name, or of a topic that is gone. */
  litter(isLive: (topicId: string) => boolean): string | undefined {
    return [...this.#store.objects.keys()].find((key) => {
      const { topicId, partition, name } = partsOf(key)
      if (!isUuid(topicId)) return false
      if (!isLive(topicId)) return true
      const manifest = this.#manifests.get(partition)
      if (name.endsWith('.json')) return false
      return manifest === undefined || !namesIn(manifest).has(name)
    })
  }

  #broken(rule: string, message: string): void {
    if (this.violations.length < violationCountMax) this.violations.push({ rule, message })
  }
}

function partsOf(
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
