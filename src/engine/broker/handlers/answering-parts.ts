/** The parts of a broker that its handlers use; `broker.ts` makes it once, `answer.ts` hands it to each of them. */
import { type GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import { type TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts'
import { type Mirrors } from '../../mirror/mirrors.ts'
import { type BrokerParts } from '../broker-parts.ts'
import { type ShareKeeper } from '../share/share-keeper.ts'
import { type ShareLeader } from '../share/share-leader.ts'

/** A handler gets the parts of its broker and the two coordinators. */
export interface AnsweringParts extends BrokerParts {
  readonly transactionTimeoutMsMax: number
  readonly mirrors: Mirrors
  readonly groups: GroupCoordinator
  readonly shares: { readonly keeper: ShareKeeper; readonly leader: ShareLeader }
  readonly transactions: TransactionCoordinator
}
