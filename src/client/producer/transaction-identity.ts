/** Identifies the transaction to which records are written: its transactional ID, producer ID and epoch. */
import { type ProducerIdentity } from '../../protocol/core/api/producer-ids.ts'

export interface TransactionIdentity extends ProducerIdentity {
  readonly transactionalId: string
}
