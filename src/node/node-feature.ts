/**
 * What a feature adds to a node. `features/node.ts` lists the features, and whoever starts a node passes the list. The
 * node hands each part to the component that declares its interface.
 */
import { type ControllerFeature } from '../cluster/controller/core/controller-feature.ts'
import { type BrokerFeature, type NewService } from '../log/broker/broker-feature.ts'
import { type Ports } from '../ports/ports.ts'
import { type Settings } from '../config/settings.ts'
import { type SecurityGap } from '../config/security-policy.ts'
import { type MetadataImage } from '../cluster/metadata/core/image/image.ts'
import { type NodeIdentity } from './directories.ts'
import { type ApiName } from '../protocol/core/api/apis.ts'

export interface NodeFeature extends BrokerFeature {
  /** The feature's rules and operations in the controller. */
  readonly controller?: ControllerFeature
  /**
   * Takes the place of `broker` if the service needs something that is opened once, before the log directories. It may
   * throw `StartFailure`.
   */
  readonly openBroker?: (node: {
    readonly ports: Ports
    readonly settings: Settings
    readonly identity: NodeIdentity
  }) => Promise<NewService>
  /** What the feature has stored in the metadata that safe defaults would stop. An upgraded node reports it. */
  readonly securityGaps?: (image: MetadataImage) => readonly SecurityGap[]
  /** Names the kind of secret that a node with these settings holds for the feature. It then serves no heap snapshot. */
  readonly secretInSettings?: (settings: Settings) => string | undefined
  /** The feature's requests that carry a secret, with its kind. They have the same effect. */
  readonly secretRequests?: Readonly<Partial<Record<ApiName, string>>>
}
