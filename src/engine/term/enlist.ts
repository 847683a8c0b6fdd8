/** Adds partitions to a producer's transaction. */
import { type Outcome } from '../../core/api/error-code.ts'
import {
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
} from '../../core/api/transactions.ts'

/** Asks the coordinator of the transactional id to add the partitions. */
export type Enlist = (
  request: AddPartitionsToTransactionRequest,
  deadlineAtMs: number,
) => Promise<Outcome<AddPartitionsToTransactionResponse>>
