/**
 * Every known difference between Kafka's responses and Sluice's. The compatibility page shows these entries, and the
 * differential test (`test/interop/differential`) fails on a difference that none of them matches, and on a signature
 * that no longer occurs.
 */
import { acceptedDifferences } from './kafka-accepted-differences.ts'
import { type DifferenceEntry, unresolvedDifferences } from './kafka-unresolved-differences.ts'

export interface KnownDifference extends DifferenceEntry {
  readonly reason?: string
  readonly status: 'accepted' | 'unresolved'
}

export const knownDifferences: readonly KnownDifference[] = [
  ...acceptedDifferences.map((entry) => ({ ...entry, status: 'accepted' as const })),
  ...unresolvedDifferences.map((entry) => ({ ...entry, status: 'unresolved' as const })),
]
