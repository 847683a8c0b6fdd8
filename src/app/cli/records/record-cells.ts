/** Shows the keys and values of scheduled and dead-letter records in tables and in JSON. */
import { type RecordPreview } from '../../operations/readable-previews.ts'

const cellLengthMax = 48

/** The record with its key and value as strings. */
export function recordJson(record: RecordPreview): object {
  return { ...record, key: textOf(record.key) ?? null, value: textOf(record.value) ?? null }
}

/** The cells of the key and the value. One that a schema decodes is shown as JSON. */
export function recordCells({
  key,
  value,
  readableKey,
  readableValue,
}: RecordPreview): readonly string[] {
  return [readableKey?.json ?? textOf(key), readableValue?.json ?? textOf(value)].map((text) =>
    textCell(text ?? '-'),
  )
}

export function textCell(text: string): string {
  return text.length <= cellLengthMax ? text : `${text.slice(0, cellLengthMax - 1)}…`
}

function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString()
}
