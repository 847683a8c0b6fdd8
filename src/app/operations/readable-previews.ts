/** Decodes the keys and values of listed scheduled and dead-letter records with their schemas, for the CLI and the console. */
import { StepBudget } from '../../base/step-budget.ts'
import { schemaIdAt } from '../../protocol/core/record/schema-id.ts'
import { type Client } from '../sdk/client.ts'
import { type ReadableValue } from './record-schemas.ts'
import { recordSchemas } from '../../features/admin.ts'

/** A listed record. The decoded fields are present if a registered schema decodes the complete key or value. */
export interface RecordPreview {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly valueBytes: number
  readonly readableKey?: ReadableValue
  readonly readableValue?: ReadableValue
}

/** Listings truncate keys and values to this size. */
const previewBytesMax = 1024
/** A node decodes a listing on its event loop, so each preview gets a small budget. */
const valueCountMax = 5000

export async function withReadableFields<R extends RecordPreview>(
  client: Client,
  records: readonly R[],
  { logicalTypes }: { readonly logicalTypes: boolean },
): Promise<readonly (R & RecordPreview)[]> {
  const hasId = (bytes: Uint8Array | undefined): boolean =>
    bytes !== undefined && schemaIdAt(bytes) !== undefined
  if (recordSchemas === undefined || !records.some(({ key, value }) => hasId(key) || hasId(value)))
    return records
  const readable = await recordSchemas.converterOf(client, { logicalTypes })
  // A truncated Protobuf message may decode without an error, but without its last fields.
  const read = async (bytes: Uint8Array | undefined, isComplete: boolean) =>
    isComplete ? readable.read(bytes, new StepBudget(valueCountMax)) : undefined
  const decoded: (R & RecordPreview)[] = []
  for (const record of records) {
    const { key, value, valueBytes } = record
    const readableKey = await read(key, (key?.length ?? 0) < previewBytesMax)
    const readableValue = await read(value, value?.length === valueBytes)
    decoded.push({
      ...record,
      ...(readableKey && { readableKey }),
      ...(readableValue && { readableValue }),
    })
  }
  return decoded
}
