/**
 * The port for an S3-style object store. Each object is written atomically, and is visible to all readers once the
 * write is acknowledged. Keys use `/` as the separator. Implemented by `features/tiered-storage/host` on S3 and on a local
 * directory, and by `features/tiered-storage/sim/sim-object-store.ts`.
 *
 * Any call may reject with `ObjectStoreFault` or hang indefinitely. An unacknowledged write may have taken effect, or
 * may still do so later.
 */
import { type Settings } from '../../config/settings.ts'

/** Names the secret that a node holds for the store at `url`, if any. */
export function secretOfStore(url: string): string | undefined {
  return /^(?:file:|$)/.test(url) ? undefined : 'object store credentials'
}

/** A small object and its version, for use in a conditional write. */
export interface VersionedObject {
  readonly bytes: Uint8Array
  readonly version: string
}

export interface ByteRange {
  readonly position: number
  /** At least 1. */
  readonly length: number
}

export interface ObjectStore {
  /**
   * Restricts the existing objects of a cluster, except its tables, to their owner. Never rejects: it describes a path
   * that other users can still read. Absent where objects have no modes.
   */
  readonly makePrivate?: (clusterPrefix: string) => Promise<string | undefined>
  /** The store's location, for display. */
  readonly url: string
  /** Reads a complete object. Returns undefined if it does not exist. */
  readonly get: (key: string, signal: AbortSignal) => Promise<VersionedObject | undefined>
  /**
   * Reads exactly this range. Rejects with `damaged` if the object is too short, and returns undefined if it does not
   * exist.
   */
  readonly read: (
    key: string,
    range: ByteRange,
    signal: AbortSignal,
  ) => Promise<Uint8Array | undefined>
  /**
   * Writes the concatenated slices, replacing any existing object. The caller may free them once the call has resolved.
   */
  readonly put: (key: string, slices: readonly Uint8Array[], signal: AbortSignal) => Promise<void>
  /**
   * Compare-and-swap: writes only if the object has `version` or, if that is undefined, does not exist. Returns the new
   * version, or undefined if the condition fails. Identical contents may have identical versions.
   */
  readonly swap: (
    key: string,
    next: { readonly bytes: Uint8Array; readonly version: string | undefined },
    signal: AbortSignal,
  ) => Promise<string | undefined>
  /** A missing object is not an error. */
  readonly remove: (key: string, signal: AbortSignal) => Promise<void>
  /**
   * Returns the sorted names directly under a prefix, which must be empty or end in `/`. Names that have children end
   * in `/`. A store that needs several requests calls `onPage` after each one.
   */
  readonly list: (
    prefix: string,
    signal: AbortSignal,
    onPage?: () => void,
  ) => Promise<readonly string[]>
}

declare module '../../ports/ports.ts' {
  interface Ports {
    /** Opens the object store that the node's settings name. If absent, tiered storage is unavailable. */
    readonly openObjectStore?: (settings: Settings) => Promise<ObjectStore>
  }
}
