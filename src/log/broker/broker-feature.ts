/**
 * What a feature adds to a broker. The broker creates a service of each feature once its own components exist.
 * `broker-services.ts` declares what a service can do.
 */
import { type Authorizer } from '../../cluster/access/core/authorizer.ts'
import { type GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { type GroupAccess, type GroupFeature } from '../coordinators/group-feature.ts'
import { type TransactionCoordinator } from '../coordinators/transaction-coordinator.ts'
import { type BrokerDeps } from './broker-deps.ts'
import { type BrokerService } from './broker-services.ts'

export interface BrokerFeature {
  /** The feature's part of the group coordinator, such as a group type. */
  readonly groups?: (deps: BrokerDeps, coordinator: GroupAccess) => GroupFeature
  readonly broker?: NewService
}

/** Creates a service without starting it. It can `find` the services of the features that are listed before it. */
export type NewService = (deps: ServiceDeps) => BrokerService

/** The broker's components, which a service is built on. */
export interface ServiceDeps extends BrokerDeps {
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  /** Undefined if authorization is disabled. */
  readonly authorizer: Authorizer | undefined
}
