/** Counts the events after which a partition may lack records that were once committed. */
import { type PartitionRegistration } from './image.ts'

/**
 * `sluice quorum recover` raises a partition's epochs to a multiple of this. It exceeds the number of changes that one
 * partition can see while a controller's metadata replica lags.
 */
export const recoveryEpochStep = 1_000_000

/** Changes with each unclean election and each quorum recovery. */
export function lossCountOf({ uncleanElectionCount, leaderEpoch }: PartitionRegistration): number {
  return uncleanElectionCount + leaderEpoch - (leaderEpoch % recoveryEpochStep)
}
