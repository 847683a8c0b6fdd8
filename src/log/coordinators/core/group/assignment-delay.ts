/**
 * Decides when a group computes its next target assignment. Until then, members keep their
 * targets and new members have none, so several membership changes cause one rebalance.
 */
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { type ConsumerGroup } from './consumer/consumer-group.ts'
import { type ReconciledGroup } from './group-format.ts'

/**
 * Returns how long a pending assignment must still wait, or 0 if it is due or none is pending. It is due `waitMs` after
 * the previous one.
 */
export function assignmentDelayMs(group: ReconciledGroup, waitMs: number, timeMs: number): number {
  const { epoch, assignmentEpoch, assignedAtMs } = group
  // A member cannot wait at epoch 0, which means joining. A clock that was set back must not prolong the wait.
  if (assignmentEpoch === epoch || assignmentEpoch === 0 || timeMs < assignedAtMs) return 0
  return Math.max(0, assignedAtMs + waitMs - timeMs)
}

export function consumerDelayMs(group: ConsumerGroup, config: GroupConfig, timeMs: number): number {
  const delayMs = assignmentDelayMs(group, config['consumer.assignment.interval.ms'], timeMs)
  // A classic member would rejoin continuously while an assignment is pending.
  return delayMs === 0 || group.members.values().some(({ classic }) => classic !== undefined)
    ? 0
    : delayMs
}
