/** The dependencies that the group services of all coordinator shards on a broker share. */
import { type GroupConfig } from '../../config/settings/group-settings.ts'
import { type GroupSettings } from './core/group/settings.ts'
import {
  type MemberAuthorizer,
  type SubscriptionResolver,
} from './core/group/subscription-resolver.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type SteadyTime } from '../../runtime/steady-time.ts'
import { type TimerWheel } from '../../runtime/timer-wheel.ts'
import { type GroupHistory } from './group-history.ts'
import { type FeatureRules, type GroupsView } from './core/group/view.ts'

/** The commit timeout for writes that have no request deadline, like Kafka's `offsets.commit.timeout.ms`. */
export const commitTimeoutMs = 5000

export interface GroupServiceDeps extends Pick<GroupsView, 'rulesOf' | 'commitRules'> {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  /** Clock used to expire committed offsets. */
  readonly time: SteadyTime
  readonly wheel: TimerWheel
  readonly background: Lifecycle
  readonly settings: GroupSettings
  /** Returns a group's effective configuration. */
  readonly configOf: (groupId: string) => GroupConfig
  /** Returns the topics of the latest metadata image. */
  readonly topics: () => SubscriptionResolver
  /** Undefined if authorization is disabled. */
  readonly authorizer: MemberAuthorizer | undefined
  readonly history: GroupHistory
  /** The group types that features bring. */
  readonly groupTypes: readonly FeatureRules[]
}
