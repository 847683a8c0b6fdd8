/**
 * What a feature adds to a node. `features/node.ts` lists the features, and whoever starts a node passes the list. The
 * node hands each part to the component that declares its interface.
 */
import { type ControllerFeature } from '../cluster/controller/core/controller-feature.ts'
import { type BrokerFeature } from '../log/broker/broker-feature.ts'

export interface NodeFeature extends BrokerFeature {
  /** The feature's rules and operations in the controller. */
  readonly controller?: ControllerFeature
}
