/**
 * The links between simulated hosts. Each message takes a random time, and the messages of one stream arrive in order, as
 * on a TCP stream. A direction that is cut holds messages back until it is healed, which models TCP retransmission.
 */
import { type Random } from '../../../base/random.ts'
import { tickMs } from '../runtime/sim-scheduler.ts'
import { type Timeline } from '../runtime/timeline.ts'
import { isBytes } from '../../../base/builtin-types.ts'
import { Defect } from '../../../base/assert.ts'

/** An ordered stream of messages in one direction. `lastAtMs` is the arrival time of its latest message. */
export interface OrderedStream {
  readonly from: string
  readonly to: string
  lastAtMs: number
}

/** The distribution of message latency. */
export interface LinkDelays {
  /** Typical latency in ms. The actual latency is between 0.5 and 1.5 times this value. */
  readonly usualMs: number
  /** Fraction of messages that are slow. */
  readonly slowChance: number
  /** Maximum latency of a slow message, in ms. */
  readonly slowMsMax: number
}

/** The longest wait on a slow link. A message keeps its arrival time when the link recovers. */
const queueMsMax = 15_000

export class SimLinks {
  delays: LinkDelays = { usualMs: 0.2, slowChance: 0, slowMsMax: 0 }
  /** Hosts whose links have additional latency and limited bandwidth, in each direction. */
  readonly slowHosts = new Map<string, { readonly delayMs: number; readonly bytesPerMs: number }>()
  /** When each direction of such a link has sent its queue. */
  readonly #idleAtMs = new Map<string, number>()
  readonly #scheduler: Timeline
  readonly #random: Random
  readonly #held = new Map<
    string,
    { readonly stream: OrderedStream; readonly arrive: () => void }[]
  >()

  constructor(scheduler: Timeline) {
    this.#scheduler = scheduler
    this.#random = scheduler.random.fork('links')
  }

  /** Whether messages currently pass in this direction. */
  isOpen(from: string, to: string): boolean {
    return !this.#held.has(`${from}>${to}`)
  }

  /** Partitions the network in one direction: messages are held back until `heal`. */
  cut(from: string, to: string): void {
    const key = `${from}>${to}`
    this.#held.getOrInsert(key, [])
  }

  /** Restores one direction. Messages that were held back are delivered first. */
  heal(from: string, to: string): void {
    const key = `${from}>${to}`
    const held = this.#held.get(key)
    if (held === undefined) return
    this.#held.delete(key)
    for (const { stream, arrive } of held) this.transmit(stream, arrive)
  }

  healAll(): void {
    for (const key of [...this.#held.keys()]) {
      const [from = '', to = ''] = key.split('>')
      this.heal(from, to)
    }
  }

  /** Sends a message. `arrive` is called on delivery, after all earlier messages of the stream. */
  transmit(stream: OrderedStream, arrive: () => void, message?: unknown): void {
    const nowMs = this.#scheduler.nowMs()
    const delayMs =
      Math.ceil((this.#delayMs(stream) + this.#slowHostMs(stream, message)) / tickMs) * tickMs
    stream.lastAtMs = Math.max(stream.lastAtMs + tickMs, nowMs + delayMs)
    this.#scheduler.after(stream.lastAtMs - nowMs, () => {
      const held = this.#held.get(`${stream.from}>${stream.to}`)
      if (held === undefined) arrive()
      else held.push({ stream, arrive })
    })
  }

  #slowHostMs({ from, to }: OrderedStream, message: unknown): number {
    const slow = this.slowHosts.get(from) ?? this.slowHosts.get(to)
    if (slow === undefined || from === to) return 0
    const nowMs = this.#scheduler.nowMs()
    const key = `${from}>${to}`
    const queuedToMs =
      Math.max(nowMs, this.#idleAtMs.get(key) ?? 0) + payloadBytesOf(message) / slow.bytesPerMs
    const sentAtMs = Math.min(queuedToMs, nowMs + queueMsMax)
    this.#idleAtMs.set(key, sentAtMs)
    return sentAtMs - nowMs + slow.delayMs
  }

  #delayMs(stream: OrderedStream): number {
    const { usualMs, slowChance, slowMsMax } = this.delays
    const isSlow = stream.from !== stream.to && this.#random.chance(slowChance)
    return isSlow ? this.#random.next() * slowMsMax : usualMs * (0.5 + this.#random.next())
  }
}

/**
 * Returns a deep copy of a message, so that sender and receiver never share mutable state. A value that could not cross
 * a real network (anything but plain objects, arrays, bytes and primitives) is a defect. The copy is not frozen,
 * because `Object.freeze` on such copies has crashed V8 13.6.
 */
export function messageCopy<T>(message: T): T {
  return copyOf(message) as T
}

/** The total length of a message's byte arrays. */
function payloadBytesOf(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0
  if (isBytes(value)) return value.length
  return Object.values(value).reduce<number>((sum, field) => sum + payloadBytesOf(field), 0)
}

function copyOf(value: unknown): unknown {
  if (typeof value === 'function' || typeof value === 'symbol')
    throw new Defect(`a ${typeof value} cannot be sent`)
  if (typeof value !== 'object' || value === null) return value
  if (isBytes(value)) return new Uint8Array(value)
  if (Array.isArray(value)) return value.map(copyOf)
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null)
    throw new Defect(`an instance of ${value.constructor.name} cannot be sent`)
  const copy: Record<string, unknown> = {}
  // A plain object has no inherited enumerable fields, and V8 runs `for...in` faster than it builds a list of keys.
  // eslint-disable-next-line guard-for-in -- see above
  for (const key in value) {
    const field = (value as Record<string, unknown>)[key]
    if (field !== undefined) copy[key] = copyOf(field)
  }
  return copy
}
