/**
 * Deletes a partition's unreferenced objects: those that retention removed from the manifest, and those uploaded by a
 * leader that crashed or was deposed. An object is deleted `file.delete.delay.ms` after it was first found
 * unreferenced, because a reader may still hold an older manifest.
 *
 * Invariant: a leader deletes only objects of its own epoch or earlier. A later leader's objects are in a manifest that
 * it has not seen.
 */
import { assert } from '../../../../base/assert.ts'
import { writerEpoch } from '../../core/tiered/keys.ts'
import { type Manifest, referencedNames } from '../../core/tiered/manifest.ts'
import { type TierDeps } from './tier-deps.ts'

type SweeperDeps = Pick<TierDeps, 'bucket' | 'controlRequests' | 'ports'>

/**
 * List requests cost money. After a takeover or a failure, their interval doubles from one maintenance run up to this
 * many.
 */
const listIntervalRunsMax = 4096
/** Uploads resume after this many deletions. */
const deletesPerRunMax = 64

export class Sweeper {
  readonly #deps: SweeperDeps
  readonly #prefix: string
  /** When each object was first found unreferenced (monotonic clock), oldest first. */
  readonly #unreferenced = new Map<string, number>()
  #listIntervalRuns = 1
  #runsUntilList = 0

  constructor(deps: SweeperDeps, prefix: string) {
    this.#deps = deps
    this.#prefix = prefix
  }

  /** Schedules a listing soon, because objects may have been orphaned or may still arrive. */
  listSoon(): void {
    this.#listIntervalRuns = 1
    this.#runsUntilList = 0
  }

  /** Records the objects that a change removed from the manifest. */
  onManifestChanged(before: Manifest, after: Manifest): void {
    if (after !== before) this.#trackUnreferenced([...referencedNames(before)], after)
  }

  /**
   * Sweeps once. No upload of this partition may be in flight. `ownedManifest` must return the manifest that the bucket
   * is confirmed to hold. Returns true if more work is immediately due.
   */
  async sweep(ownedManifest: () => Promise<Manifest>, delayMs: number): Promise<boolean> {
    const { bucket, controlRequests, ports } = this.#deps
    const prefix = this.#prefix
    if (this.#runsUntilList-- <= 0) {
      this.#trackUnreferenced(
        await controlRequests.run(async () => bucket.list(prefix)),
        await ownedManifest(),
      )
      this.#runsUntilList = this.#listIntervalRuns
      this.#listIntervalRuns = Math.min(listIntervalRunsMax, 2 * this.#listIntervalRuns)
    }
    const nowMs = ports.clock.nowMs()
    const due = [...this.#unreferenced].filter(([, sinceMs]) => nowMs - sinceMs >= delayMs)
    if (due.length === 0) return false
    const manifest = await ownedManifest()
    if (manifest.setAside.length > 0) return false
    const referenced = referencedNames(manifest)
    for (const [name] of due.slice(0, deletesPerRunMax)) {
      assert(
        (writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch,
        'the sweeper deletes no object of a later leader epoch',
      )
      if (!referenced.has(name)) await controlRequests.run(async () => bucket.remove(prefix + name))
      this.#unreferenced.delete(name)
    }
    return due.length > deletesPerRunMax
  }

  #trackUnreferenced(names: readonly string[], manifest: Manifest): void {
    const referenced = referencedNames(manifest)
    const nowMs = this.#deps.ports.clock.nowMs()
    for (const name of names) {
      const isOurs = (writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch
      if (isOurs && !referenced.has(name) && !this.#unreferenced.has(name))
        this.#unreferenced.set(name, nowMs)
    }
  }
}
