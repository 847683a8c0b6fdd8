/** The callback with which a broker registers partitions with a producer's transaction. */
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
} from '../../protocol/core/api/transactions.ts'

/** Sends AddPartitionsToTransaction to the coordinator of the transactional ID. */
export type AddPartitionsToTransaction = (
  request: AddPartitionsToTransactionRequest,
  deadlineAtMs: number,
) => Promise<Outcome<AddPartitionsToTransactionResponse>>
