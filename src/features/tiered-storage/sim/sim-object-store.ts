/**
 * A simulated object store, shared by all nodes of a cluster. It provides S3's guarantees: atomic objects, conditional
 * writes and read-after-write consistency. Everything else can fail, as `faults` decides:
 *
 * - `refused`: 500, 503 SlowDown, 403, or 409 for a conditional write. The request has no effect.
 * - `unanswered`: the request takes effect, but the connection breaks or the body is truncated.
 * - `late`: the caller gets an error or times out, and the request takes effect afterwards, even if the caller has
 *   died.
 * - `hung`: there is never a response.
 * - `slow`: the request or its response takes seconds.
 * - `garbled`: a bit of a range read flips in transit. S3 has checksums only for complete objects.
 *
 * A listing is not a snapshot: it may or may not include keys that are written or removed while it runs. Like ETags,
 * versions are equal for equal contents.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { type Random } from '../../../base/random.ts'
import { type ObjectStore, type VersionedObject } from '../ports.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type SimProcess } from '../../../testkit/sim/runtime/sim-process.ts'
import { type Timeline } from '../../../testkit/sim/runtime/timeline.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type SimulatedPorts } from '../../../testkit/sim/sim-feature.ts'

export const storeFaultKinds = ['refused', 'unanswered', 'late', 'hung', 'slow', 'garbled'] as const
export type StoreFaultKind = (typeof storeFaultKinds)[number]

export interface StoreRequest {
  readonly operation: 'get' | 'read' | 'put' | 'swap' | 'remove' | 'list'
  readonly key: string
  /** The machine that sends the request. */
  readonly from: string
}

/** Called when a key is written, or removed if `bytes` is undefined. */
export type StoreChange = (key: string, bytes: Uint8Array | undefined) => void

const url = 'sim://bucket'
const usualMsMax = 10
const slowMsMax = 3000

export class SimObjectStore implements SimulatedPorts {
  /** The objects by key. Tests may modify the map to simulate outside access to the bucket. */
  readonly objects = new Map<string, Uint8Array>()
  /** Chooses the fault for each request, if any. */
  faults: (request: StoreRequest) => StoreFaultKind | undefined = () => undefined
  /** If false, conditional writes ignore their condition, as they do in some S3-compatible stores. */
  honorsConditions = true
  onChange: StoreChange = () => undefined
  /** Number of requests that have yet to take effect. */
  pendingCount = 0
  readonly #timeline: Timeline
  readonly #random: Random

  constructor(timeline: Timeline) {
    this.#timeline = timeline
    this.#random = timeline.random.fork('object-store')
  }

  /** All nodes that set `remote.log.storage.url` share this store, whatever its value. */
  portsOf(process: SimProcess): Partial<Ports> {
    return { openObjectStore: async () => Promise.resolve(this.portOf(process)) }
  }

  /** Returns the object store port of one process. */
  portOf(process: SimProcess): ObjectStore {
    const request = async <T>(
      operation: StoreRequest['operation'],
      key: string,
      apply: (isCorrupted: boolean) => T | ObjectStoreFault,
    ): Promise<T> => this.#perform(process, { operation, key, from: process.name }, apply)
    return {
      url,
      get: async (key) => request('get', key, () => this.#get(key)),
      read: async (key, { position, length }) =>
        request('read', key, (isCorrupted) => {
          const bytes = this.objects.get(key)?.slice(position, position + length)
          if (bytes === undefined) return undefined
          if (bytes.length < length)
            return new ObjectStoreFault(`${key} in ${url} is shorter`, 'damaged')
          const at = isCorrupted ? this.#random.below(length) : -1
          if (isCorrupted) bytes[at] = (bytes[at] ?? 0) ^ (1 << this.#random.below(8))
          return bytes
        }),
      put: async (key, slices) => {
        const bytes = concatBytes(slices)
        await request('put', key, () => this.#set(key, bytes))
      },
      swap: async (key, { bytes, version }) =>
        request('swap', key, () => {
          if (this.honorsConditions && this.#get(key)?.version !== version) return undefined
          return this.#set(key, bytes.slice())
        }),
      remove: async (key) => {
        await request('remove', key, () => {
          if (this.objects.delete(key)) this.onChange(key, undefined)
        })
      },
      list: async (prefix) => {
        const before = this.#namesBelow(prefix)
        return request('list', prefix, () => {
          const after = this.#namesBelow(prefix)
          const isSeen = (name: string): boolean =>
            (before.has(name) && after.has(name)) || this.#random.chance(0.5)
          return [...new Set([...before, ...after])].filter(isSeen).toSorted()
        })
      },
    }
  }

  async #perform<T>(
    process: SimProcess,
    request: StoreRequest,
    apply: (isCorrupted: boolean) => T | ObjectStoreFault,
  ): Promise<T> {
    const fault = this.faults(request)
    const delayMs = (isSlow: boolean): number =>
      this.#random.next() * (isSlow ? slowMsMax : usualMsMax)
    const failed = new ObjectStoreFault(
      `${request.operation} of ${request.key} in ${url}: ${fault ?? ''}`,
    )
    return new Promise((resolve, reject) => {
      const respond = (outcome: T | ObjectStoreFault): void => {
        process.after(delayMs(fault === 'slow'), () => {
          if (outcome instanceof ObjectStoreFault) reject(outcome)
          else resolve(outcome)
        })
      }
      if (fault === 'refused' || fault === 'late') respond(failed)
      if (fault === 'refused' || fault === 'hung') return
      this.pendingCount += 1
      this.#timeline.after(delayMs(fault === 'slow' || fault === 'late'), () => {
        this.pendingCount -= 1
        const outcome = apply(fault === 'garbled')
        if (fault !== 'late') respond(fault === 'unanswered' ? failed : outcome)
      })
    })
  }

  #get(key: string): VersionedObject | undefined {
    const bytes = this.objects.get(key)
    return bytes && { bytes: bytes.slice(), version: versionOf(bytes) }
  }

  #set(key: string, bytes: Uint8Array): string {
    this.objects.set(key, bytes)
    this.onChange(key, bytes)
    return versionOf(bytes)
  }

  #namesBelow(prefix: string): ReadonlySet<string> {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix))
    return new Set(keys.map((key) => key.slice(prefix.length).replace(/\/.*/, '/')))
  }
}

function versionOf(bytes: Uint8Array): string {
  return `${bytes.length}-${crc32c(bytes)}`
}

/**
 * A read-only store with the contents that a bucket had at one moment, for restores and checkers. It responds at once.
 */
export function frozenStore(objects: ReadonlyMap<string, Uint8Array>): ObjectStore {
  const readOnly = async (): Promise<never> => Promise.reject(new Error('a restore never writes'))
  return {
    url: 'sim://copy',
    get: async (key) => {
      const bytes = objects.get(key)
      return Promise.resolve(bytes && { bytes, version: '' })
    },
    read: async (key, { position, length }) =>
      Promise.resolve(objects.get(key)?.slice(position, position + length)),
    list: async (prefix) => {
      const keys = [...objects.keys()].filter((key) => key.startsWith(prefix))
      const names = keys.map((key) => key.slice(prefix.length).replace(/\/.*/, '/'))
      return Promise.resolve([...new Set(names)].toSorted())
    },
    put: readOnly,
    swap: readOnly,
    remove: readOnly,
  }
}
