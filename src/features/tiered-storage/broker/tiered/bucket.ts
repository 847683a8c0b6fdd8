/**
 * Wraps the `ObjectStore` port for tiered storage and backups. No call outlasts its timeout or its owner, whatever the
 * store does, and undecodable bytes become a fault that names their key. Every method rejects with `ObjectStoreFault`,
 * and only `retried` repeats a failed request.
 */
import { equalBytes, MalformedBytesError } from '../../../../base/bytes.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { type Entropy } from '../../../../ports/entropy.ts'
import { type ByteRange, type ObjectStore } from '../../ports.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { Backoff } from '../../../../runtime/backoff.ts'
import { sleep } from '../../../../runtime/sleep.ts'

export interface BucketOptions {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly entropy: Entropy
  /** The timeout of one request, such as one page of a listing. */
  readonly timeoutMs: number
  /** How long `retried` continues by default. */
  readonly retryBudgetMs?: number
  /** Cancels all calls. */
  readonly signal: AbortSignal
}

/** Decodes bytes, or throws `MalformedBytesError`. */
type Decode<T> = (bytes: Uint8Array) => T

/**
 * A bit may flip in transit. The object itself counts as corrupt only after this many reads return the same invalid
 * bytes.
 */
const corruptReadCountMin = 3

/** Outlasts a minute of throttling, which S3 applies while it scales a prefix. */
const budgetMsDefault = 90_000
/** For a caller that has its own retries, or that a user waits for, and for a fault that needs an operator. */
export const briefBudgetMs = 1500

/** A request that times out may use up the budget alone. */
const attemptCountMin = 3
const backoffOptions = { initialMs: 100, maxMs: 5000 }

interface StoreRetryOptions extends Pick<Ports, 'clock' | 'entropy'> {
  /** Ends the retries. */
  readonly signal: AbortSignal
  /** No attempt begins later than this after the first one. */
  readonly budgetMs?: number | undefined
}

export class Bucket {
  readonly url: string
  readonly #options: BucketOptions
  readonly #store: ObjectStore
  readonly #inFlight = new Set<() => void>()

  constructor(options: BucketOptions) {
    this.url = options.store.url
    this.#options = options
    this.#store = options.store
    options.signal.addEventListener('abort', () => {
      for (const cancel of [...this.#inFlight]) cancel()
    })
  }

  /** Reads a small object and its version. Returns undefined if it does not exist. */
  async get<T>(
    key: string,
    decode: Decode<T>,
  ): Promise<{ readonly value: T; readonly version: string } | undefined> {
    let previous: Uint8Array | undefined
    for (let count = 1; ; count++) {
      const found = await this.#call(`reading ${key}`, async (signal) =>
        this.#store.get(key, signal),
      )
      if (found === undefined) return undefined
      const decoded = this.#tryDecode(key, decode, { bytes: found.bytes, previous, count })
      if (decoded !== undefined) return { ...decoded, version: found.version }
      previous = found.bytes
    }
  }

  /** Reads an object that a manifest references, or a range of it. */
  async read<T>(key: string, decode: Decode<T>, range?: ByteRange): Promise<T> {
    let previous: Uint8Array | undefined
    for (let count = 1; ; count++) {
      const bytes = await this.#bytesOf(key, range)
      const decoded = this.#tryDecode(key, decode, { bytes, previous, count })
      if (decoded !== undefined) return decoded.value
      previous = bytes
    }
  }

  async put(key: string, slices: readonly Uint8Array[]): Promise<void> {
    await this.#call(`writing ${key}`, async (signal) => this.#store.put(key, slices, signal))
  }

  /** See `ObjectStore.swap`. */
  async swap(key: string, bytes: Uint8Array, version?: string): Promise<string | undefined> {
    return this.#call(`writing ${key}`, async (signal) =>
      this.#store.swap(key, { bytes, version }, signal),
    )
  }

  async remove(key: string): Promise<void> {
    await this.#call(`removing ${key}`, async (signal) => this.#store.remove(key, signal))
  }

