/**
 * Request limits that apply in every protocol, in addition to the size limit in bytes. A few bytes on the wire can
 * decode to an object of hundreds of bytes, so decoders count a request's items before they allocate them.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'

/**
 * Maximum items in a request. An item is a list or map element at any depth, so a request for 100,000 partitions of
 * 100,000 different topics has 200,000. A process with a small heap has a lower limit (`config/memory-plan.ts`).
 */
export const requestItemCountMax = 250_000

/** A broker lists every unclean log when it registers, and a Streams member lists each of its tasks up to three times. */
const largeRequests = ['RegisterBroker', 'StreamsGroupHeartbeat']

/**
 * Returns the item limit of a request, given its name in the .proto files and Kafka's protocol. `requestCountMax` is
 * the process's limit for ordinary requests.
 */
export function itemCountMaxOf(name: string, requestCountMax: number): number {
  return largeRequests.includes(name) ? 2 * requestCountMax : requestCountMax
}

/** A string or opaque byte field counts as one additional item per this many bytes. Record batches do not count. */
export const bytesPerItem = 64

const repeatedNameBytesPerItem = 256

/** Kafka's protocol limits a string to 2^15 - 1 bytes of UTF-8. */
export const stringBytesMax = 32_767

/** A request has more items than its limit. */
export class TooManyItemsError extends MalformedBytesError {}

/** Counts the items of one request. */
export class ItemCounter {
  readonly #countMax: number
  #count = 0
  #elementCount = 0

  constructor(countMax: number) {
    this.#countMax = countMax
  }

  get count(): number {
    return this.#count
  }

  /** Number of items that are list elements. */
  get elementCount(): number {
    return this.#elementCount
  }

  addElements(count: number): void {
    this.#elementCount += count
    this.add(count)
  }

  /**
   * Counts a name that applies to the list elements read since `elementCount` was `from`, such as the topic of partitions. Records
   * and error messages repeat it for each of them. A valid topic name is too short to count.
   */
  addRepeatedName(length: number, from: number): void {
    this.add(Math.floor(length / repeatedNameBytesPerItem) * (this.#elementCount - from))
  }

  /** Throws `TooManyItemsError` if these items take the request over its limit. */
  add(count: number): void {
    this.#count += count
    if (this.#count <= this.#countMax) return
    throw new TooManyItemsError(
      `the request has more than ${this.#countMax} items (list elements; long strings count as several): split it into smaller requests`,
    )
  }

  /** Counts a string or an opaque byte field of this length. */
  addBytes(length: number): void {
    if (length >= bytesPerItem) this.add(Math.floor(length / bytesPerItem))
  }
}

/** Returns true if the string is short enough for Kafka's protocol. */
export function fitsKafkaString(text: string): boolean {
  return text.length * 3 <= stringBytesMax || truncateUtf8(text, stringBytesMax) === text
}

/** Returns the longest prefix that takes at most `bytesMax` bytes of UTF-8 and does not split a code point. */
export function truncateUtf8(text: string, bytesMax: number): string {
  let bytes = 0
  for (let at = 0; at < text.length;) {
    const code = text.codePointAt(at) ?? 0
    bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4
    if (bytes > bytesMax) return text.slice(0, at)
    at += code < 0x10000 ? 1 : 2
  }
  return text
}
