/**
 * A size-limited cache of data read from the object store. It never blocks: `get` returns what is cached, starts
 * loading what is not, and notifies the caller when to try again.
 *
 * Invariants:
 * - All entries, including those being loaded, total at most `bytesMax` bytes, unless there is only one.
 * - An entry that its reader has not finished is not evicted for `graceMs`. Otherwise many readers would evict each
 *   other's entries and none would make progress.
 */
import { ObjectStoreFault } from '../ports/object-store.ts'
import { type Ports } from '../ports/ports.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'

/** Describes an entry and how to load it. */
export interface Wanted<T> {
  readonly key: string
  readonly bytes: number
  /**
   * True if no reader needs the entry yet. It is then loaded only if half of the cache remains available for entries
   * that readers are waiting for.
   */
  readonly isAhead: boolean
  readonly load: () => Promise<T>
  /** Called when a load finishes, successfully or not. */
  readonly arrived: () => void
}

/** `fault` is returned once per failed load, so that readers do not retry in a tight loop. */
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
  /** Ordered from least to most recently used. */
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

  /** The total size of all entries. */
  bytes(): number {
    return this.#bytes
  }

  take(wanted: Wanted<T>): Taken<T> {
    const nowMs = this.#ports.clock.nowMs()
    const entry = this.#entries.get(wanted.key)
    if (entry === undefined) {
      if (this.#reserve(wanted, nowMs)) this.#add(wanted)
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

  /** Marks an entry as fully read, so that it may be evicted. */
  finished(key: string): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) entry.keptUntilMs = this.#ports.clock.nowMs()
  }

  /** Evicts the entries that have not been read for a minute. */
  forgetIdle(): void {
    this.#pushOut(0, this.#ports.clock.nowMs() - idleMsMax)
  }

  #reserve({ bytes, isAhead }: Wanted<T>, nowMs: number): boolean {
    let keptBytes = 0
    for (const entry of this.#entries.values())
      if (entry.keptUntilMs > nowMs) keptBytes += entry.bytes
    const fits = isAhead
      ? keptBytes + bytes <= this.#bytesMax / 2
      : keptBytes === 0 || keptBytes + bytes <= this.#bytesMax
    if (fits) this.#pushOut(this.#bytesMax - bytes, nowMs)
    return fits
  }

  /** Evicts entries whose grace period ended by `atMs`, until at most `bytesLeft` bytes remain. */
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
