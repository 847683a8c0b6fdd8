/** Encodes a job's progress and result. A handler's thread does that too, so this loads little else. */
import { utf8 } from '../../../../base/bytes.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { reasonOf } from '../../../../client/handler/dead-letter.ts'
import { checkedJsonText } from '../../../../client/json-text.ts'

/** Returns JSON, or the predicate of a sentence that says why the value cannot be stored. */
export function storedJsonOf(value: unknown, bytesMax: number): Uint8Array | string | undefined {
  if (value === undefined) return undefined
  try {
    const bytes = utf8(checkedJsonText(value))
    return bytes.length <= bytesMax
      ? bytes
      : `has ${bytes.length} bytes of JSON, and at most ${bytesMax} are stored`
  } catch (cause) {
    return `cannot be stored as JSON: ${reasonOf(cause)}`
  }
}

/** Throws `INVALID_ARGUMENT` if the value cannot be stored. */
export function progressOf(value: unknown, bytesMax: number): Uint8Array | undefined {
  const progress = storedJsonOf(value, bytesMax)
  if (typeof progress !== 'string') return progress
  throw new SluiceError('INVALID_ARGUMENT', `the progress ${progress}`)
}
