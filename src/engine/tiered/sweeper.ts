/**
 * Deletes a partition's unreferenced objects: those that retention removed from the manifest, and those uploaded by a
 * leader that crashed or was deposed. An object is deleted `file.delete.delay.ms` after it was first found
 * unreferenced, because a reader may still hold an older manifest.
 *
 * Invariant: a leader deletes only objects of its own epoch or earlier. A later leader's objects are in a manifest that
 * it has not seen.
 */
import { assert } from '../../base/assert.ts'
import { writerEpoch } from '../../core/tiered/keys.ts'
import { type Manifest, namesIn } from '../../core/tiered/manifest.ts'
import { type TierDeps } from './tier-parts.ts'

type SweeperDeps = Pick<TierDeps, 'bucket' | 'errands' | 'ports'>

/**
 * List requests cost money. After a takeover or a failure, their interval doubles from one maintenance run up to this
 * many.
 */
const listGapTurnsMax = 4096
/** Uploads resume after this many deletions. */
const removalsPerTurnMax = 64

export class Sweeper {
  readonly #deps: SweeperDeps
  readonly #prefix: string
  /** When each object was first found unreferenced (monotonic clock), oldest first. */
  readonly #unnamed = new Map<string, number>()
  #gapTurns = 1
  #turnsLeft = 0

  constructor(deps: SweeperDeps, prefix: string) {
    this.#deps = deps
    this.#prefix = prefix
  }

  /** Schedules a listing soon, because objects may have been orphaned or may still arrive. */
  suspect(): void {
    this.#gapTurns = 1
    this.#turnsLeft = 0
  }

  /** Records the objects that a change removed from the manifest. */
  changed(before: Manifest, after: Manifest): void {
    if (after !== before) this.#note([...namesIn(before)], after)
  }

  /**
   * Sweeps once. No upload of this partition may be in flight. `ownedManifest` must return the manifest that the bucket
   * is confirmed to hold. Returns true if more work is immediately due.
   */
  async sweep(claimed: () => Promise<Manifest>, delayMs: number): Promise<boolean> {
    const { bucket, errands, ports } = this.#deps
    const prefix = this.#prefix
    if (this.#turnsLeft-- <= 0) {
      this.#note(await errands.run(async () => bucket.list(prefix)), await claimed())
      this.#turnsLeft = this.#gapTurns
      this.#gapTurns = Math.min(listGapTurnsMax, 2 * this.#gapTurns)
    }
    const nowMs = ports.clock.nowMs()
    const due = [...this.#unnamed].filter(([, sinceMs]) => nowMs - sinceMs >= delayMs)
    if (due.length === 0) return false
    const manifest = await claimed()
    if (manifest.setAside.length > 0) return false
    const named = namesIn(manifest)
    for (const [name] of due.slice(0, removalsPerTurnMax)) {
      assert(
        (writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch,
        'the sweeper deletes no object of a later leader epoch',
      )
      if (!named.has(name)) await errands.run(async () => bucket.remove(prefix + name))
      this.#unnamed.delete(name)
    }
    return due.length > removalsPerTurnMax
  }

  #note(names: readonly string[], manifest: Manifest): void {
    const named = namesIn(manifest)
    const nowMs = this.#deps.ports.clock.nowMs()
    for (const name of names) {
      const isOurs = (writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch
      if (isOurs && !named.has(name) && !this.#unnamed.has(name)) this.#unnamed.set(name, nowMs)
    }
  }
}
