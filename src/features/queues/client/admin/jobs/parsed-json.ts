/** Decodes the result or the progress of a job. */
import { lenientTextOf } from '../../../../../base/bytes.ts'

/** A worker in another language may have reported something other than JSON. */
export function parsedJson(bytes: Uint8Array): unknown {
  const text = lenientTextOf(bytes)
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
