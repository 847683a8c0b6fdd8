/** What a feature adds to a broker. The broker knows features only through these interfaces. */
import { type GroupFeature } from '../coordinators/group-feature.ts'
import { type BrokerDeps } from './broker-deps.ts'

export interface BrokerFeature {
  /** The feature's part of the group coordinator, such as a group type. */
  readonly groups?: (deps: BrokerDeps) => GroupFeature
}
