/**
 * An object store, as S3 is one: bytes under keys, each written as a whole or not at all, and seen by everybody once the write is answered.
 * Keys are names with `/` between them. Implemented by `edge/object-store` on S3 and on a folder, and by `sim/sim-object-store.ts`.
 *
 * Faults: every call may reject with `ObjectStoreFault`, or take for ever. A write that was not answered may have happened, or happen later.
 */

/** The store failed, refused, or gave something that cannot be used. */
export class ObjectStoreFault extends Error {
  override readonly name = 'ObjectStoreFault'
  /**
   * Trying again can help only with `failed`. `unfit`: the store or its address is of no use. `damaged`: the store works, and one object is
   * gone, too short, or not what was written.
   */
  readonly code: 'failed' | 'unfit' | 'damaged'

  constructor(message: string, code: ObjectStoreFault['code'] = 'failed') {
    super(message)
    this.code = code
  }
}

/** A small object, with the version that a conditional write names. */
export interface Versioned {
  readonly bytes: Uint8Array
  readonly version: string
}

export interface ByteRange {
  readonly position: number
  /** At least 1. */
  readonly length: number
}

export interface ObjectStore {
  /** Where it is, for people. */
  readonly url: string
  /** A whole object; undefined when there is none. */
  readonly get: (key: string, signal: AbortSignal) => Promise<Versioned | undefined>
  /** All bytes of a range, or a fault, `damaged` if the object ends before; undefined when there is no such object. */
  readonly read: (
    key: string,
    range: ByteRange,
    signal: AbortSignal,
  ) => Promise<Uint8Array | undefined>
  /** Writes the slices, one after the other, whatever was there. Once it has resolved, the caller may free them. */
  readonly put: (key: string, slices: readonly Uint8Array[], signal: AbortSignal) => Promise<void>
  /**
   * Writes only if the object has `version`, or without one, if there is no object. Gives the new version; undefined when the condition
   * does not hold. Equal bytes may have equal versions.
   */
  readonly swap: (
    key: string,
    next: { readonly bytes: Uint8Array; readonly version: string | undefined },
    signal: AbortSignal,
  ) => Promise<string | undefined>
  /** An absent object is fine. */
  readonly remove: (key: string, signal: AbortSignal) => Promise<void>
  /** The names right below a prefix that is empty or ends in `/`, sorted. Those with more below them end in `/`. */
  readonly list: (prefix: string, signal: AbortSignal) => Promise<readonly string[]>
}
