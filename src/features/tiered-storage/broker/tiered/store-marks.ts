/** Reads and writes a broker's store marks (`features/tiered-storage/core/settings/store-marks.ts`). Concurrent writes share one request to the controller. */
import { markLevel, storeMarkOf } from '../../core/settings/store-marks.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { Coalescer } from '../../../../runtime/coalescer.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type Notifier } from '../../../../runtime/notifier.ts'

interface StoreMarksDeps {
  readonly clock: Clock
  readonly background: Lifecycle
  readonly metadata: { readonly current: () => MetadataImage; readonly published: Notifier }
  /** Sets cluster configs, or removes those without a value. It may fail silently. */
  readonly alterCluster: (
    changes: readonly (readonly [string, string | undefined])[],
  ) => Promise<void>
}

const changesPerRequest = 100
/** How long a change may take to appear in this broker's metadata. */
const publishMsMax = 1000

export class StoreMarks {
  readonly #deps: StoreMarksDeps
  readonly #pending = new Map<string, string | undefined>()
  readonly #requests = new Coalescer(async () => {
    const changes = [...this.#pending]
    this.#pending.clear()
    while (changes.length > 0) await this.#deps.alterCluster(changes.splice(0, changesPerRequest))
  })

  constructor(deps: StoreMarksDeps) {
    this.#deps = deps
  }

  /** Call this before reading the store, which would otherwise look older than a mark that was raised meanwhile. */
  get(key: string): string | undefined {
    return storeMarkOf(this.#deps.metadata.current(), key)
  }

  /** Returns whether the metadata has this mark or a later one. */
  async raise(key: string, mark: string): Promise<boolean> {
    return this.#change(key, mark, () => markLevel(this.get(key)) >= markLevel(mark))
  }

  /** For a caller that must not wait for the controller, and that calls again until the metadata has the mark. */
  raiseSoon(key: string, mark: string): void {
    if (this.#pending.has(key)) return
    this.#deps.background.spawn('store-mark', async () => {
      await this.raise(key, mark)
    })
  }

  /** Returns whether the mark is gone. */
  async remove(key: string): Promise<boolean> {
    return this.#change(key, undefined, () => this.get(key) === undefined)
  }

  async #change(key: string, mark: string | undefined, isDone: () => boolean): Promise<boolean> {
    const { metadata, clock, background } = this.#deps
    if (isDone()) return true
    this.#pending.set(key, mark)
    await this.#requests.run()
    return metadata.published.until(isDone, {
      signal: background.signal,
      timeout: { clock, ms: publishMsMax },
    })
  }
}
