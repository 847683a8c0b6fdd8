/** Adds their JSON to records whose key or value was written by a registered schema. The bytes stay as they are, so a record can be sent again. */
import { schemasTopic } from '../../../core/api/schemas.ts'
import { Effort } from '../../../core/schema/bounds.ts'
import { type JsonBytes, type RecordView } from '../../../core/web/views.ts'
import { sleep } from '../../../engine/runtime/sleep.ts'
import { type ReadableValue } from '../../sdk/readable-records.ts'
import { type Reach } from '../reach.ts'
import { decodedCharactersMax, decodedValueCountMax } from './shown-record.ts'

/** Records are decoded on the broker's own thread, which gets a turn after so long. */
const turnMs = 5

/** For one request, so that a schema is asked for once. It costs nothing in a cluster without a registry. */
export async function readableBy(
  reach: Reach,
): Promise<(records: readonly RecordView[]) => Promise<readonly RecordView[]>> {
  const { listen, started } = reach.shared
  if (listen.topics?.idOf(schemasTopic) === undefined)
    return async (records) => Promise.resolve(records)
  const { ReadableRecords } = await import('../../sdk/readable-records.ts')
  const readable = new ReadableRecords(reach.client())
  const { clock } = started.ports
  const read = async (field: JsonBytes): Promise<ReadableValue | undefined> => {
    const effort = new Effort(decodedValueCountMax)
    // Such bytes begin with 0, and may well be UTF-8.
    if (typeof field === 'string')
      return field.startsWith('\0') ? readable.read(Buffer.from(field), effort) : undefined
    return field?.base64.startsWith('A') === true
      ? readable.read(Buffer.from(field.base64, 'base64'), effort)
      : undefined
  }
  return async (records) => {
    const shown: RecordView[] = []
    let turnAtMs = clock.nowMs() + turnMs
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
      if (clock.nowMs() < turnAtMs) continue
      await sleep(clock, 0)
      turnAtMs = clock.nowMs() + turnMs
    }
    return shown
  }
}
