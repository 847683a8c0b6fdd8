/** What a feature adds to the controller: the decisions of its own operations, and rules for the others. */
import { type ClusterId } from '../../../base/id.ts'
import { type Apis, type HandledBy } from '../../../protocol/core/api/apis.ts'
import { type ClusterView, type Decision } from './decision.ts'
import { type FeatureRules } from './feature-rules.ts'
import { type SoftState } from './soft-state.ts'

/** The APIs that the active controller serves. */
export type ControllerApi = HandledBy<'active-controller'>

export type DecisionContext = SoftState & { readonly clusterId: ClusterId }

export type Decider<A extends ControllerApi> = (
  view: ClusterView,
  request: Apis[A]['request'],
  context: DecisionContext,
) => Decision<Apis[A]['response']>

export type Deciders = { readonly [A in ControllerApi]?: Decider<A> }

export interface ControllerFeature extends FeatureRules {
  readonly deciders?: Deciders
}
