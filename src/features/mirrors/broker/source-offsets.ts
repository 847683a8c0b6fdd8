/** Reads the committed offsets of the source's groups from all its brokers. */
import { type Matches } from '../core/names.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type SourceCluster, type SourceMetadata } from './source-cluster.ts'
import { orFault, type SourceLink } from './source-link.ts'
import { fetchListedOffsets, fetchOffsets, type SourceOffsets } from './source-scan.ts'

export interface SourceGroups {
  /** A group that was deleted at the source has an empty list. */
  readonly offsets: SourceOffsets
  readonly shareGroups: readonly string[]
  /** The faults of brokers that did not respond. Their groups are absent. */
  readonly faults: readonly TransportFault[]
}

/**
 * `known` lists groups that the source had earlier. ListGroups also omits a group whose coordinator is moving, or that
 * the mirror may not describe. So a group counts as deleted only when its coordinator reports that it has no offsets.
 */
export async function readSourceGroups(
  source: SourceCluster,
  metadata: SourceMetadata,
  { takes: matches, known }: { readonly takes: Matches; readonly known: readonly string[] },
): Promise<SourceGroups> {
  const faults: TransportFault[] = []
  const queryAll = async <T>(query: (link: SourceLink) => Promise<T>): Promise<readonly T[]> => {
    const links = [...metadata.brokers.values()].map((address) => source.link(address))
    const results: T[] = []
    for (const result of await Promise.all(links.map(async (link) => orFault(query(link)))))
      if (result instanceof TransportFault) faults.push(result)
      else results.push(result)
    return results
  }
  const listed = await queryAll(async (link) => fetchListedOffsets(link, matches))
  const offsets = new Map(listed.flatMap((one) => [...one.offsets]))
  const unlisted = known.filter((group) => matches(group) && !offsets.has(group))
  if (faults.length === 0 && unlisted.length > 0) {
    const responses = await queryAll(async (link) => fetchOffsets(link, unlisted))
    for (const group of unlisted) {
      const found = responses.map((one) => one.get(group) ?? 'NOT_COORDINATOR')
      const result = found.find((one) => one !== 'NOT_COORDINATOR') ?? 'NOT_COORDINATOR'
      offsets.set(group, result === 'GROUP_ID_NOT_FOUND' ? [] : result)
    }
  }
  return { offsets, shareGroups: listed.flatMap((one) => one.shareGroups).toSorted(), faults }
}
