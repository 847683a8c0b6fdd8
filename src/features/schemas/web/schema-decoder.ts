/**
 * Adds decoded JSON to records whose key or value was written with a registered schema. The original bytes are kept, so
 * that a record can be resent.
 */
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { StepBudget } from '../../../base/step-budget.ts'
import { type JsonBytes, type RecordView } from '../../../protocol/http/core/views.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type ReadableValue } from '../../../app/operations/record-schemas.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import {
  decodedCharactersMax,
  decodedValueCountMax,
} from '../../../app/web/records/shown-record.ts'

/** Records are decoded on the broker's event loop, so decoding yields after this long. */
const yieldAfterMs = 5

/** Creates a decoder for one request, which fetches each schema once. It is a no-op in a cluster without a registry. */
export async function schemaDecoderFor(
  access: ClusterAccess,
  { logicalTypes = false }: { readonly logicalTypes?: boolean },
): Promise<(records: readonly RecordView[]) => Promise<readonly RecordView[]>> {
  const { listen, started } = access.shared
  if (listen.topics?.idOf(schemasTopic) === undefined)
    return async (records) => Promise.resolve(records)
  const { ReadableRecords } = await import('../admin/readable-records.ts')
  const readable = new ReadableRecords(access.client(), { logicalTypes })
  const { clock } = started.ports
  const read = async (field: JsonBytes): Promise<ReadableValue | undefined> => {
    const effort = new StepBudget(decodedValueCountMax)
    // Schema-encoded data starts with the magic byte 0 (`A` in base64), and may happen to be valid UTF-8.
    if (typeof field === 'string')
      return field.startsWith('\0') ? readable.read(Buffer.from(field), effort) : undefined
    return field?.base64.startsWith('A') === true
      ? readable.read(Buffer.from(field.base64, 'base64'), effort)
      : undefined
  }
  return async (records) => {
    const shown: RecordView[] = []
    let yieldAtMs = clock.nowMs() + yieldAfterMs
    let characterCount = 0
    for (const record of records) {
      const isDecoded = record.truncated === undefined && characterCount < decodedCharactersMax
      const [readableKey, readableValue] = isDecoded
        ? [await read(record.key), await read(record.value)]
        : []
      characterCount += (readableKey?.json.length ?? 0) + (readableValue?.json.length ?? 0)
      shown.push({
        ...record,
        ...(readableKey && { readableKey }),
        ...(readableValue && { readableValue }),
      })
      if (clock.nowMs() < yieldAtMs) continue
      await sleep(clock, 0)
      yieldAtMs = clock.nowMs() + yieldAfterMs
    }
    return shown
  }
}
