/** Shows the keys and values of scheduled and dead-letter records in tables and in JSON. */

interface KeyAndValue {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
}

const cellLengthMax = 48

/** The record with its key and value as strings. */
export function recordJson(record: KeyAndValue): object {
  return { ...record, key: textOf(record.key) ?? null, value: textOf(record.value) ?? null }
}

export function bytesCell(bytes: Uint8Array | undefined): string {
  return textCell(textOf(bytes) ?? '-')
}

export function textCell(text: string): string {
  return text.length <= cellLengthMax ? text : `${text.slice(0, cellLengthMax - 1)}…`
}

function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString()
}
