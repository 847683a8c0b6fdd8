/**
 * What a feature adds to the group coordinator: a group type with its operations, or a rule for offset commits. The
 * coordinator knows features only through these interfaces.
 */
import { type PartitionIndex } from '../../base/id.ts'
import { type Apis, type HandledBy } from '../../protocol/core/api/apis.ts'
import { type DeleteGroupsResponse } from '../../protocol/core/api/consumer-groups.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type GrowthEstimates } from './core/group/group-growth.ts'
import {
  type CommitRule,
  type FeatureRules,
  type GroupDecision,
  type GroupsView,
} from './core/group/view.ts'
import { type GroupServiceDeps } from './group-service-deps.ts'
import { type GroupShardService } from './group-shard-service.ts'

export interface GroupFeature {
  readonly groupType?: FeatureRules
  /** The handlers of the feature's operations that a group's coordinator serves. */
  readonly handlers?: GroupHandlers
  /** Required for each of those operations that can create a group or enlarge one. */
  readonly addedBytes?: GrowthEstimates
  readonly commitRule?: CommitRule
  /** Wraps DeleteGroups, to delete state outside `__consumer_offsets`. `remove` deletes the groups themselves. */
  deleteGroups?(
    groupIds: readonly string[],
    context: RequestContext,
    remove: DeleteGroups,
  ): Promise<Outcome<DeleteGroupsResponse>>
}

export type DeleteGroups = (groupIds: readonly string[]) => Promise<Outcome<DeleteGroupsResponse>>

/** The APIs that the group coordinator handles. */
export type GroupApi = HandledBy<'group-coordinator'>

export type GroupHandler<A extends GroupApi> = (
  request: Apis[A]['request'],
  context: RequestContext,
) => PromiseLike<Outcome<Apis[A]['response']>>

export type GroupHandlers = { readonly [A in GroupApi]?: GroupHandler<A> }

/** The coordinator, as a feature uses it. */
export interface GroupAccess extends Pick<GroupServiceDeps, 'topics' | 'configOf' | 'history'> {
  /** Calls `serve` if this broker is the group's coordinator: in this turn, unless the shard is being opened. */
  readonly withShard: <T>(
    groupId: string,
    serve: (shard: GroupShardService) => PromiseLike<Outcome<T>>,
  ) => PromiseLike<Outcome<T>>
  /** Runs a decision on the group's shard. */
  readonly decide: <T>(
    groupId: string,
    context: RequestContext,
    decide: (view: GroupsView) => GroupDecision<T>,
  ) => PromiseLike<Outcome<T>>
  /** Runs a decision on each shard of this broker. A shard that does not respond in time is omitted. */
  readonly decideOnAll: <T>(
    decide: (view: GroupsView) => GroupDecision<T>,
    deadlineAtMs: number,
  ) => Promise<ReadonlyMap<PartitionIndex, T>>
}
