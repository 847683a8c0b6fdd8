/**
 * Decides when a consumer group or streams group computes its next target assignment. Until then, members keep their
 * targets and new members have none, so several membership changes cause one rebalance.
 */
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { type StreamsGroup } from '../../../../features/streams/core/coordinator/streams-group.ts'
import { type ConsumerGroup } from './consumer/consumer-group.ts'

/** Returns how long a pending assignment must still wait, or 0 if it is due or none is pending. */
export function assignmentDelayMs(
  group: ConsumerGroup | StreamsGroup,
  config: GroupConfig,
  timeMs: number,
): number {
  const { type, epoch, assignmentEpoch, assignedAtMs, targets } = group
  // A member cannot wait at epoch 0, which means joining. A clock that was set back must not prolong the wait.
  if (assignmentEpoch === epoch || assignmentEpoch === 0 || timeMs < assignedAtMs) return 0
  const isInitial = type === 'streams' && targets.size === 0
  const waitMs = Math.max(
    config[`${type}.assignment.interval.ms`],
    isInitial ? config['streams.initial.rebalance.delay.ms'] : 0,
  )
  const delayMs = assignedAtMs + waitMs - timeMs
  return delayMs <= 0 || hasClassicMember(group) ? 0 : delayMs
}

/** A classic member would rejoin continuously while an assignment is pending. */
function hasClassicMember(group: ConsumerGroup | StreamsGroup): boolean {
  if (group.type === 'streams') return false
  return group.members.values().some(({ classic }) => classic !== undefined)
}
