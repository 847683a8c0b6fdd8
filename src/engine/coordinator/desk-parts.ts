/** The parts of the node that the desks of all partitions share. */
import { type ItemError } from '../../core/api/error-code.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { type GroupConfig } from '../../core/config/group-settings.ts'
import { type GroupSettings } from '../../core/coordinator/group/settings.ts'
import { type MemberRights, type Topics } from '../../core/coordinator/group/topics.ts'
import { type MissingTopic } from '../../core/coordinator/streams/plan-topology.ts'
import { type Ports } from '../ports/ports.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { type SteadyTime } from '../runtime/steady-time.ts'
import { type TimerWheel } from '../runtime/timer-wheel.ts'
import { type GroupHistory } from './group-history.ts'

export interface DeskParts {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  /** Committed offsets grow old by it. */
  readonly time: SteadyTime
  readonly wheel: TimerWheel
  readonly background: Lifecycle
  readonly settings: GroupSettings
  /** The settings in force for a group. */
  readonly configOf: (groupId: string) => GroupConfig
  /** The topics of the newest image. */
  readonly topics: () => Topics
  /** Absent: everybody may read everything. */
  readonly authorizer: MemberRights | undefined
  readonly history: GroupHistory
  /** Makes topics for a streams group. Topics that exist are no failure. */
  readonly makeTopics: (
    topics: readonly MissingTopic[],
    context: RequestContext,
  ) => Promise<ItemError | undefined>
}
