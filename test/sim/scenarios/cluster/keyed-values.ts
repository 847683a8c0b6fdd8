/**
 * Generates keyed records for compacted topics. Each record identifies its send by its value or, for a tombstone, by a
 * header.
 */
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type KeyedSend } from '../../../../src/testkit/sim/history.ts'

const keyCount = 9
/** Keys with this number or higher occasionally get a tombstone. */
const firstDeletedKey = 6
const tombstoneShare = 0.3
/** Records are large, because logs are checkpointed into segments 64 KiB at a time. */
const paddingBytesMax = 10_000
const header = 'value'

/** The fields of a record that identify its send. */
export interface MarkedRecord {
  readonly value: Uint8Array | undefined
  readonly headers: readonly { readonly name: string; readonly value: Uint8Array | undefined }[]
}

/** Draws the key of each send, and pads its record so that segments fill up. */
export class KeyedValues {
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  /** Draws the next key, and whether its record is a tombstone. */
  next(): KeyedSend {
    const number = this.#random.below(keyCount)
    const isTombstone = number >= firstDeletedKey && this.#random.chance(tombstoneShare)
    return { key: `key ${number}`, isTombstone }
  }

  record({ key, isTombstone }: KeyedSend, value: string): MarkedRecord & { key: Uint8Array } {
    const padding = ' '.repeat(this.#random.below(paddingBytesMax))
    return {
      key: utf8(key),
      value: isTombstone ? undefined : utf8(value + padding),
      headers: isTombstone ? [{ name: header, value: utf8(value) }] : [],
    }
  }
}

/** Returns the unique value that identifies a record's send. */
export function sentValueOf({ value, headers }: MarkedRecord): string {
  const marked = value ?? headers.find(({ name }) => name === header)?.value
  return marked === undefined ? '' : textOf(marked).trimEnd()
}

/** Whether the key occasionally gets a tombstone. */
export function isDeletedKey(key: string): boolean {
  return Number(key.slice('key '.length)) >= firstDeletedKey
}
