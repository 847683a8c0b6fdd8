/** One attempt at a record: deserializes it and calls the handler. Every kind of run calls its handler through here. */
import { type ConsumedRecord } from '../consumer/consumed-record.ts'
import { SluiceError } from '../errors.ts'
import { classifyError } from './error-classification.ts'
import { type HandledRecord } from './options.ts'
import { type Failure } from './retry-policy.ts'

/** Returns the record with its key and value deserialized, or the failure if a serde throws. */
export function decode<K, V>(record: ConsumedRecord<K, V>): HandledRecord<K, V> | Failure {
  const { topic, partition, offset, timestampMs, headers } = record
  try {
    const { key, value } = record
    return { topic, partition, offset, timestampMs, key, value, headers }
  } catch (error) {
    if (error instanceof SluiceError) return { error, errorClass: 'record', attemptCount: 0 }
    throw error
  }
}

/** Resolves with the failure if the handler throws. Never rejects. */
export async function runAttempt<R, C extends { readonly attempt: number }>(
  handler: (record: R, context: C) => unknown,
  record: R,
  context: C,
): Promise<Failure | undefined> {
  const attemptCount = context.attempt // the handler may modify its context
  try {
    await handler(record, context)
    return undefined
  } catch (error) {
    return { error, errorClass: classifyError(error), attemptCount }
  }
}
