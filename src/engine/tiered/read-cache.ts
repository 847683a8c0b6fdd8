/**
 * Holds what was read from the object store, within a number of bytes. Nobody waits here: `take` gives what is there and begins to load what is
 * not, and the caller is told when to ask again.
 *
 * Invariants:
 * - Entries, those being loaded too, have at most `bytesMax` bytes together, or there is only one.
 * - An entry that its reader has not finished is not pushed out for `graceMs`. Else many readers would push out each other's, and none get on.
 */
import { ObjectStoreFault } from '../ports/object-store.ts'
import { type Ports } from '../ports/ports.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'

/** Something to be read. */
export interface Wanted<T> {
  readonly key: string
  readonly bytes: number
  /** No reader needs it yet: it is loaded only while half of the cache is left for what readers wait for. */
  readonly isAhead: boolean
  readonly load: () => Promise<T>
  /** Called when a load has ended, well or not. */
  readonly arrived: () => void
}

/** `fault` is given once for each load that failed, so that readers do not ask in a circle. */
export interface Taken<T> {
  readonly value?: T
  readonly fault?: ObjectStoreFault
}

interface CacheEntry<T> {
  readonly bytes: number
  phase:
    | { readonly type: 'loading' }
    | { readonly type: 'loaded'; readonly value: T }
    | { readonly type: 'failed'; fault: ObjectStoreFault | undefined; readonly retryAtMs: number }
  keptUntilMs: number
  failureCount: number
}

const graceMs = 2000
const idleMsMax = 60_000
const retryMs = 100
const retryMsMax = 3000

export class ReadCache<T> {
  readonly #ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly #background: Lifecycle
  readonly #bytesMax: number
  /** The one that was asked for longest ago comes first. */
  readonly #entries = new Map<string, CacheEntry<T>>()
  #bytes = 0

  constructor(
    parts: { readonly ports: Pick<Ports, 'clock' | 'telemetry'>; readonly background: Lifecycle },
    bytesMax: number,
  ) {
    this.#ports = parts.ports
    this.#background = parts.background
    this.#bytesMax = bytesMax
  }

  /** Bytes of all entries. */
  bytes(): number {
    return this.#bytes
  }

  take(wanted: Wanted<T>): Taken<T> {
    const nowMs = this.#ports.clock.nowMs()
    const entry = this.#entries.get(wanted.key)
    if (entry === undefined) {
      if (this.#makeRoom(wanted, nowMs)) this.#add(wanted)
      return {}
    }
    this.#entries.delete(wanted.key)
    this.#entries.set(wanted.key, entry)
    const { phase } = entry
    if (phase.type === 'loading') return {}
    if (phase.type === 'loaded') {
      if (!wanted.isAhead) entry.keptUntilMs = nowMs + graceMs
      return { value: phase.value }
    }
    const { fault } = phase
    if (fault !== undefined && !wanted.isAhead) {
      phase.fault = undefined
      return { fault }
    }
    if (nowMs >= phase.retryAtMs) this.#load(entry, wanted)
    return {}
  }

  /** Its reader has come to the end of an entry, which may go from now on. */
  finished(key: string): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) entry.keptUntilMs = this.#ports.clock.nowMs()
  }

  /** Gives back the memory of entries that nobody has read for a minute. */
  forgetIdle(): void {
    this.#pushOut(0, this.#ports.clock.nowMs() - idleMsMax)
  }

  #makeRoom({ bytes, isAhead }: Wanted<T>, nowMs: number): boolean {
    let keptBytes = 0
    for (const entry of this.#entries.values())
      if (entry.keptUntilMs > nowMs) keptBytes += entry.bytes
    const hasRoom = isAhead
      ? keptBytes + bytes <= this.#bytesMax / 2
      : keptBytes === 0 || keptBytes + bytes <= this.#bytesMax
    if (hasRoom) this.#pushOut(this.#bytesMax - bytes, nowMs)
    return hasRoom
  }

  /** Removes entries whose grace ended by `atMs`, until `bytesLeft` are left. */
  #pushOut(bytesLeft: number, atMs: number): void {
    for (const [key, entry] of this.#entries) {
      if (this.#bytes <= bytesLeft) return
      if (entry.keptUntilMs > atMs) continue
      this.#entries.delete(key)
      this.#bytes -= entry.bytes
    }
  }

  #add(wanted: Wanted<T>): void {
    const { key, bytes } = wanted
    const entry = { bytes, phase: { type: 'loading' }, keptUntilMs: 0, failureCount: 0 } as const
    this.#entries.set(key, entry)
    this.#bytes += bytes
    this.#load(entry, wanted)
  }

  #load(entry: CacheEntry<T>, { key, load, arrived }: Wanted<T>): void {
    const { clock, telemetry } = this.#ports
    entry.phase = { type: 'loading' }
    entry.keptUntilMs = Infinity
    this.#background.spawn('read-old-records', async (signal) => {
      try {
        entry.phase = { type: 'loaded', value: await load() }
        entry.keptUntilMs = clock.nowMs() + graceMs
      } catch (fault) {
        if (!(fault instanceof ObjectStoreFault) || signal.aborted) throw fault
        if (entry.failureCount === 0)
          telemetry.log('warn', 'old-records-not-read', { key, reason: fault.message })
        const pauseMs = Math.min(retryMsMax, retryMs * 2 ** entry.failureCount++)
        entry.phase = { type: 'failed', fault, retryAtMs: clock.nowMs() + pauseMs }
        entry.keptUntilMs = clock.nowMs()
      }
      arrived()
    })
  }
}