  /** See `ObjectStore.list`. */
  async list(prefix: string): Promise<readonly string[]> {
    return this.#call(`listing /${prefix}`, async (signal, restartTimeout) =>
      this.#store.list(prefix, signal, restartTimeout),
    )
  }

  /** Repeats `work` while it rejects with a transient fault, until the budget is spent or the owner ends. */
  async retried<T>(work: () => Promise<T>, budgetMs = this.#options.retryBudgetMs): Promise<T> {
    const { clock, entropy, signal } = this.#options
    return withStoreRetries({ clock, entropy, signal, budgetMs }, work)
  }

  /** Runs `decode` on data that was read from `key`, and turns a `MalformedBytesError` into a `damaged` fault. */
  decodeOrFault<T>(key: string, decode: () => T): T {
    try {
      return decode()
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      throw new ObjectStoreFault(
        `${key} in ${this.url} cannot be used: ${cause.message}`,
        'damaged',
      )
    }
  }

  /** Decodes the result of the read number `count`. Returns undefined if the object must be read again. */
  #tryDecode<T>(
    key: string,
    decode: Decode<T>,
    read: {
      readonly bytes: Uint8Array
      readonly previous: Uint8Array | undefined
      readonly count: number
    },
  ): { readonly value: T } | undefined {
    const { bytes, previous = bytes, count } = read
    try {
      return { value: this.decodeOrFault(key, () => decode(bytes)) }
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault)) throw cause
      if (!equalBytes(bytes, previous)) throw new ObjectStoreFault(cause.message)
      if (count === corruptReadCountMin) throw cause
      return undefined
    }
  }

  async #bytesOf(key: string, range: ByteRange | undefined): Promise<Uint8Array> {
    const bytes = await this.#call(`reading ${key}`, async (signal) =>
      range === undefined
        ? (await this.#store.get(key, signal))?.bytes
        : this.#store.read(key, range, signal),
    )
    if (bytes !== undefined) return bytes
    const reason = 'a bucket lifecycle rule or another client may have deleted it'
    throw new ObjectStoreFault(
      `${this.url} is missing ${key}, which its manifest lists: ${reason}`,
      'damaged',
    )
  }

  async #call<T>(
    action: string,
    call: (signal: AbortSignal, restartTimeout: () => void) => Promise<T>,
  ): Promise<T> {
    const { clock, timeoutMs, signal } = this.#options
    if (signal.aborted) throw new ObjectStoreFault(`${action} in ${this.url} was cancelled`)
    const abort = new AbortController()
    const { promise: cancelled, reject } = Promise.withResolvers<never>()
    const cancel = (): void => {
      const reason = signal.aborted ? 'was cancelled' : `timed out after ${timeoutMs} ms`
      reject(new ObjectStoreFault(`${action} in ${this.url} ${reason}`))
      abort.abort()
    }
    let timer = clock.after(timeoutMs, cancel)
    const restartTimeout = (): void => {
      timer.cancel()
      if (!abort.signal.aborted) timer = clock.after(timeoutMs, cancel)
    }
    this.#inFlight.add(cancel)
    try {
      return await Promise.race([cancelled, call(abort.signal, restartTimeout)])
    } finally {
      timer.cancel()
      this.#inFlight.delete(cancel)
    }
  }
}

/**
 * Repeats `work` while it rejects with a transient `ObjectStoreFault`. Backups and restores would otherwise start over
 * after one failure.
 */
async function withStoreRetries<T>(
  { clock, entropy, signal, budgetMs = budgetMsDefault }: StoreRetryOptions,
  work: () => Promise<T>,
): Promise<T> {
  const backoff = new Backoff(backoffOptions, entropy)
  const startMs = clock.nowMs()
  for (;;)
    try {
      return await work()
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault) || cause.code !== 'failed') throw cause
      const delayMs = backoff.nextMs()
      const limitMs = cause.needsOperator ? Math.min(budgetMs, briefBudgetMs) : budgetMs
      const isSpent =
        backoff.failureCount >= attemptCountMin && clock.nowMs() + delayMs - startMs > limitMs
      if (isSpent || signal.aborted) throw cause
      await sleep(clock, delayMs, signal)
    }
}
