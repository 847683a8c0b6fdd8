/**
 * Removes the objects of a partition that its manifest does not name: those that retention took out of it, and those of uploads whose leader
 * died or was deposed. An object goes `file.delete.delay.ms` after it was first found unnamed, since a reader may have an older manifest.
 *
 * Invariant: a leader removes only objects of its own epoch and earlier ones. Those of a later leader are in a manifest that it has not seen.
 */
import { assert } from '../../base/assert.ts'
import { writerEpoch } from '../../core/tiered/keys.ts'
import { type Manifest, namesIn } from '../../core/tiered/manifest.ts'
import { type TierParts } from './tier-parts.ts'

type SweeperParts = Pick<TierParts, 'bucket' | 'errands' | 'ports'>

/** Lists cost money: after a claim or a failure they come at turns 1, 2, 4, …, and at last once in so many turns. */
const listGapTurnsMax = 4096
/** Uploads go on after so many removals. */
const removalsPerTurnMax = 64

export class Sweeper {
  readonly #parts: SweeperParts
  readonly #prefix: string
  /** When each was first found unnamed, by the monotonic clock, oldest first. */
  readonly #unnamed = new Map<string, number>()
  #gapTurns = 1
  #turnsLeft = 0

  constructor(parts: SweeperParts, prefix: string) {
    this.#parts = parts
    this.#prefix = prefix
  }

  /** Objects may have been left behind, or may still arrive: looks for them soon. */
  suspect(): void {
    this.#gapTurns = 1
    this.#turnsLeft = 0
  }

  /** Notes the objects that a change took out of the manifest. */
  changed(before: Manifest, after: Manifest): void {
    if (after !== before) this.#note([...namesIn(before)], after)
  }

  /**
   * Does one turn's work, while no upload of this partition is under way. `claimed` gives the manifest as the bucket has it for sure. True
   * when more is due at once.
   */
  async sweep(claimed: () => Promise<Manifest>, delayMs: number): Promise<boolean> {
    const { bucket, errands, ports } = this.#parts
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
      assert((writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch, 'no later leader wrote it')
      if (!named.has(name)) await errands.run(async () => bucket.remove(prefix + name))
      this.#unnamed.delete(name)
    }
    return due.length > removalsPerTurnMax
  }

  #note(names: readonly string[], manifest: Manifest): void {
    const named = namesIn(manifest)
    const nowMs = this.#parts.ports.clock.nowMs()
    for (const name of names) {
      const isOurs = (writerEpoch(name) ?? Infinity) <= manifest.leaderEpoch
      if (isOurs && !named.has(name) && !this.#unnamed.has(name)) this.#unnamed.set(name, nowMs)
    }
  }
}
