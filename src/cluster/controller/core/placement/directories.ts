/**
 * Assigns a log directory to each new replica (KIP-858): the broker's online directory with the fewest replicas, or the
 * first one on a tie. A directory that is full or hangs is used only if there is no other. Replicas assigned earlier in the same decision count too, so one large request is spread as
 * evenly as many small ones.
 */
import { type DirectoryId, type NodeId } from '../../../../base/id.ts'
import { type BrokerRegistration, type MetadataImage } from '../../../metadata/core/image/image.ts'
import { type ClusterView } from '../decision.ts'

/** Use one instance per decision. */
export class DirectoryPlacement {
  readonly #image: MetadataImage
  readonly #isUnavailable: ClusterView['isUnavailable']
  #counts: Map<DirectoryId, number> | undefined

  constructor({ image, isUnavailable }: Pick<ClusterView, 'image' | 'isUnavailable'>) {
    this.#image = image
    this.#isUnavailable = isUnavailable
  }

  /** Assigns a directory to one more replica on a broker. Returns undefined if none of its directories is online. */
  take(brokerId: NodeId): DirectoryId | undefined {
    const all = this.#image.brokers.get(brokerId)?.directoryIds ?? []
    const available = all.filter((id) => this.#isUnavailable?.(brokerId, id) !== true)
    return this.takeAmong(available.length > 0 ? available : all)
  }

  /** Like `take`, but chooses among directories that may not be in the image yet. */
  takeAmong(directoryIds: BrokerRegistration['directoryIds']): DirectoryId | undefined {
    const [first, ...others] = directoryIds
    if (first === undefined || others.length === 0) return first
    const counts = this.#counted()
    const countOf = (id: DirectoryId): number => counts.get(id) ?? 0
    const least = others.reduce((best, id) => (countOf(id) < countOf(best) ? id : best), first)
    counts.set(least, countOf(least) + 1)
    return least
  }

  /**
   * Counts replicas per directory on first use. Brokers with a single directory never need this scan of all partitions.
   */
  #counted(): Map<DirectoryId, number> {
    if (this.#counts !== undefined) return this.#counts
    const counts = new Map<DirectoryId, number>()
    for (const { partitions } of this.#image.topics.values())
      for (const { directories } of partitions)
        for (const id of directories) counts.set(id, (counts.get(id) ?? 0) + 1)
    this.#counts = counts
    return counts
  }
}
