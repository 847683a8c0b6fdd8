/**
 * A size-limited cache of data read from the object store. It never blocks: `get` returns what is cached, starts
 * loading what is not, and notifies the caller when to try again.
 *
 * Invariants:
 * - All entries, including those being loaded, total at most `bytesMax` bytes, unless there is only one.
 * - An entry that its reader has not finished is not evicted for `graceMs`. Otherwise many readers would evict each
 *   other's entries and none would make progress.
 */
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { Backoff } from '../../../../runtime/backoff.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'

/** Describes an entry and how to load it. */
export interface CacheRequest<T> {
  readonly key: string
  readonly bytes: number
  /**
   * True if no reader needs the entry yet. It is then loaded only if half of the cache remains available for entries
   * that readers are waiting for.
   */
  readonly isReadAhead: boolean
  readonly load: () => Promise<T>
  /** Called when a load finishes, successfully or not. */
  readonly onLoaded: () => void
}

/** `fault` is returned once per failed load, so that readers do not retry in a tight loop. */
export interface CacheResult<T> {
  readonly value?: T
  readonly fault?: ObjectStoreFault
}

interface CacheEntry<T> {
  readonly bytes: number
  phase:
    | { readonly type: 'loading' }
    | { readonly type: 'loaded'; readonly value: T }
    | { readonly type: 'failed'; fault: ObjectStoreFault | undefined; readonly retryAtMs: number }
  pinnedUntilMs: number
  failureCount: number
}

const graceMs = 2000
const idleMsMax = 60_000
const backoffOptions = { initialMs: 100, maxMs: 3000 }

export class ReadCache<T> {
  readonly #ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly #backoff: Backoff
  readonly #background: Lifecycle
  readonly #bytesMax: number
  /** Ordered from least to most recently used. */
  readonly #entries = new Map<string, CacheEntry<T>>()
  #bytes = 0

  constructor(
    parts: {
      readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
      readonly background: Lifecycle
    },
    bytesMax: number,
  ) {
    this.#ports = parts.ports
    this.#backoff = new Backoff(backoffOptions, parts.ports.entropy)
    this.#background = parts.background
    this.#bytesMax = bytesMax
  }

  /** The total size of all entries. */
  bytes(): number {
    return this.#bytes
  }

  get(request: CacheRequest<T>): CacheResult<T> {
    const nowMs = this.#ports.clock.nowMs()
    const entry = this.#entries.get(request.key)
    if (entry === undefined) {
      if (this.#reserve(request, nowMs)) this.#add(request)
      return {}
    }
    this.#entries.delete(request.key)
    this.#entries.set(request.key, entry)
    const { phase } = entry
    if (phase.type === 'loading') return {}
    if (phase.type === 'loaded') {
      if (!request.isReadAhead) entry.pinnedUntilMs = nowMs + graceMs
      return { value: phase.value }
    }
    const { fault } = phase
    if (fault !== undefined && !request.isReadAhead) {
      phase.fault = undefined
      return { fault }
    }
    if (nowMs >= phase.retryAtMs) this.#load(entry, request)
    return {}
  }

  /** Marks an entry as fully read, so that it may be evicted. */
  release(key: string): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) entry.pinnedUntilMs = this.#ports.clock.nowMs()
  }

  /** Evicts the entries that have not been read for a minute. */
  evictIdle(): void {
    this.#evict(0, this.#ports.clock.nowMs() - idleMsMax)
  }

  #reserve({ bytes, isReadAhead }: CacheRequest<T>, nowMs: number): boolean {
    let pinnedBytes = 0
    for (const entry of this.#entries.values())
      if (entry.pinnedUntilMs > nowMs) pinnedBytes += entry.bytes
    const fits = isReadAhead
      ? pinnedBytes + bytes <= this.#bytesMax / 2
      : pinnedBytes === 0 || pinnedBytes + bytes <= this.#bytesMax
    if (fits) this.#evict(this.#bytesMax - bytes, nowMs)
    return fits
  }

  /** Evicts entries whose grace period ended by `atMs`, until at most `bytesLeft` bytes remain. */
  #evict(bytesLeft: number, atMs: number): void {
    for (const [key, entry] of this.#entries) {
      if (this.#bytes <= bytesLeft) return
      if (entry.pinnedUntilMs > atMs) continue
      this.#entries.delete(key)
      this.#bytes -= entry.bytes
    }
  }

  #add(request: CacheRequest<T>): void {
    const { key, bytes } = request
    const entry = { bytes, phase: { type: 'loading' }, pinnedUntilMs: 0, failureCount: 0 } as const
    this.#entries.set(key, entry)
    this.#bytes += bytes
    this.#load(entry, request)
  }

  #load(entry: CacheEntry<T>, { key, load, onLoaded }: CacheRequest<T>): void {
    const { clock, telemetry } = this.#ports
    entry.phase = { type: 'loading' }
    entry.pinnedUntilMs = Infinity
    this.#background.spawn('read-remote', async (signal) => {
      try {
        entry.phase = { type: 'loaded', value: await load() }
        entry.pinnedUntilMs = clock.nowMs() + graceMs
      } catch (fault) {
        if (!(fault instanceof ObjectStoreFault) || signal.aborted) throw fault
        if (entry.failureCount === 0)
          telemetry.log('warn', 'remote-read-failed', { key, reason: fault.message })
        const pauseMs = this.#backoff.afterMs(entry.failureCount++)
        entry.phase = { type: 'failed', fault, retryAtMs: clock.nowMs() + pauseMs }
        entry.pinnedUntilMs = clock.nowMs()
      }
      onLoaded()
    })
  }
}
