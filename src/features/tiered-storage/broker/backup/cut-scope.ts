/**
 * Tracks what one attempt includes and leaves out, as the brokers' responses arrive. The constructor and every update
 * throw `AttemptFailure` if the cut has gaps that the attempt may not have.
 */
import { skippedBy } from '../../core/backup/cut.ts'
import { leaderlessPartitions, type Outage, planGaps } from '../../core/backup/partial-point.ts'
import { hasUserTopics, type PointGaps } from '../../core/backup/restore-point.ts'
import { type CutTopics, cutTopics } from '../../core/backup/selection.ts'
import {
  type MetadataImage,
  type TopicImage,
} from '../../../../cluster/metadata/core/image/image.ts'
import { AttemptFailure } from './backup-deps.ts'

export class CutScope {
  /** The selected topics, including those in `gaps`. */
  topics: CutTopics = { copied: [], coordinators: [] }
  gaps: PointGaps | undefined
  readonly #matches: (name: string) => boolean
  readonly #allowsPartial: boolean
  #image: MetadataImage
  #outage: Outage

  constructor(image: MetadataImage, matches: (name: string) => boolean, allowsPartial: boolean) {
    this.#image = image
    this.#matches = matches
    this.#allowsPartial = allowsPartial
    this.#outage = { unavailable: leaderlessPartitions(image) }
    this.update(image, {})
  }

  /** An attempt that must be complete ignores these, because most are ready by the time their end offset is read. */
  addUnready(unready: Outage['unavailable']): void {
    if (unready.length === 0 || !this.#allowsPartial) return
    this.update(this.#image, { unavailable: [...this.#outage.unavailable, ...unready] })
  }

  update(image: MetadataImage, learned: Partial<Outage>): void {
    const before = this.gaps
    this.#image = image
    this.#outage = { ...this.#outage, ...learned }
    this.topics = cutTopics(image, this.#matches)
    this.gaps = planGaps(image, this.topics, this.#outage)
    // Brokers may have skipped a topic that a newer image no longer ties to a gap. They have not covered it.
    const included = new Set(this.included().map(({ id }) => id))
    if (before?.topics.some(({ id }) => included.has(id)) === true)
      throw new AttemptFailure('the topics have changed during a partial restore point')
    if (this.gaps === undefined) return
    const { reason = '' } = this.gaps.topics[0] ?? this.gaps.coordinators[0] ?? {}
    if (!this.#allowsPartial) throw new AttemptFailure(reason)
    if (
      hasUserTopics({ topics: this.topics.copied }) &&
      !hasUserTopics({ topics: this.included() })
    )
      throw new AttemptFailure(`no selected topic can be backed up, because ${reason}`)
  }

  included(): readonly TopicImage[] {
    const missing = new Set(this.gaps?.topics.map(({ id }) => id))
    return this.topics.copied.filter(({ id }) => !missing.has(id))
  }

  skipped(): ReturnType<typeof skippedBy> {
    return skippedBy(this.#image, this.#outage, this.gaps)
  }
}
