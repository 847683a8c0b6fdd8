/** Reads the simulated bucket directly for the checkers, bypassing both requests and the brokers' remote reader. */
import { present } from '../../../../src/base/assert.ts'
import { concatBytes } from '../../../../src/base/bytes.ts'
import {
  baseOffset,
  forEachBatch,
  isControl,
  isTransactional,
  nextOffset,
  producerId,
} from '../../../../src/protocol/core/record/batch-header.ts'
import {
  decodeManifest,
  decodePage,
  withPages,
} from '../../../../src/features/tiered-storage/core/tiered/documents.ts'
import { manifestName } from '../../../../src/features/tiered-storage/core/tiered/keys.ts'
import {
  endOf,
  type Manifest,
} from '../../../../src/features/tiered-storage/core/tiered/manifest.ts'
import { type SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'

interface PartitionId {
  readonly topicId: string
  readonly partition: number
}

/** Returns the manifest under a partition's prefix, or undefined if there is none. Throws if it is invalid. */
export function manifestAt({ objects }: SimObjectStore, prefix: string): Manifest | undefined {
  const bytes = objects.get(prefix + manifestName)
  if (bytes === undefined) return undefined
  const own = decodeManifest(bytes)
  const pageOf = (name: string): Uint8Array => present(objects.get(prefix + name), `page ${name}`)
  return withPages(
    own,
    own.pages.flatMap(({ name }) => decodePage(pageOf(name))),
  )
}

/** Returns the key prefix of a partition that has a manifest. */
export function prefixOf(
  store: SimObjectStore,
  { topicId, partition }: PartitionId,
): string | undefined {
  const end = `/${topicId}/${partition}/${manifestName}`
  return store.objects
    .keys()
    .find((key) => key.endsWith(end))
    ?.slice(0, -manifestName.length)
}

/** Returns all batches that a partition's manifest references, or undefined if it has no manifest. */
export function storedBatches(
  store: SimObjectStore,
  partition: PartitionId,
): { readonly start: number; readonly end: number; readonly bytes: Uint8Array } | undefined {
  const prefix = prefixOf(store, partition)
  const manifest = prefix === undefined ? undefined : manifestAt(store, prefix)
  if (manifest === undefined) return undefined
  const runs = manifest.objects.map(({ name, bytes }) =>
    present(store.objects.get(`${prefix ?? ''}${name}`), name).subarray(0, bytes),
  )
  return { start: manifest.start, end: endOf(manifest), bytes: concatBytes(runs) }
}

/** The offsets of the transactional records that no marker of their producer follows. */
export function unfinishedOffsets(bytes: Uint8Array): readonly number[] {
  const open = new Map<number, number[]>()
  forEachBatch(bytes, (at) => {
    const id = producerId(bytes, at)
    if (isControl(bytes, at)) open.delete(id)
    else if (isTransactional(bytes, at)) {
      const offsets = open.getOrInsert(id, [])
      for (let next = baseOffset(bytes, at); next < nextOffset(bytes, at); next++)
        offsets.push(next)
    }
  })
  return [...open.values()].flat()
}
